/**
 * Finds all problems of a cluster, by asking each entry of the catalogue. Alerts, the health route,
 * `cluster verify`, `instance why`, the lists and the metrics are views of this result. Pure.
 */

import { runbookFor } from '../../../errors/advice.ts';
import { redactSecrets } from '../../../text/redact.ts';
import type { Runbook } from '../../../text/runbook-pages.ts';
import { eachInSteps, runAtOnce, type Steps } from '../../base/api/paced.ts';
import type { Problem, Subject } from '../health/health-types.ts';
import { entries } from './catalogue.ts';
import type { Facts } from './facts.ts';
import { withStorageCauses } from './kinds/storage/shared-storage.ts';
import type { Entry, Finding, Found, Kind } from './problem.ts';

const all_entries: readonly Entry[] = entries;
const entry_of = new Map(
  all_entries.flatMap((entry) => Object.keys(entry.kinds).map((kind) => [kind, entry])),
);

/** All kinds of problems by name. */
export const kinds: ReadonlyMap<string, Kind> = new Map(
  all_entries.flatMap((entry) => Object.entries(entry.kinds)),
);

/** The reason names the cause, so its runbook takes precedence over that of the kind. */
export function runbookOfProblem({ kind, reason }: Pick<Problem, 'kind' | 'reason'>): Runbook | null {
  return runbookFor({ reason: reason ?? 'other', fields: {} }) ?? kinds.get(kind)?.runbook ?? null;
}

/** Fills in what an entry has left out. */
export function complete(found: Found<string>): Finding {
  const { kind, subject } = found;
  const { severity, alert_after_s } = kinds.get(kind) ?? { severity: 'warning', alert_after_s: 0 };
  const id = subject.type === 'cluster' ? kind : `${kind}/${subject.name}`;
  const empty = { detail: '', command: null, since: null };
  return { id, severity, alert_after_s, ...empty, ...found, runbook: runbookOfProblem(found) };
}

const max_details = 3;

/**
 * Joins the findings that are one fault: those with the same ID, and those that name another in `same_as`.
 */
function merged(findings: readonly Finding[]): readonly Finding[] {
  const ids = new Set(findings.map(({ id }) => id));
  const faults = Map.groupBy(
    findings,
    ({ id, same_as }) => same_as?.find((other) => other !== id && ids.has(other)) ?? id,
  );
  return [...faults].map(([id, views]) => {
    const main = views.find((one) => one.id === id) ?? views[0]!;
    if (views.length === 1) return main;
    const has_others = views.some(({ kind }) => kind !== main.kind);
    const verify = views
      .flatMap((view) => (view.verify ?? []).map((line) => ({ ...lineDefaults(view), ...line })))
      .filter(({ is_fallback }) => !(is_fallback && has_others));
    const details = new Set(views.filter(({ kind }) => kind === main.kind).map(({ detail }) => detail));
    return { ...main, verify, detail: [...details].slice(0, max_details).join(' ') };
  });
}

/** Returns what the lines of a finding in `cluster verify` have unless they say otherwise. */
export function lineDefaults({ kind, severity, subject, reason, alert_after_s, verify }: Finding) {
  const { code = 'ENODESETUP', verify_as } = kinds.get(kind) ?? {};
  // A finding that raises no alert within a minute is expected to end by itself, and is no warning yet.
  const is_early = alert_after_s >= 60 && verify === undefined;
  const usual = severity === 'critical' ? 'ERROR' : 'WARNING';
  const object = [subject.type, subject.name] as const;
  return {
    type: is_early ? 'NOTICE' : (verify_as ?? usual),
    code,
    object,
    reason: reason ?? 'other',
  } as const;
}

const rank = ({ severity }: Finding): number => (severity === 'critical' ? 0 : 1);
const scope = ({ subject }: Finding): number => ['cluster', 'node', 'instance'].indexOf(subject.type);

/**
 * The worst come first. Among equals, causes (the cluster, then nodes) come before their effects, and then
 * the oldest.
 */
export function* problemSteps(facts: Facts): Steps<readonly Finding[]> {
  const began = ({ since }: Finding): number => since ?? facts.wall_s;
  const found: Finding[] = [];
  for (const entry of all_entries) {
    yield* eachInSteps(entry.find(facts), (one) => found.push(complete(one)));
    yield 0;
  }
  const findings = merged(found);
  yield 0;
  return withStorageCauses(facts, findings).toSorted(
    (a, b) => rank(a) - rank(b) || scope(a) - scope(b) || began(a) - began(b),
  );
}

/** Finds the problems in one turn of the event loop, which is too long for an agent of a large cluster. */
export const findProblems = (facts: Facts): readonly Finding[] => runAtOnce(problemSteps(facts));

/**
 * Returns whether the facts that an alert depends on are missing, in which case the alert stays active. For
 * example, the alert for a full pool is not resolved because its node has died.
 */
export function isUndecided(
  facts: Facts,
  {
    kind,
    subject,
  }: { readonly kind: string; readonly subject: { readonly type: string; readonly name: string } },
): boolean {
  return entry_of.get(kind)?.isUndecided?.(facts, subject as Subject, kind) ?? false;
}

/** @param with_detail whether the reader may learn about every node and instance */
export function toProblem(finding: Finding, with_detail: boolean): Problem {
  const { id, kind, reason, severity, subject, text, detail, next, command, since, runbook, checked_s } =
    finding;
  const age = checked_s !== undefined && { checked_s };
  const brief = { id, kind, severity, subject, text, next, command, since, ...age };
  // Without the detail, leave out the reason and its runbook too, because they would reveal as much.
  if (!with_detail) return { ...brief, runbook: runbookOfProblem({ kind }), ...finding.restricted };
  const whole = detail === '' ? text : `${text} ${redactSecrets(detail)}`;
  return { ...brief, ...(reason && { reason }), text: whole, runbook };
}
