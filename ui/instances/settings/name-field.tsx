/** The field for the name of a new, cloned or renamed instance. */
import type { Signal } from '@preact/signals';
import { namesAllowed } from '../../../src/config/access/api-token.ts';
import { name_taken } from '../../actions/refusal.ts';
import { isMember, may, session } from '../../api/session.ts';
import { TextField } from '../../components/fields.tsx';

export const readName = (text: Signal<string>): string => text.value.trim().toLowerCase();

function allowedNamesText(): string | null {
  const patterns = namesAllowed(session.value?.rights ?? [], 'instance', 'create');
  return patterns.includes('*') || isMember('operator')
    ? null
    : `Your rights allow only names that match ${patterns.join(' or ')}.`;
}

/** Only the rights are checked here, because the audit trail records each request that they forbid. */
export function nameProblem(name: string): string | null {
  if (name === '') return null;
  return may('instance', 'create', name) ? null : allowedNamesText();
}

export const NameField = ({ label, value }: { readonly label: string; readonly value: Signal<string> }) => (
  <TextField
    label={label}
    value={value}
    required
    hint={allowedNamesText()}
    error={nameProblem(readName(value))}
    param={['instance_name', 'new_name', name_taken]}
  />
);
