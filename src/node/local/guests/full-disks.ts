/**
 * Guests of this host that stand still because a disk of theirs is full: told to try again as long as they
 * do, so that they go on once there is room. Only under a live lease, and none that is on its way to another
 * host.
 */
import type { StateView } from '../../../config/api.ts';
import type { GuestInfo } from '../../../drivers/hypervisor/types.ts';
import type { Env } from '../../../runtime/env.ts';
import { within } from '../../../runtime/within.ts';
import type { Drivers } from '../../base/host/drivers.ts';

const again_after_ms = 1_000;
const act_timeout_ms = 10_000;

export interface FullDisksDeps {
  readonly env: Pick<Env, 'after' | 'log' | 'now_ms'>;
  readonly state: Pick<StateView, 'get'>;
  readonly drivers: Pick<Drivers, 'hypervisors'>;
  readonly node_uuid: string;
  readonly boot: number;
  /** null: a live lease whose index is applied here. */
  mayStart(): string | null;
}

type Seen = Pick<GuestInfo, 'name' | 'uuid' | 'epoch' | 'full_disks'>;

/**
 * To be called with the guests of this host whenever they were listed; resolves when all that stand still
 * have tried.
 */
export function createFullDisks(deps: FullDisksDeps): (guests: readonly Seen[]) => Promise<void> {
  const { env, state } = deps;
  /** Guests that stand still, by name. */
  const known = new Set<string>();
  let next_ms = 0;

  async function tryAgain({ name, uuid, epoch }: Seen): Promise<void> {
    const instance = state.get('instances', uuid);
    const driver = deps.drivers.hypervisors.get(instance?.hypervisor ?? '');
    const { owner, migration } = instance ?? {};
    const ours = owner?.node === deps.node_uuid && owner.boot === deps.boot && owner.epoch === epoch;
    if (!driver?.retryWrites || !ours || migration !== undefined || deps.mayStart() !== null) return;
    await within(env.after, driver.retryWrites(name), act_timeout_ms, 'retrying the write').catch(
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
    next_ms = env.now_ms() + again_after_ms;
    await Promise.all([...now.values()].map(tryAgain));
  };
}
