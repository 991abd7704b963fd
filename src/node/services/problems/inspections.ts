/** Reads the results of the hosts' inspections (docs/internals/problems.md) from their reports. Pure. */
import type { Node } from '../../../config/model.ts';
import type { Inspection } from '../../../ops/host-inspection.ts';
import type { LiveNode } from '../../../ops/types.ts';
import type { Subject } from '../health/health-types.ts';
import { type Facts, nodeOfSubject, reportOf, reports } from './facts.ts';

type Part = keyof Inspection;

export interface Inspected<P extends Part> {
  readonly node: Node;
  readonly report: LiveNode;
  readonly found: NonNullable<Inspection[P]>;
  /** The age of the result in seconds. */
  readonly checked_s: number;
}

/** Returns the nodes that have a result for this part of the inspection. */
export function inspected<P extends Part>(facts: Facts, part: P): readonly Inspected<P>[] {
  return reports(facts).flatMap(({ node, report }) => {
    const found = report.inspection?.[part];
    if (found === undefined) return [];
    // Both times are from the host's own clock, which may be wrong.
    const age_s = (report.wall_s ?? found.time) + report.age_ms / 1000 - found.time;
    return { node, report, found, checked_s: Math.max(0, Math.round(age_s)) };
  });
}

/** Returns a function that tells whether the subject's node has no result for this part. */
export const lacksInspection =
  (part: Part) =>
  (facts: Facts, subject: Subject): boolean => {
    const node = nodeOfSubject(facts, subject);
    return node !== undefined && !node.offline && reportOf(facts, node)?.inspection?.[part] === undefined;
  };
