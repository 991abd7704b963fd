/**
 * Removes this host's stale replicas. These are replicas of mirrored disks that were replaced by replicas on
 * another host, and are no longer kept as a fallback.
 */

import { isChangingPlace } from '../../../config/disks/aside-replicas.ts';
import { isReleasedOn } from '../../../config/disks/kept-replicas.ts';
import type { Disk } from '../../../config/model.ts';
import { startTask, type Task } from '../../../runtime/task.ts';
import { within } from '../../../runtime/within.ts';
import { deleteVolume } from '../disks/delete-volume.ts';
import { diskSpecs } from '../guests/guest-spec.ts';
import { AsideReplicas } from './aside-replicas.ts';
import { act_timeout_ms, type MirrorLoopDeps } from './loop-deps.ts';

const retry_ms = 1_000;

function staleReplicas({ state, node_uuid }: Pick<MirrorLoopDeps, 'state' | 'node_uuid'>): readonly Disk[] {
  return state
    .find('disks', `stale ${node_uuid}`)
    .filter(
      ({ uuid, mirror }) => isReleasedOn(mirror, node_uuid) && !isChangingPlace(state, uuid, node_uuid),
    );
}

async function removeStaleReplicas(deps: Omit<MirrorLoopDeps, 'boot'>, aside: AsideReplicas): Promise<void> {
  const { env, state } = deps;
  let refusal: string | undefined;
  for (const record of aside.pending())
    await within(
      env.after,
      aside.advance(record),
      act_timeout_ms,
      `renaming or removing disk ${record.disk}`,
    ).catch(({ message }: Error) => {
      refusal ??= message;
    });
  for (const disk of staleReplicas(deps)) {
    const instance = state.get('instances', disk.instance);
    const spec = instance && diskSpecs(state, instance).find(({ uuid }) => uuid === disk.uuid);
    if (!spec) continue;
    // Only a current state proves that the replica is stale. An earlier proposal with an unknown outcome may
    // have been applied meanwhile, and a new replica may be in its place.
    const isStale = (): boolean =>
      deps.mayStart() === null && staleReplicas(deps).some(({ uuid }) => uuid === disk.uuid);
    const deletion = deleteVolume(deps, { template: disk.dev_type, spec }, 'unused', isStale);
    const kept = await within(env.after, deletion, act_timeout_ms, `removing disk ${disk.uuid}`);
    if (kept !== null) {
      refusal ??= kept.message;
      continue;
    }
    await deps.propose({
      type: 'mirror-copy-gone',
      time: env.wall_s(),
      disk: disk.uuid,
      node: deps.node_uuid,
    });
  }
  if (refusal !== undefined) throw new Error(refusal);
}

/**
 * This is a task of its own, because the wait for another host must not delay the handling of stalled writes.
 */
export function startStaleReplicaRemover(deps: Omit<MirrorLoopDeps, 'boot'>): Task {
  // A failure is only logged, and does not count as a failure of the task. The replica may be on a failed
  // disk, which is reported separately.
  let last_error = '';
  const aside = new AsideReplicas(deps);
  const isIdle = (): boolean => staleReplicas(deps).length === 0 && aside.pending().length === 0;
  const task = startTask(deps.env, 'stale-replicas', {
    first_ms: null,
    every_ms: () => (isIdle() ? null : last_error === '' ? 0 : retry_ms),
    async run() {
      const error = await removeStaleReplicas(deps, aside).then(
        () => '',
        ({ message }: Error) => message,
      );
      if (error !== '' && error !== last_error && !task.signal.aborted)
        deps.env.log('warn', 'cannot remove a stale replica yet', { error });
      last_error = error;
    },
  });
  return task;
}
