/**
 * Keeps the Raft group as the deciders of this folder want it, while this member leads. One change at a time,
 * apart from the heartbeats; after a refusal it waits longer each time. Taking in a new host waits for no
 * pace and no patience of the voters: only for a change that is being committed, since Raft allows one at a
 * time (thesis, section 4.1).
 */
import { ConsensusError } from '../../../consensus/api.ts';
import type { MemberId } from '../../../consensus/types.ts';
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
  let stopped = false;
  let busy: Promise<void> | null = null;
  let again = false;
  let cancel: () => void = () => undefined;

  /** One poll: hosts that came or went first, and in a poll of their own. */
  async function act(): Promise<void> {
    if (stopped) return;
    const acted = (await admit()) || (!stopped && (await renew())) || (!stopped && (await adjust()));
    again = acted || again;
  }

  function poll(): void {
    if (stopped) return;
    cancel();
    if (busy !== null) {
      again = true;
      return;
    }
    again = false;
    hold(act()).catch((error: Error) =>
      env.log('warn', 'reconciling the voters failed', { error: error.stack }),
    );
  }

  /** Nothing else is changed until `work` is over. */
  function hold(work: Promise<void>): Promise<void> {
    const over = () => {
      busy = null;
      schedule();
    };
    busy = work.then(over, over);
    return work;
  }

  function schedule(): void {
    if (stopped) return;
    cancel();
    const lease_ms = deps.leaseMs();
    const calm_ms = lease_ms / 2;
    const delay_ms = again ? debounce_ms : reason() !== '' ? calm_ms / 10 : calm_ms;
    cancel = env.after(delay_ms, poll);
  }

  async function removeMember(member: MemberId): Promise<void> {
    leaving.set(member, env.now_ms());
    try {
      for (;;) {
        while (busy !== null) await busy;
        const step = leaveStep(takeView(), member);
        if (step.type === 'none') {
          if (step.reason === '') return;
          throw new ConsensusError('busy', step.reason, 'not-proposed', deps.self);
        }
        await hold(perform(step));
        if (step.type === 'hand-over')
          throw new ConsensusError('lost', step.reason, 'unknown', replica.status().leader);
      }
    } catch (error) {
      leaving.delete(member);
      throw error;
    }
  }

  poll();
  return {
    wake() {
      if (stopped) return;
      again = true;
      if (busy === null) schedule();
    },
    removeMember,
    reason,
    standings: () =>
      memberStandings(
        takeView(),
        new Map(replica.status().faulty.map(({ id, reason: fault }) => [id, fault])),
      ),
    stop() {
      stopped = true;
      cancel();
    },
  };
}
