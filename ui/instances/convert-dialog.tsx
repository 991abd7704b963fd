/** Converts the disks of an instance to another disk template. */
import { useSignal } from '@preact/signals';
import { isReplicated } from '../../src/config/disk-templates.ts';
import { ActionChoice } from '../actions/action-choice.tsx';
import { ActionDialog } from '../actions/action-dialog.tsx';
import { may } from '../api/session.ts';
import { templateOptions, useChoices, useNodeOptions } from './choices.ts';
import { convertAction } from './hardware-actions.ts';
import type { Instance } from './instance.ts';

export function ConvertDialog({ instance }: { readonly instance: Instance }) {
  const { name, disk_template } = instance;
  const [template, secondary] = [useSignal(''), useSignal('')];
  const templates = templateOptions(useChoices(instance.project).data);
  const nodes = useNodeOptions();
  const replicates = isReplicated(template.value);
  return (
    <ActionDialog
      action={convertAction(name, template.value, replicates ? secondary.value : '')}
      incomplete={template.value === ''}
    >
      <ActionChoice
        label="New storage"
        value={template}
        options={[['', 'Choose a storage'], ...templates]}
        actionFor={(each) => (each ? convertAction(name, each, '') : null)}
        hint={`It now uses ${disk_template}.`}
      />
      {replicates && may('cluster', 'modify') && (
        <ActionChoice
          label="Secondary node"
          value={secondary}
          options={[['', 'Chosen automatically'], ...nodes]}
          actionFor={(node) => convertAction(name, template.value, node)}
        />
      )}
    </ActionDialog>
  );
}
