/** Records that a secondary replica has not answered, unless that has an obvious explanation. */
import { copyPatienceMs, haParams } from '../../../config/ha/ha-settings.ts';
import { secondaryLeaves } from '../../../config/ha/planned-shutdown.ts';
import { isInService } from '../probes/paths/peers.ts';
import type { DiskMemory } from './disk-memory.ts';
import type { MirroredDisk } from './disks.ts';
import { relapse_rest_ms, type SecondaryFailures } from './failing.ts';
import type { MirrorLoopDeps } from './loop-deps.ts';

type Deps = Pick<MirrorLoopDeps, 'state' | 'node_uuid' | 'mayStart' | 'findFault'> & {
  readonly env: { now_ms(): number };
};

export function noteTimeout(deps: Deps, disk: string, failures: SecondaryFailures): void {
  const { env, state, node_uuid } = deps;
  const mirror = state.get('disks', disk)?.mirror;
  if (mirror?.in_sync.length !== 1 || !failures.isAbout(mirror.since)) return;
  const node = state.get('nodes', mirror.nodes.find((uuid) => uuid !== node_uuid) ?? '');
  // A host that is down has its own rule, and a primary without a lease is probably cut off itself.
  if (!node || !isInService(node) || secondaryLeaves(state, node.uuid) || mirror.own_failed)
    failures.excuseTimeouts();
  else if (deps.mayStart() === null) failures.noteTimeout(env.now_ms(), () => deps.findFault?.(disk));
}

/**
 * Call it when a stalled write has taken a `mirror` replica out of sync, or has ended its resync.
 * @param mirrored The disk as it was before that.
 */
export function noteStalledWrite(
  deps: Deps,
  { mirrored, memory }: { readonly mirrored: MirroredDisk; readonly memory: DiskMemory },
): void {
  const now_ms = deps.env.now_ms();
  if (memory.problem === '') noteTimeout(deps, mirrored.disk.uuid, memory.failures);
  else memory.failures.noteError(now_ms);
  const was_in_sync = mirrored.mirror.in_sync.length > 1;
  if (was_in_sync && memory.failures.keepsFailing(now_ms, copyPatienceMs(haParams(deps.state))))
    memory.ask_at_ms = Math.max(memory.ask_at_ms, now_ms + relapse_rest_ms);
}
