/**
 * Decides which problems have lasted long enough to become alerts, and which alerts are resolved. A review is
 * a pure function of the previous review's memory and the current facts, and returns the new memory and the
 * changes.
 */
import type { Alert, NewAlert } from '../../../config/alerts/alert-schemas.ts';
import { limits } from '../../../config/limits.ts';
import { backoffDelay } from '../../../runtime/backoff.ts';
import { toProblem } from '../problems/find-problems.ts';
import type { Finding } from '../problems/problem.ts';

/**
 * What the leader remembers between reviews. The keys are problem IDs, and the times are on the leader's own
 * clock. A new leader starts with an empty memory, which only delays its alerts.
 */
export interface ReviewMemory {
  readonly found_ms: ReadonlyMap<string, number>;
  /** For each active alert whose problem has disappeared, the time at which it did. */
  readonly gone_ms: ReadonlyMap<string, number>;
  /** When each alert was last active, and how often it has come back soon after it was resolved. */
  readonly history: ReadonlyMap<string, { readonly active_ms: number; readonly relapses: number }>;
  /** The alerts that were active at the last review. */
  readonly active: ReadonlySet<string>;
}

export const no_memory: ReviewMemory = {
  found_ms: new Map(),
  gone_ms: new Map(),
  history: new Map(),
  active: new Set(),
};

export interface ReviewView {
  readonly now_ms: number;
  readonly wall_s: number;
  /** A factor that is applied to all delays (see `timeScale`). */
  readonly scale: number;
  /** The current problems, the worst first. */
  readonly findings: readonly Finding[];
  readonly alerts: readonly Alert[];
  /**
   * Returns whether the current facts cannot tell if an alert's problem persists. The alert then stays
   * active.
   */
  isUndecided(alert: Alert): boolean;
}

export interface Review {
  readonly memory: ReviewMemory;
  readonly raised: readonly NewAlert[];
  readonly resolved: readonly string[];
}

const hour_ms = 3_600_000;

/**
 * How long a problem must be gone before its alert is resolved: 1, 4, 16 and then 60 minutes if it keeps
 * coming back.
 */
export const calmMs = (relapses: number): number => backoffDelay(60_000, hour_ms, relapses, 4);

const clip = (text: string): string =>
  text.length <= limits.alert_chars ? text : `${text.slice(0, limits.alert_chars - 1).toWellFormed()}…`;

/** @param found_s When the problem was first seen. It is used if the finding has no start time of its own. */
export function toAlert(finding: Finding, found_s: number): NewAlert {
  // The fields are listed, because the Raft log refuses a whole change for one that it does not know.
  const { id, kind, severity, subject, text, next, command, since } = toProblem(finding, true);
  const texts = { id: clip(id), text: clip(text), next: clip(next), command: command && clip(command) };
  return { ...texts, kind, severity, subject, since: since ?? found_s };
}

/** An active alert is sent again only if its problem has become worse. */
function isNews(finding: Finding, alert: Alert | undefined): boolean {
  if (alert === undefined) return true;
  if (finding.severity !== alert.severity) return finding.severity === 'critical';
  return finding.kind === 'node-fenced' && alert.kind !== 'node-fenced';
}

function nextHistory(
  memory: ReviewMemory,
  active: Iterable<string>,
  view: ReviewView,
): ReviewMemory['history'] {
  const { now_ms, scale } = view;
  const history = new Map(
    [...memory.history].filter(([, { active_ms }]) => now_ms - active_ms < hour_ms * scale),
  );
  for (const id of active) {
    const before = history.get(id);
    const relapses = before === undefined ? 0 : before.relapses + (memory.active.has(id) ? 0 : 1);
    history.set(id, { active_ms: now_ms, relapses });
  }
  return history;
}

export function review(memory: ReviewMemory, view: ReviewView): Review {
  const { now_ms, wall_s, scale } = view;
  const findings = view.findings.map((finding) => ({ ...finding, id: clip(finding.id) }));
  const active = new Map(
    view.alerts.filter(({ resolved_at }) => resolved_at === null).map((one) => [one.id, one]),
  );
  const found_ms = new Map(findings.map(({ id }) => [id, memory.found_ms.get(id) ?? now_ms]));
  const gone = [...active.values()].filter((alert) => !found_ms.has(alert.id) && !view.isUndecided(alert));
  const gone_ms = new Map(gone.map(({ id }) => [id, memory.gone_ms.get(id) ?? now_ms]));
  const history = nextHistory(memory, active.keys(), view);

  const ageMs = ({ id }: Finding): number => now_ms - (found_ms.get(id) ?? now_ms);
  const raised = findings
    .filter((one) => ageMs(one) >= one.alert_after_s * 1000 * scale && isNews(one, active.get(one.id)))
    .slice(0, Math.min(limits.alerts_per_change, limits.alerts - active.size))
    .map((one) => toAlert(one, Math.round(wall_s - ageMs(one) / 1000)));
  const resolved = [...gone_ms]
    .filter(([id, since_ms]) => now_ms - since_ms >= calmMs(history.get(id)?.relapses ?? 0) * scale)
    .slice(0, limits.alerts_per_change)
    .map(([id]) => id);
  return { memory: { found_ms, gone_ms, history, active: new Set(active.keys()) }, raised, resolved };
}
