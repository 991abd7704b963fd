/**
 * Keeps the Raft group as the deciders of this folder want it, while this member leads. One change at a time,
 * apart from the heartbeats; after a refusal it waits longer each time. Taking in a new host waits for no
 * pace and no patience of the voters: only for a change that is being committed, since Raft allows one at a
 * time (thesis, section 4.1).
 */
import { ConsensusError } from '../../../consensus/api.ts';
import type { MemberId } from '../../../consensus/types.ts';
import { startTask } from '../../../runtime/task.ts';
import { createQueue } from '../../../runtime/turns.ts';
import { leaveStep } from './adjust.ts';
import { createGroupChanges, type VoterReconcilerDeps } from './group-changes.ts';
import { type MemberStanding, memberStandings } from './standing.ts';

export interface VoterReconciler {
  /** The nodes or the cluster's parameters changed. */
  wake(): void;
  /**
   * Takes a member out of the group for good; resolves at once for one that is not in it.
   * @throws ConsensusError `not-proposed`: not now, try again; `unknown`: in doubt, or the lead was handed
   * over and the next leader is to be asked.
   */
  removeMember(member: MemberId): Promise<void>;
  /** What is missing or being waited for, in words; '' when all is as it should be. */
  reason(): string;
  /** How each member stands now. */
  standings(): readonly MemberStanding[];
  stop(): void;
}

/** Several changes of the nodes that come together are one. */
const debounce_ms = 50;

export function createVoterReconciler(deps: VoterReconcilerDeps): VoterReconciler {
  const { env, replica } = deps;
  const { leaving, takeView, perform, admit, renew, adjust, reason } = createGroupChanges(deps);
  /** Nothing else is changed while a poll or the removal of a member is under way. */
  const changes = createQueue();
  let again = false;

  /** One poll: hosts that came or went first, and in a poll of their own. */
  async function act(signal: AbortSignal): Promise<void> {
    if (signal.aborted) return;
    again = false;
    const acted =
      (await admit()) || (!signal.aborted && (await renew())) || (!signal.aborted && (await adjust()));
    again = acted || again;
  }

  const task = startTask(env, 'voters', {
    every_ms: () => (again ? debounce_ms : deps.leaseMs() / (reason() !== '' ? 20 : 2)),
    on_failure: ['warn', 'reconciling the voters failed'],
    run: (signal) => changes.take(() => act(signal)),
  });

  async function takeLeaveSteps(member: MemberId): Promise<void> {
    for (;;) {
      const step = leaveStep(takeView(), member);
      if (step.type === 'none') {
        if (step.reason === '') return;
        throw new ConsensusError('busy', step.reason, 'not-proposed', deps.self);
      }
      await perform(step).finally(task.reschedule);
      if (step.type === 'hand-over')
        throw new ConsensusError('lost', step.reason, 'unknown', replica.status().leader);
    }
  }

  async function removeMember(member: MemberId): Promise<void> {
    leaving.set(member, env.now_ms());
    try {
      await changes.take(() => takeLeaveSteps(member));
    } catch (error) {
      leaving.delete(member);
      throw error;
    }
  }

  task.wake();
  return {
    wake() {
      again = true;
      task.reschedule();
    },
    removeMember,
    reason,
    standings: () =>
      memberStandings(
        takeView(),
        new Map(replica.status().faulty.map(({ id, reason: fault }) => [id, fault])),
      ),
    stop: task.stop,
  };
}
