/** The results of a node's probes, as findings of `cluster verify`. Pure. */
import type { HostProblemKind, ProbeReport } from '../../host-problems.ts';
import { type Finding, withReason } from './finding.ts';

const codes: Readonly<Record<HostProblemKind, string>> = {
  'start-check-failing': 'ENODESETUP',
  'path-failing': 'ENODENET',
  'host-changed': 'ENODESETUP',
  'directory-nearly-full': 'ENODESETUP',
  'work-stalled': 'ENODEHEALTH',
  'writes-at-risk': 'ENODEHEALTH',
  'data-directory-restored': 'ENODEHEALTH',
  'service-failing': 'ENODEHEALTH',
};

/**
 * @param silent the UUIDs of the nodes that have not answered, which is reported once and not for each path
 * to them
 */
export function verifyProbes(
  name: string,
  report: ProbeReport | undefined,
  silent: ReadonlySet<string>,
): readonly Finding[] {
  return (report?.problems ?? [])
    .filter(({ peer = '', has_verify_check }) => !has_verify_check && !silent.has(peer))
    .map(({ kind, severity, text, remedy }) =>
      withReason(kind === 'directory-nearly-full' ? 'no-space' : 'other', [
        severity === 'critical' ? 'ERROR' : 'WARNING',
        codes[kind] ?? 'ENODESETUP',
        'node',
        name,
        `${text}. ${remedy}`,
      ]),
    );
}
