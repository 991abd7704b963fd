/**
 * Checks an instance against an instance policy, and reports which limit it violates.
 *
 * The limits are checked in Ganeti's order, so that the same failure is reported: memory, each disk, virtual
 * CPUs, spindles, and the number of disks. Minimums are checked before maximums. If the instance fits none of
 * several min-max pairs, the violation of the first pair is reported.
 */
import { hasDisks } from '../../config/disk-templates.ts';
import type {
  InstancePolicy,
  MinMaxSpec,
  PlacementCluster,
  PlacementFailure,
  PlacementInstance,
  Spec,
} from './cluster.ts';

/** The policy of a node's group. */
export function policyAt(cluster: PlacementCluster, node: number): InstancePolicy {
  return cluster.groups[cluster.nodes[node]!.group]?.policy ?? cluster.policy;
}

/** The parts of an instance that a policy limits. */
export type PolicySubject = Pick<
  PlacementInstance,
  'memory_mib' | 'disks' | 'vcpus' | 'spindle_use' | 'template'
>;

export interface PolicyBreach {
  readonly failure: PlacementFailure;
  /** A message such as `memory of 64 MiB is below the minimum of 128 MiB`. */
  readonly text: string;
}

/**
 * Returns the first violation of the policy, or null.
 * @param exclusive Whether the target node has exclusive storage. If so, the spindles of the disks are
 * checked instead of `spindle_use`.
 */
export function instanceBreach(
  subject: PolicySubject,
  policy: InstancePolicy,
  exclusive: boolean,
): PolicyBreach | null {
  const breaches = policy.minmax.map((pair) => pairBreach(subject, pair, exclusive));
  if (breaches.length > 0 && breaches.every((breach) => breach !== null)) return breaches[0] ?? null;
  if (policy.disk_templates.includes(subject.template)) return null;
  const allowed = policy.disk_templates.join(', ');
  return {
    failure: 'disk',
    text: `disk template ${subject.template} is not allowed: expected ${allowed === '' ? 'none at all' : allowed}`,
  };
}

function pairBreach(subject: PolicySubject, pair: MinMaxSpec, exclusive: boolean): PolicyBreach | null {
  return (
    specBreach(subject, pair.min, exclusive, (value, limit) => value < limit) ??
    specBreach(subject, pair.max, exclusive, (value, limit) => value > limit)
  );
}

function specBreach(
  subject: PolicySubject,
  spec: Spec,
  exclusive: boolean,
  beyond: (value: number, limit: number) => boolean,
): PolicyBreach | null {
  const check = (failure: PlacementFailure, what: string, value: number, limit: number, unit = '') =>
    beyond(value, limit) ? { failure, text: difference(what, value, limit, unit) } : null;
  const memory = check('memory', 'memory', subject.memory_mib, spec.memory_mib, ' MiB');
  if (memory !== null) return memory;
  for (const [at, disk] of subject.disks.entries()) {
    const breach = check('disk', `disk ${at}`, disk.size_mib, spec.disk_mib, ' MiB');
    if (breach !== null) return breach;
  }
  return (
    check('cpu', 'virtual CPUs', subject.vcpus, spec.cpus) ??
    spindleBreach(subject, spec, exclusive, check) ??
    (!hasDisks(subject.template)
      ? null
      : check('disk-count', 'number of disks', subject.disks.length, spec.disk_count))
  );
}

function spindleBreach(
  subject: PolicySubject,
  spec: Spec,
  exclusive: boolean,
  check: (failure: PlacementFailure, what: string, value: number, limit: number) => PolicyBreach | null,
): PolicyBreach | null {
  if (!exclusive) return check('spindles', 'spindle use', subject.spindle_use, spec.spindle_use);
  const unknown = subject.disks.findIndex((disk) => disk.spindles === null);
  if (unknown !== -1) {
    return {
      failure: 'spindles',
      text: `disk ${unknown} has no spindle count, which exclusive storage requires`,
    };
  }
  const spindles = subject.disks.reduce((sum, disk) => sum + (disk.spindles ?? 0), 0);
  return check('spindles', 'spindles of its disks', spindles, spec.spindle_use);
}

function difference(what: string, value: number, limit: number, unit: string): string {
  return value < limit
    ? `${what} of ${value}${unit} is below the minimum of ${limit}${unit}`
    : `${what} of ${value}${unit} is above the maximum of ${limit}${unit}`;
}

export interface BrokenLimit {
  readonly side: 'below' | 'above';
  readonly limit: number;
}

/** Returns the limit of the range that the value violates, or null if the value is within the range. */
export function limitBroken(value: number, min: number, max: number): BrokenLimit | null {
  if (value < min) return { side: 'below', limit: min };
  return value > max ? { side: 'above', limit: max } : null;
}
