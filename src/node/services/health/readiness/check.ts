/** What the checks of the cluster's readiness get, and the verdicts that they return. */
import type { Instance } from '../../../../config/model.ts';
import type { HostSetup } from '../../../base/host/host-setup.ts';
import type { ProtectionCause } from '../../../cluster/ha/protection.ts';
import type { Facts } from '../../problems/facts.ts';
import { toProblem } from '../../problems/find-problems.ts';
import type { Finding } from '../../problems/problem.ts';
import type { Verdict } from './readiness-types.ts';

export interface ReadinessFacts extends Facts {
  readonly problems: readonly Finding[];
  /** The answers of the hosts, by node UUID. A host that has not answered has no entry. */
  readonly setups: ReadonlyMap<string, HostSetup>;
  readonly guests: readonly { readonly instance: Instance; readonly cause: ProtectionCause }[];
  /** The number of alert targets whose deliveries fail, or null if the leader has not answered. */
  readonly failing_alert_targets: number | null;
  /** Whether each backup target holds this cluster's configuration. One that was not read has no entry. */
  readonly has_configuration: ReadonlyMap<string, boolean>;
}

export type Check = (facts: ReadinessFacts) => Verdict;

const max_commands = 6;

const verdict =
  (status: Verdict['status']) =>
  (text: string, ...commands: readonly string[]): Verdict => ({
    status,
    text,
    commands: [...new Set(commands)].slice(0, max_commands),
  });

export const done = verdict('done');
export const missing = verdict('missing');
export const unknown = verdict('unknown');
export const notNeeded = verdict('not-needed');

/** Describes the first of these problems of the health report, or returns null if there are none. */
export function firstProblem([first, ...others]: readonly Finding[]): Verdict | null {
  if (first === undefined) return null;
  const { text, next, command } = toProblem(first, true);
  if (others.length === 0) return missing(`${text} ${next}`, command ?? 'skein alert list');
  return missing(
    `${text} ${next} This is the first of ${others.length + 1} findings.`,
    command ?? 'skein alert list',
    'skein alert list',
  );
}

export const problemOfKind = (
  { problems }: ReadinessFacts,
  ...kinds: readonly Finding['kind'][]
): Verdict | null => firstProblem(problems.filter(({ kind }) => kinds.includes(kind)));
