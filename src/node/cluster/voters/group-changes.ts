/**
 * Carries out the changes to the Raft group that the pure functions in this folder decide on, one at a time.
 * Each kind of change has its own back-off.
 */
import type { ReplicaApi } from '../../../consensus/api.ts';
import type { MemberId } from '../../../consensus/types.ts';
import { backoffDelay } from '../../../runtime/backoff.ts';
import { adjustVoters } from './adjust.ts';
import { admitMembers } from './admit.ts';
import { MemberWatch } from './member-watch.ts';
import { memberToRenew } from './renew.ts';
import type { VoterStep } from './step.ts';
import { type MasterIpView, type VoterNode, type VoterView, voterLimits } from './view.ts';

export interface VoterReconcilerDeps {
  readonly env: {
    now_ms(): number;
    after(delay_ms: number, fn: () => void): () => void;
    log(level: 'info' | 'warn', message: string, fields?: Record<string, unknown>): void;
  };
  readonly replica: Pick<ReplicaApi, 'status' | 'progress' | 'changeMembers' | 'transferLeadership'>;
  readonly self: MemberId;
  /** Whether the connection to a member is up. */
  isUp(member: MemberId): boolean;
  /** The list is empty until the cluster has been initialized. */
  nodes(): readonly VoterNode[];
  candidatePoolSize(): number;
  leaseMs(): number;
  masterIp?(): MasterIpView | undefined;
  /** Proposes the Raft command that gives this member's node a new member ID. */
  renew(member: MemberId): Promise<void>;
}

/**
 * The changes that the leader can make to the Raft group. `admit`, `renew` and `adjust` make at most one
 * change, and resolve with whether they tried one.
 */
export interface GroupChanges {
  /** When the removal of each member was requested. These members are not admitted again. */
  readonly leaving: Map<MemberId, number>;
  takeView(): VoterView;
  perform(step: Exclude<VoterStep, { type: 'none' }>): Promise<void>;
  /** Adds and removes learners as nodes join and leave. */
  admit(): Promise<boolean>;
  /** Gives a member with damaged storage a new member ID. */
  renew(): Promise<boolean>;
  /** Changes who votes or leads. */
  adjust(): Promise<boolean>;
  /** Returns what the last `adjust` did or waited for, or an empty string. */
  reason(): string;
}

/**
 * A node stays in the configuration briefly after its member has left the Raft group. It is not admitted
 * again for this long.
 */
const leaving_for_ms = 30_000;
/** The minimum time, in lease durations, before the same node gets a new member ID again. */
const renewal_rest_leases = 60;

/** The refusals in a row of one kind of change, and the time until which it is not tried again. */
interface Refusals {
  count: number;
  until_ms: number;
}

export function createGroupChanges(deps: VoterReconcilerDeps): GroupChanges {
  const { env, replica } = deps;
  const began_ms = env.now_ms();
  const watch = new MemberWatch(voterLimits(deps.leaseMs()).caught_up_entries);
  const leaving = new Map<MemberId, number>();
  const admissions: Refusals = { count: 0, until_ms: 0 };
  const voters: Refusals = { count: 0, until_ms: 0 };
  const renewals: Refusals = { count: 0, until_ms: 0 };
  /** When each node last got a new member ID. The key is the node's name, because its ID changes. */
  const renewed = new Map<string, number>();
  let changed_ms = began_ms;
  let reason = '';

  function takeView(): VoterView {
    const now_ms = env.now_ms();
    const status = replica.status();
    const sights = replica
      .progress()
      .filter(({ id }) => id !== deps.self)
      .map(({ id, active, match, state }) => ({
        id,
        active: active && deps.isUp(id),
        // A member that needs a snapshot counts as infinitely behind. It may lack few entries but many bytes,
        // and a change of voters or leader must not wait for it.
        lag: match === 0 || state === 'snapshot' ? Number.POSITIVE_INFINITY : status.last_index - match,
      }));
    const faulty = new Map(status.faulty.map(({ id, reason: fault }) => [id, fault]));
    return {
      self: deps.self,
      configuration: status.configuration,
      nodes: deps.nodes().map((node) => {
        const fault = faulty.get(node.member);
        return fault === undefined ? node : { ...node, trouble: `has damaged storage (${fault})` };
      }),
      progress: watch.look(now_ms, sights),
      candidate_pool_size: deps.candidatePoolSize(),
      since_change_ms: now_ms - changed_ms,
      leads_for_ms: now_ms - began_ms,
      limits: voterLimits(deps.leaseMs()),
      master_ip: deps.masterIp?.(),
    };
  }

  async function perform(step: Exclude<VoterStep, { type: 'none' }>): Promise<void> {
    if (step.type === 'hand-over') {
      env.log('info', 'transferring leadership', { reason: step.reason, to: step.to });
      await replica.transferLeadership(step.to);
      return;
    }
    env.log('info', 'changing the voters', { reason: step.reason, changes: step.changes });
    // Record the time before the call too, because the change may take effect even if the call fails.
    changed_ms = env.now_ms();
    await replica.changeMembers(step.changes);
    changed_ms = env.now_ms();
  }

  /** @returns Whether the change was attempted. It is false during the back-off. */
  async function attempt(refusals: Refusals, what: string, act: () => Promise<void>): Promise<boolean> {
    if (env.now_ms() < refusals.until_ms) return false;
    try {
      await act();
      refusals.count = 0;
    } catch (error) {
      refusals.until_ms = env.now_ms() + backoffDelay(500, 30_000, refusals.count++);
      env.log('info', `${what} failed; retrying later`, { error: (error as Error).message });
    }
    return true;
  }

  async function admit(): Promise<boolean> {
    const { configuration, nodes } = takeView();
    if (nodes.length === 0) return false;
    const now_ms = env.now_ms();
    const members = nodes.map((node) => node.member);
    for (const [id, at_ms] of leaving)
      if (!members.includes(id) || now_ms - at_ms > leaving_for_ms) leaving.delete(id);
    const changes = admitMembers(configuration, members, new Set(leaving.keys()));
    if (changes.length === 0) return false;
    return attempt(admissions, 'changing the learners', async () => {
      env.log('info', 'changing the learners', { changes });
      await replica.changeMembers(changes);
    });
  }

  async function adjust(): Promise<boolean> {
    const view = takeView();
    if (view.nodes.length === 0) return false;
    const step = adjustVoters(view);
    reason = step.reason;
    if (step.type === 'none') return false;
    return attempt(voters, 'changing the voters', () => perform(step));
  }

  async function renew(): Promise<boolean> {
    const view = takeView();
    const now_ms = env.now_ms();
    const rest_ms = renewal_rest_leases * deps.leaseMs();
    const names = new Map(view.nodes.map(({ member, name }) => [member, name]));
    const member = memberToRenew(
      view,
      replica.status().faulty.map(({ id }) => {
        const last_ms = renewed.get(names.get(id) ?? '') ?? Number.NEGATIVE_INFINITY;
        return { id, answers: deps.isUp(id), rested: now_ms - last_ms >= rest_ms };
      }),
    );
    if (member === undefined) return false;
    return attempt(renewals, 'assigning a new member ID', async () => {
      const name = names.get(member) ?? '';
      env.log('warn', 'a member with damaged storage rejoins with a new member ID', { name, member });
      renewed.set(name, env.now_ms());
      await deps.renew(member);
    });
  }

  return { leaving, takeView, perform, admit, renew, adjust, reason: () => reason };
}
