/** Converts the disks of an instance to another disk template. */
import { useSignal } from '@preact/signals';
import { hasDisks, isReplicated } from '../../src/config/disk-templates.ts';
import { ActionDialog } from '../actions/action-dialog.tsx';
import { query } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { may } from '../api/session.ts';
import { SelectField } from '../components/fields.tsx';
import { nodeOption, templateOption, useChoices, useUsableNodes } from './choices.ts';
import { convertAction } from './hardware-actions.ts';
import { type Instance, isStopped } from './instance.ts';

export function ConvertDialog({ instance }: { readonly instance: Instance }) {
  const { name, disk_template, pnode, 'pnode.group': group } = instance;
  const [template, secondary] = [useSignal(''), useSignal('')];
  const templates = useChoices(instance.project).data?.disk_templates.filter(
    (each) =>
      each.name !== disk_template && hasDisks(each.name) && (group === null || each.groups.includes(group)),
  );
  const nodes = useUsableNodes().filter((node) => node.name !== pnode && node.group === group);
  const snapshots = useResource(`snapshot names ${name}`, () =>
    query<{ name: string }>('snapshot', ['name'], ['=', 'instance', name]),
  ).data;
  const replicates = isReplicated(template.value);
  function obstacle(): string | false {
    if (templates?.length === 0) return 'No other storage is available for this instance.';
    if (snapshots?.length) return `Remove the snapshots of ${name} first, because they cannot be converted.`;
    return (
      (replicates || isReplicated(disk_template)) &&
      !isStopped(instance) &&
      `Shut ${name} down first. A conversion to or from replicated storage needs a stopped guest.`
    );
  }
  return (
    <ActionDialog
      action={{
        ...convertAction(name, template.value, replicates ? secondary.value : ''),
        obstacle: obstacle(),
      }}
      incomplete={template.value === ''}
    >
      <SelectField
        label="New storage"
        value={template}
        options={[['', 'Choose a storage'], ...(templates ?? []).map(templateOption)]}
        hint={`It now uses ${disk_template}.`}
      />
      {replicates && may('cluster', 'modify') && (
        <SelectField
          label="Secondary node"
          value={secondary}
          options={[['', 'Chosen automatically'], ...nodes.map(nodeOption)]}
        />
      )}
    </ActionDialog>
  );
}
