/**
 * Handles one mirrored disk in one pass of the mirror loop (loop.ts). It observes the disk, lets decide.ts
 * choose an action, and carries out that action with a time limit.
 */

import { recordedDifference } from '../../../config/disks/comparisons.ts';
import { faultOn } from '../../../config/disks/generations.ts';
import { soundNodeIn } from '../../../config/ha/good-replica.ts';
import type { MirrorJob } from '../../../drivers/mirror/types.ts';
import { within } from '../../../runtime/within.ts';
import { isInService } from '../probes/paths/peers.ts';
import { decideMirror, type MirrorView, mirror_patience_ms } from './decide.ts';
import { carryOut, type MirrorTarget, resumeResync } from './disk-actions.ts';
import { isNewlyFailed, noteProblem, rest_min_ms } from './disk-memory.ts';
import { isSecondaryLeaving, otherNode, resyncRate } from './disks.ts';
import { observeGrowth } from './growth.ts';
import { act_timeout_ms, type MirrorLoopDeps } from './loop-deps.ts';
import { addSetback, restAfter } from './setbacks.ts';
import { noteStalledWrite } from './timeouts.ts';
import { followProblem, writeProblem } from './write-problem.ts';

export interface Observation {
  readonly gate: MirrorView['gate'];
  /**
   * The guest's mirror jobs; null if the hypervisor did not answer, or was not asked because a write is
   * stalled.
   */
  readonly jobs: readonly MirrorJob[] | null;
}

export interface LoopControl {
  /** Whether it is this instance's turn to resync. */
  mayResync(instance: string): boolean;
  isStopped(): boolean;
  wake(): void;
}

/**
 * Does nothing while an earlier pass over the disk is still running. An error that repeats is logged only
 * once.
 */
export function reconcileDisk(
  deps: MirrorLoopDeps,
  loop: LoopControl,
  target: MirrorTarget,
  seen: Observation,
): void {
  const { env } = deps;
  const { mirrored, memory } = target;
  if (memory.busy) return;
  memory.busy = true;
  // A new secondary replica does not inherit the back-off from the failures of the previous one.
  if (memory.failures.follow(mirrored.mirror.since, env.now_ms()))
    Object.assign(memory, { setbacks: null, problem: '', ask_at_ms: 0, rest_ms: rest_min_ms });
  decideAndAct(deps, loop, target, seen)
    .catch((error: Error) => {
      const { mirror } = mirrored;
      const is_missing = mirror.nodes.some(
        (node) => node !== deps.node_uuid && faultOn(mirror, node) === 'missing',
      );
      noteProblem(
        mirrored,
        memory,
        is_missing ? 'the replica is missing' : followProblem(error),
        env.now_ms(),
      );
      noteSetback(deps, target, error.message.slice(0, 200));
      if (loop.isStopped() || error.message === memory.last_error) return;
      memory.last_error = error.message;
      env.log('warn', 'replication of a disk failed', {
        instance: mirrored.instance.name,
        disk: mirrored.disk.uuid,
        error: error.message,
      });
    })
    .finally(() => {
      memory.busy = false;
    });
}

/**
 * Records a failed resync attempt, unless the secondary's node is down or shutting down, when failures are
 * expected.
 */
function noteSetback(
  { env, state, node_uuid }: MirrorLoopDeps,
  { mirrored, memory }: MirrorTarget,
  cause: string,
): void {
  const { nodes, in_sync } = mirrored.mirror;
  const node = in_sync.length < nodes.length ? state.get('nodes', otherNode(mirrored, node_uuid)) : undefined;
  const should_work = node !== undefined && isInService(node);
  memory.setbacks = should_work
    ? addSetback(memory.setbacks, cause, memory.job?.left_bytes ?? 0, env.now_ms())
    : null;
}

function silenceText({ memory }: MirrorTarget, { gate }: Observation): string {
  const port = memory.peer ? `TCP port ${memory.peer.at.port} of ${memory.peer.at.host}` : 'its node';
  return gate?.connected
    ? `the replica at ${port} does not respond to writes in time; check that node's disks and the MTU of the network`
    : `the primary node cannot connect to ${port}; check the firewall and the route`;
}

async function decideAndAct(
  deps: MirrorLoopDeps,
  loop: LoopControl,
  target: MirrorTarget,
  seen: Observation,
): Promise<void> {
  const { env, state } = deps;
  const { mirrored, memory } = target;
  const { gate, jobs } = seen;
  const { uuid } = mirrored.disk;
  const job = jobs?.find((one) => one.disk === uuid);
  memory.job = job ?? memory.job;
  // The disk gate, which forwards writes to the secondary, has failed to read the primary replica. QEMU does
  // not see that error. If it were not noted here, the stall would be blamed on the secondary, which has the
  // good replica.
  if (gate?.read_failed && gate.epoch === mirrored.mirror.epoch)
    memory.failed_in = mirrored.instance.owner.epoch;
  if (gate?.mode === 'relay' && gate.waiting_ms > 0)
    noteProblem(mirrored, memory, writeProblem(gate.reason), env.now_ms());
  else if (mirrored.mirror.in_sync.length > 1) memory.problem = '';
  const rate_bytes_s = resyncRate(state, mirrored, deps.node_uuid);
  if (job?.state === 'copying' && memory.rate_bytes_s !== null && memory.rate_bytes_s !== rate_bytes_s) {
    await within(
      env.after,
      resumeResync(deps, target),
      act_timeout_ms,
      `setting the resync rate of disk ${uuid}`,
    );
  }
  const view = await viewOf(deps, loop, target, seen);
  const wanted = decideMirror({ ...view, growth: observeGrowth(deps, target, job) });
  if (wanted === 'alone') noteSetback(deps, target, silenceText(target, seen));
  if (wanted === 'alone' && gate?.connected)
    memory.ask_at_ms = Math.max(memory.ask_at_ms, env.now_ms() + restAfter(memory.setbacks));
  if (wanted === null || (wanted === 'ask' && env.now_ms() < memory.ask_at_ms)) return;
  await within(
    env.after,
    carryOut(deps, wanted, target),
    act_timeout_ms,
    `replication action "${wanted}" on disk ${uuid}`,
  );
  if (wanted === 'alone' && (gate?.waiting_ms ?? 0) >= mirror_patience_ms) noteStalledWrite(deps, target);
  memory.last_error = '';
  loop.wake();
}

async function viewOf(
  { state, drivers }: Pick<MirrorLoopDeps, 'state' | 'drivers'>,
  loop: LoopControl,
  { mirrored, memory }: MirrorTarget,
  { gate, jobs }: Observation,
): Promise<MirrorView> {
  const { instance, disk, mirror } = mirrored;
  const job = jobs?.find((one) => one.disk === disk.uuid);
  const { peer, told } = memory;
  return {
    epoch: mirror.epoch,
    in_sync: mirror.in_sync.length > 1,
    has_second: mirror.nodes.length > 1,
    gate,
    withdrawn: await drivers.mirror.withdrawn(disk.uuid),
    follows:
      peer !== null && peer.epoch === mirror.epoch && told?.epoch === mirror.epoch && told.at === peer.at,
    same_pair: (job?.since ?? 0) >= mirror.since,
    may_copy: loop.mayResync(disk.instance),
    newly_failed: isNewlyFailed(mirrored, memory),
    needs_second: soundNodeIn(state, instance) !== null,
    is_protected: recordedDifference(state, instance) !== null,
    secondary_leaves: isSecondaryLeaving(state, mirrored),
    job: jobs === null ? 'unknown' : (job?.state ?? 'none'),
  };
}
