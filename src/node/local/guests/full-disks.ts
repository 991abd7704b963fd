/**
 * Resumes the guests of this host that are paused because the storage of one of their disks is full. Each
 * guest is told to retry its writes for as long as it is paused, so that it continues once space is free.
 * This happens only while the node has a valid lease, and not for a guest that is being migrated.
 */
import type { StateView } from '../../../config/api.ts';
import type { GuestInfo } from '../../../drivers/hypervisor/types.ts';
import type { Env } from '../../../runtime/env.ts';
import { within } from '../../../runtime/within.ts';
import type { Drivers } from '../../base/host/drivers.ts';

const retry_interval_ms = 1_000;
const retry_timeout_ms = 10_000;

export interface FullDisksDeps {
  readonly env: Pick<Env, 'after' | 'log' | 'now_ms'>;
  readonly state: Pick<StateView, 'get'>;
  readonly drivers: Pick<Drivers, 'hypervisors'>;
  readonly node_uuid: string;
  readonly boot: number;
  /**
   * Returns null if the node has a valid lease and its state is up to date. Otherwise it returns the reason
   * why not.
   */
  mayStart(): string | null;
}

type Seen = Pick<GuestInfo, 'name' | 'uuid' | 'epoch' | 'full_disks'>;

/**
 * Call the returned function with the guests of this host whenever they were listed. It resolves when all
 * paused guests have retried their writes.
 */
export function createFullDisks(deps: FullDisksDeps): (guests: readonly Seen[]) => Promise<void> {
  const { env, state } = deps;
  /** The names of the guests that are paused because of a full disk. */
  const known = new Set<string>();
  let next_ms = 0;

  async function tryAgain({ name, uuid, epoch }: Seen): Promise<void> {
    const instance = state.get('instances', uuid);
    const driver = deps.drivers.hypervisors.get(instance?.hypervisor ?? '');
    const { owner, migration } = instance ?? {};
    const ours = owner?.node === deps.node_uuid && owner.boot === deps.boot && owner.epoch === epoch;
    if (!driver?.retryWrites || !ours || migration !== undefined || deps.mayStart() !== null) return;
    await within(env.after, driver.retryWrites(name), retry_timeout_ms, 'retrying the write').catch(
      (error: Error) =>
        env.log('warn', 'cannot resume a guest whose disk is full', { guest: name, error: error.message }),
    );
  }

  return async (guests) => {
    const now = new Map(guests.filter(({ full_disks }) => full_disks).map((guest) => [guest.name, guest]));
    for (const [name, { full_disks }] of now)
      if (!known.has(name))
        env.log('warn', 'a guest is paused because its disk storage is full', {
          guest: name,
          disks: full_disks,
        });
    for (const name of known)
      if (!now.has(name))
        env.log('info', 'a guest is no longer paused by full disk storage', { guest: name });
    known.clear();
    for (const name of now.keys()) known.add(name);
    if (now.size === 0 || env.now_ms() < next_ms) return;
    next_ms = env.now_ms() + retry_interval_ms;
    await Promise.all([...now.values()].map(tryAgain));
  };
}
