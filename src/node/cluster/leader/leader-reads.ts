/**
 * Provides linearizable reads on any member, and caches the status information that the leader sends with
 * each answer.
 */

import type { ReplicaApi } from '../../../consensus/api.ts';
import type { LiveNode } from '../../../ops/types.ts';
import type { Env } from '../../../runtime/env.ts';
import type { Member } from '../../base/member-types.ts';
import type { LeaderClient } from './leader-client.ts';

const catch_up_timeout_ms = 5_000;
/** How long the leader's report that automatic repair is on hold stays valid. */
const held_fresh_ms = 5_000;

export interface LeaderReadsDeps {
  readonly env: Pick<Env, 'now_ms'>;
  readonly leader: LeaderClient;
  readonly replica: Pick<ReplicaApi, 'waitApplied'>;
}

export interface LeaderReads
  extends Pick<Member, 'readBarrier' | 'appliedAt' | 'liveNodes' | 'lags' | 'repairHeld' | 'pendingRepair'> {
  /** A read barrier with a short timeout and without the nodes' reports. */
  catchUp(): Promise<void>;
  /** Call it when Raft entries were applied. */
  applied(): void;
}

export function createLeaderReads({ env, leader, replica }: LeaderReadsDeps): LeaderReads {
  let applied_at_ms = env.now_ms();
  let live: ReadonlyMap<string, LiveNode> = new Map();
  let lags: ReadonlyMap<number, number> = new Map();
  let held = { text: '', until_ms: 0 };

  async function readBarrier(timeout_ms: number, with_live: boolean): Promise<void> {
    const answer = await leader.call('lead.read', { with_live }, { timeout_ms, repeat: true });
    held = { text: answer.held ?? '', until_ms: env.now_ms() + held_fresh_ms };
    if (answer.lags) lags = new Map(answer.lags);
    if (answer.live) live = new Map(answer.live);
    await replica.waitApplied(answer.index, timeout_ms);
    applied_at_ms = env.now_ms();
  }

  return {
    readBarrier,
    catchUp: () => readBarrier(catch_up_timeout_ms, false),
    applied() {
      applied_at_ms = env.now_ms();
    },
    async pendingRepair(repair_of) {
      const options = { timeout_ms: catch_up_timeout_ms, repeat: true };
      return (await leader.call('lead.read', { with_live: false, repair_of }, options)).repair ?? [];
    },
    appliedAt: () => applied_at_ms,
    liveNodes: () => live,
    lags: () => lags,
    repairHeld: () => (env.now_ms() < held.until_ms ? held.text : ''),
  };
}
