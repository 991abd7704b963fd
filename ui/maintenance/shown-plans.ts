/**
 * Remembers the plan with which each job was started, so that the comparison survives a reload of the page.
 */
import type { PlanStep } from '../../src/node/services/api/plan-types.ts';

const in_memory = new Map<number, readonly PlanStep[]>();
const keyOf = (job: number): string => `skein plan ${job}`;

export function rememberPlan(job: number, steps: readonly PlanStep[]): void {
  in_memory.set(job, steps);
  try {
    sessionStorage.setItem(keyOf(job), JSON.stringify(steps));
  } catch {
    // The storage is full or disabled. The plan is then kept only until a reload.
  }
}

export function shownPlan(job: number): readonly PlanStep[] | null {
  try {
    return in_memory.get(job) ?? JSON.parse(sessionStorage.getItem(keyOf(job)) ?? 'null');
  } catch {
    return null;
  }
}
