/**
 * Keeps a rollback from waiting for storage that hangs, because its job holds the lock that the repair of a
 * guest needs. This applies only to the undo actions that this host repeats by itself after the job
 * (disks/leftovers.ts), and that are safe at any later time.
 */
import { jobKey } from '../../../config/keys.ts';
import type { StepCall } from '../../base/peer-calls.ts';
import type { ActionWorld } from '../../base/steps/types.ts';

const timeout_ms = 5_000;
const cleanup_verbs: readonly string[] = ['disk.settle', 'disk.discard', 'export.discard'];

export class SlowCleanups {
  readonly #world: Pick<ActionWorld, 'env' | 'state'>;
  /** The running jobs whose cleanup is left until they have ended. */
  readonly #postponed = new Set<number>();

  constructor(world: Pick<ActionWorld, 'env' | 'state'>) {
    this.#world = world;
  }

  covers({ key, verb }: StepCall): boolean {
    if (!key.undo) return false;
    // A clone holds the lock of its source, and no later job can need its own disks.
    const op = this.#world.state.get('jobs', jobKey(key.job))?.ops[key.op];
    return (
      cleanup_verbs.includes(verb) || (verb === 'disk.remove' && op?.input.OP_ID === 'OP_INSTANCE_CLONE')
    );
  }

  /** Settles as `undo` does, or resolves to null if that takes too long. */
  run({ key: { job }, verb }: StepCall, undo: () => Promise<unknown>): Promise<unknown> {
    const { env, state } = this.#world;
    // The later actions must not overtake the slow one, because a volume is closed before it is deleted.
    if (this.#postponed.has(job)) return Promise.resolve(null);
    for (const other of this.#postponed)
      if (state.get('jobs', jobKey(other))?.end_timestamp !== null) this.#postponed.delete(other);
    return new Promise((resolve, reject) => {
      const cancel = env.after(timeout_ms, () => {
        this.#postponed.add(job);
        env.log('warn', 'a rollback is waiting for storage, and will be finished after its job', {
          job,
          verb,
        });
        resolve(null);
      });
      undo().then(resolve, reject).finally(cancel);
    });
  }
}
