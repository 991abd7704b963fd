/** The query fields that say whether an instance would be restarted elsewhere if its host failed now. */
import type { ProtectionCause } from '../../../cluster/ha/protection.ts';
import { protectionAdvice, protectionText } from '../../../cluster/ha/protection-text.ts';
import { type Field, field } from '../field.ts';
import type { InstanceRow } from '../instance-row.ts';

interface Protection {
  readonly cause: ProtectionCause | 'cluster';
  readonly label: string;
  readonly advice: string;
}

/** The causes that concern only the instance. The members of a project are not told any other. */
const own_causes: readonly ProtectionCause[] = [
  'unknown',
  'stopped',
  'standby',
  'local-disks',
  'tied-device',
  'not-managed',
  'no-replica',
  'replica',
  'unsupported',
];

const withheld: Protection = {
  cause: 'cluster',
  label: 'no',
  advice: 'The cluster would not restart it on another host at present. Ask an administrator.',
};

function protectionOf({ context, instance, node }: InstanceRow): Protection {
  const cause = context.protectionOf(instance);
  const { label } = protectionText(cause, instance.name, node?.name ?? 'NODE');
  if (cause === 'protected') return { cause, label, advice: '' };
  if (context.is_member && !own_causes.includes(cause)) return withheld;
  const lead = context.is_member && cause !== 'stopped' ? 'An administrator can run' : 'Run';
  return { cause, label, advice: protectionAdvice(cause, instance.name, node?.name ?? 'NODE', lead) };
}

/** These fields may have to wait for a prediction, so only a query that names them gets them. */
const traits = { live: true, part: true } as const;

export const protection_fields: readonly Field<InstanceRow>[] = [
  field(
    'protected',
    'Protected',
    'bool',
    'Whether it would be restarted on another node if its node failed now',
    ({ context, instance }) => {
      const cause = context.protectionOf(instance);
      return cause === 'unknown' ? undefined : cause === 'protected';
    },
    traits,
  ),
  field(
    'protection',
    'Protection',
    'text',
    'Whether it is protected, in a few words, such as "yes", "stopped" or "no: local disks"',
    (row) => protectionOf(row).label,
    traits,
  ),
  field(
    'protection_cause',
    'ProtectionCause',
    'text',
    'The same as a keyword for programs, such as protected, stopped, local-disks, not-managed or capacity',
    (row) => protectionOf(row).cause,
    traits,
  ),
  field(
    'protection_advice',
    'ProtectionAdvice',
    'text',
    'Why it is not protected, and the command to run; empty if it is protected',
    (row) => protectionOf(row).advice,
    traits,
  ),
];
