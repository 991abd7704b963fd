/** Turns the results of a node's health checks (probes) into findings of `cluster verify`. It is pure. */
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
 * @param silent The UUIDs of the nodes that have not answered. Each is reported once elsewhere, so failed
 * network paths to them are left out.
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
