/**
 * Tracks the disk captures that are in progress on this node, so that the start of a guest can wait for them.
 * A capture is a read-only view of an instance's disks at one instant, for a backup, export or clone. A
 * canceled job ends without waiting for its steps, so its capture may still be running. A capture of a
 * stopped guest reads the volumes directly and deactivates them afterwards, which would disturb a guest that
 * has started in between.
 */
import type { Instance } from '../../../config/model.ts';
import type { Env } from '../../../runtime/env.ts';

const end_timeout_ms = 10_000;

export interface OpenCaptures {
  run<T>(instance_uuid: string, capture: () => Promise<T>): Promise<T>;
  /**
   * Waits until no capture of the instance is in progress.
   * @throws Error if a capture is still in progress after the timeout.
   */
  awaitEnd(instance: Pick<Instance, 'uuid' | 'name'>): Promise<void>;
}

export function createOpenCaptures(after: Env['after']): OpenCaptures {
  const open = new Map<Promise<unknown>, string>();
  return {
    run(instance_uuid, capture) {
      const ended: ReturnType<typeof capture> = capture().finally(() => open.delete(ended));
      open.set(ended, instance_uuid);
      return ended;
    },
    async awaitEnd({ uuid, name }) {
      const captures = [...open].flatMap(([ended, of]) => (of === uuid ? [ended] : []));
      if (captures.length === 0) return;
      const late = Promise.withResolvers<never>();
      const cancel = after(end_timeout_ms, () =>
        late.reject(new Error(`an interrupted job is still reading the disks of ${name}; try again`)),
      );
      await Promise.race([Promise.allSettled(captures), late.promise]).finally(cancel);
    },
  };
}
