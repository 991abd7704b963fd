/**
 * The leader's loop that keeps the Raft group as the pure functions in this folder decide. It makes one
 * change at a time, independently of the heartbeats, and backs off after each refusal. A new host is admitted
 * as a learner without the delays that apply to voters. It waits only for a change that is being committed,
 * because Raft allows one at a time (Ongaro's Raft thesis, section 4.1).
 */
import { ConsensusError } from '../../../consensus/api.ts';
import type { MemberId } from '../../../consensus/types.ts';
import { startTask } from '../../../runtime/task.ts';
import { createQueue } from '../../../runtime/turns.ts';
import { leaveStep } from './adjust.ts';
import { createGroupChanges, type VoterReconcilerDeps } from './group-changes.ts';
import { type MemberStanding, memberStandings } from './standing.ts';

export interface VoterReconciler {
  /** Call it when the nodes or the cluster's parameters have changed. */
  wake(): void;
  /**
   * Removes a member from the Raft group permanently. Resolves at once if it is not in the group.
   * @throws ConsensusError. The outcome `not-proposed` means that the caller should try again later.
   * `unknown` means that the outcome is in doubt, or that the leadership was handed over and the new leader
   * must be asked.
   */
  removeMember(member: MemberId): Promise<void>;
  /** Describes what the choice of voters lacks or waits for. Empty if the voters are as they should be. */
  reason(): string;
  /** Returns each member's current role and the reason for it. */
  standings(): readonly MemberStanding[];
  stop(): void;
}

/** Changes of the nodes within this time are handled together. */
const debounce_ms = 50;

export function createVoterReconciler(deps: VoterReconcilerDeps): VoterReconciler {
  const { env, replica } = deps;
  const { leaving, takeView, perform, admit, renew, adjust, reason } = createGroupChanges(deps);
  /** Nothing else is changed while a poll or the removal of a member is under way. */
  const changes = createQueue();
  let again = false;

  /** Runs one poll, which makes at most one change. Nodes that have joined or left are handled first. */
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
