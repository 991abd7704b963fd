import { useSignal } from '@preact/signals';
import { ActionDialog } from '../actions/action-dialog.tsx';
import { name_taken, type ParamMatch } from '../actions/refusal.ts';
import { TextArea, TextField } from '../components/fields.tsx';
import { useProjectChoice } from '../projects/fields.tsx';
import { addSecurityGroup, editSecurityGroup, type GroupSettings, readRules } from './actions.ts';

/**
 * Returns patterns that match the cluster's errors about these rules. An error quotes the rule, or the
 * beginning of a long one.
 */
const ruleErrors = (rules: readonly string[]): readonly ParamMatch[] =>
  rules.map((rule) => ({
    reason: 'invalid-parameter',
    fields: { parameter: 'rule', value: rule.slice(0, 40) },
  }));

/** The dialog that edits a security group, or adds one if `group` is undefined. */
export function GroupDialog({ group }: { readonly group?: GroupSettings }) {
  const [name, description] = [useSignal(group?.name ?? ''), useSignal(group?.description ?? '')];
  const allow = useSignal(group?.allow.join('\n') ?? '');
  const drop = useSignal(group?.drop.join('\n') ?? '');
  const wanted = {
    name: name.value.trim(),
    description: description.value,
    allow: readRules(allow.value),
    drop: readRules(drop.value),
  };
  const { project, field } = useProjectChoice('admin');
  const action = group ? editSecurityGroup(group, wanted) : addSecurityGroup(wanted, project);
  return (
    <ActionDialog action={action} incomplete={!wanted.name || action.jobs.length === 0}>
      {!group && <TextField label="Name" value={name} param={['firewall_name', name_taken]} required />}
      {!group && field}
      <TextField label="Description" value={description} param="description" placeholder="Optional" />
      <p class="hint">
        Write one rule on each line, such as <code>in tcp 80,443</code>, <code>in icmp echo-request</code>,{' '}
        <code>in tcp 22 from group:admin</code> or <code>out any to 10.0.0.0/8</code>.
      </p>
      <TextArea
        label="Allow"
        value={allow}
        param={ruleErrors(wanted.allow)}
        rows={5}
        hint="Other incoming connections are dropped. Once a rule allows outgoing connections, the other outgoing ones are dropped too."
      />
      <TextArea
        label="Drop"
        value={drop}
        param={ruleErrors(wanted.drop)}
        hint="These connections are dropped even if a rule allows them."
      />
    </ActionDialog>
  );
}
