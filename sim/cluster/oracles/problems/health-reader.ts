/**
 * Reads an agent's health check without changing the run. The check gets the agent's state and the reports
 * that the agent already has. It can send no message, call no driver and write no log line, because each of
 * those would shift the random numbers or the trace.
 */
import type { Member } from '../../../../src/node/base/member-types.ts';
import {
  createFactCollector,
  type FactCollector,
} from '../../../../src/node/services/health/collect-facts.ts';
import { findProblems } from '../../../../src/node/services/problems/find-problems.ts';
import type { Finding } from '../../../../src/node/services/problems/problem.ts';

const refuse = (): Promise<never> => Promise.reject(new Error('an observer sends no messages'));

function withoutEffects(member: Member): Member {
  return {
    ...member,
    env: { ...member.env, log: () => undefined },
    mesh: { ...member.mesh, isUp: (id) => member.mesh.isUp(id), call: refuse },
    sites: { ask: refuse },
    drivers: { ...member.drivers, storage: new Map() },
  };
}

export class HealthReader {
  readonly #collectors = new WeakMap<Member, FactCollector>();

  /**
   * Returns the problems that the agent lists, or null if it has no configuration yet. The agent must not be
   * frozen.
   * @param led Whether a leader would answer it.
   */
  read(member: Member, led: boolean): readonly Finding[] | null {
    if (member.state.get('nodes', member.node_uuid) === undefined) return null;
    const collector = this.#collectors.get(member) ?? createFactCollector(withoutEffects(member));
    this.#collectors.set(member, collector);
    return findProblems(collector.now(led));
  }
}
