/**
 * The leader's part in alerting, for one Raft term. It records in the Raft log which problems have become
 * alerts or have been resolved, and delivers these changes to the webhooks and mail addresses.
 */

import type { Command } from '../../../config/commands.ts';
import { timeScale } from '../../../config/ha/ha-settings.ts';
import { ownPace, runPinned, type Steps } from '../../base/api/paced.ts';
import type { Member } from '../../base/member-types.ts';
import type { FactCollector } from '../health/collect-facts.ts';
import type { Facts } from '../problems/facts.ts';
import { isUndecided, problemSteps } from '../problems/find-problems.ts';
import type { Finding } from '../problems/problem.ts';
import { Courier, type CourierPorts } from './courier.ts';
import { no_memory, review } from './review.ts';

export interface LeaderAlerts {
  readonly term: number;
  readonly courier: Courier;
  /** Updates the alerts and starts due deliveries. Call it regularly, one call at a time. */
  look(): Promise<void>;
}

const gather_ms = 10_000;
const propose_timeout_ms = 8_000;

export function createLeaderAlerts(
  member: Member,
  collector: FactCollector,
  send: CourierPorts['send'],
  term: number,
): LeaderAlerts {
  const { env, state, mesh } = member;
  let memory = no_memory;

  /**
   * Proposes a command to this node only. It is not forwarded, because the decision of a deposed leader must
   * not reach its successor.
   */
  async function propose(command: Command): Promise<void> {
    await mesh.call(
      member.replica.status().id,
      'lead.propose',
      { command },
      { timeout_ms: propose_timeout_ms },
    );
  }

  const courier = new Courier({
    env,
    send,
    gather_ms,
    record: ({ uuid }, serial, sent) =>
      propose({ type: 'alerts-delivered', time: env.wall_s(), uuid, serial, sent }),
  });

  function* judge(
    facts: Facts,
    scale: number,
  ): Steps<ReturnType<typeof review> & { findings: readonly Finding[] }> {
    const findings = yield* problemSteps(facts);
    yield 0;
    const verdict = review(memory, {
      now_ms: env.now_ms(),
      wall_s: facts.wall_s,
      scale,
      findings,
      alerts: facts.state.list('alerts'),
      isUndecided: (alert) => isUndecided(facts, alert),
    });
    return { ...verdict, findings };
  }

  async function look(): Promise<void> {
    const facts = collector.now(true);
    const scale = timeScale(facts.cluster);
    const { raised, resolved, findings, ...next } = await runPinned(
      facts,
      (pinned) => judge(pinned, scale),
      ownPace(env),
    );
    memory = next.memory;
    if (raised.length + resolved.length > 0)
      await propose({ type: 'alerts-change', time: facts.wall_s, raised, resolved });
    // The reason chooses the runbook. It is not stored, because earlier releases would refuse it.
    const reasons = new Map(findings.map(({ id, reason }) => [id, reason && { reason }]));
    const alerts = state.list('alerts').map((alert) => ({ ...alert, ...reasons.get(alert.id) }));
    courier.look(state.list('alert_targets'), alerts, scale);
  }

  return { term, courier, look };
}
