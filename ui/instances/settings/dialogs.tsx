/** The forms that rename, describe and reinstall an instance. */

import { useSignal } from '@preact/signals';
import { os_image_param } from '../../../src/config/instances/os-parameters.ts';
import { ActionChoice } from '../../actions/action-choice.tsx';
import { ActionDialog } from '../../actions/action-dialog.tsx';
import { CheckField, TextArea } from '../../components/fields.tsx';
import { href, navigate } from '../../shell/router.ts';
import { useChoices } from '../choices.ts';
import { type Instance, isStopped } from '../instance.ts';
import { describeAction, reinstallAction, renameAction } from './actions.ts';
import { hiddenValueProblem } from './cloud-init.ts';
import { NameField, nameProblem, readName } from './name-field.tsx';

type Props = { readonly instance: Instance };

export function RenameDialog({ instance: { name } }: Props) {
  const text = useSignal(name);
  const new_name = readName(text);
  return (
    <ActionDialog
      action={renameAction(name, new_name)}
      incomplete={['', name].includes(new_name) || nameProblem(new_name) !== null}
      onSuccess={() => navigate(href('instances', new_name), { replace: true })}
    >
      <NameField label="New name" value={text} />
    </ActionDialog>
  );
}

export function DescriptionDialog({ instance: { name, description } }: Props) {
  const text = useSignal(description);
  const problem = hiddenValueProblem(text.value);
  return (
    <ActionDialog
      action={describeAction(name, text.value.trim())}
      incomplete={text.value === description || problem !== null}
    >
      <TextArea label="Description" value={text} rows={5} param="skein_description" error={problem} />
    </ActionDialog>
  );
}

export function ReinstallDialog({ instance }: Props) {
  const { name, os, osparams } = instance;
  const [source, start] = [useSignal(''), useSignal(true)];
  const choices = useChoices(instance.project, Boolean(os)).data;
  const images = choices?.images.filter(({ format }) => format !== 'iso');
  const current = os || osparams[os_image_param];
  const others =
    (os ? choices?.os : images?.map((image) => image.name))?.filter((each) => each !== current) ?? [];
  const actionFor = (chosen: string) =>
    reinstallAction(name, {
      [os ? 'os' : 'image']: chosen,
      stop: !isStopped(instance),
      start: start.value,
    });
  return (
    <ActionDialog action={actionFor(source.value)} incomplete={!current && !source.value}>
      <ActionChoice
        label={os ? 'OS definition' : 'Cloud image'}
        value={source}
        options={[['', current ? `${current} (as before)` : 'Choose an image'], ...others]}
        actionFor={(chosen) => (current || chosen ? actionFor(chosen) : null)}
      />
      <CheckField label="Start the instance afterwards" value={start} />
    </ActionDialog>
  );
}
