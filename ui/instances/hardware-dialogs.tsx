/** The forms that change the hardware of an instance. */
import { useSignal } from '@preact/signals';
import { ActionDialog } from '../actions/action-dialog.tsx';
import { SelectField, TextField } from '../components/fields.tsx';
import { mib } from '../format.ts';
import { useImages, useNetworkOptions } from './choices.ts';
import { gibText, parseCount, parseGib } from './form-values.ts';
import {
  addDiskAction,
  addNicAction,
  growDiskAction,
  hypervisorParameterAction,
  insertIsoAction,
  resizeAction,
} from './hardware-actions.ts';
import type { Instance } from './instance.ts';
import { CountField, SizeField } from './number-fields.tsx';

interface Props {
  readonly instance: Instance;
}

export function ResizeDialog({ instance }: Props) {
  const vcpus = useSignal(String(instance['be/vcpus']));
  const maximum = useSignal(gibText(instance['be/maxmem']));
  const minimum = useSignal(
    instance['be/minmem'] < instance['be/maxmem'] ? gibText(instance['be/minmem']) : '',
  );
  const wanted = {
    vcpus: parseCount(vcpus.value),
    maxmem: parseGib(maximum.value),
    minmem: parseGib(minimum.value || maximum.value),
  };
  const changes = Object.entries(wanted).filter(
    ([key, value]) => value !== instance[`be/${key}` as 'be/vcpus'],
  );
  return (
    <ActionDialog
      action={resizeAction(instance.name, Object.fromEntries(changes) as Record<string, number>)}
      incomplete={changes.length === 0 || Object.values(wanted).includes(null)}
    >
      <CountField label="vCPUs" value={vcpus} />
      <SizeField label="Memory (GiB)" value={maximum} />
      <SizeField
        label="Minimum memory (GiB)"
        value={minimum}
        hint="Optional. Ballooning may shrink the guest to this size."
      />
    </ActionDialog>
  );
}

export function AddDiskDialog({ instance }: Props) {
  const text = useSignal('10');
  const size = parseGib(text.value);
  return (
    <ActionDialog action={addDiskAction(instance.name, size ?? 0)} incomplete={size === null}>
      <SizeField label="Size (GiB)" value={text} />
    </ActionDialog>
  );
}

export function GrowDiskDialog({ instance, index }: Props & { readonly index: number }) {
  const current = instance['disk.sizes'][index]!;
  const text = useSignal(gibText(current));
  const size = parseGib(text.value) ?? 0;
  return (
    <ActionDialog action={growDiskAction(instance.name, index, size)} incomplete={size <= current}>
      <SizeField label="New size (GiB)" value={text} hint={`It must be more than ${mib(current)}.`} />
    </ActionDialog>
  );
}

export function AddNicDialog({ instance }: Props) {
  const network = useSignal('');
  return (
    <ActionDialog action={addNicAction(instance.name, network.value)}>
      <SelectField label="Network" value={network} options={useNetworkOptions()} />
    </ActionDialog>
  );
}

export function InsertIsoDialog({ instance }: Props) {
  const iso = useSignal('');
  const names = (useImages().data ?? []).filter(({ format }) => format === 'iso').map(({ name }) => name);
  return (
    <ActionDialog action={insertIsoAction(instance.name, iso.value)} incomplete={iso.value === ''}>
      <SelectField
        label="ISO"
        value={iso}
        options={[['', 'Choose an ISO'], ...names]}
        hint="Add ISOs on the page Images."
      />
    </ActionDialog>
  );
}

export function HypervisorParameterDialog({ instance }: Props) {
  const key = useSignal('');
  const value = useSignal('');
  return (
    <ActionDialog
      action={hypervisorParameterAction(instance.name, key.value.trim(), value.value)}
      incomplete={!/^\w+$/.test(key.value.trim())}
    >
      <TextField
        label="Parameter"
        value={key}
        placeholder="cpu_type"
        hint="skein instance list-parameters lists them all."
      />
      <TextField label="Value" value={value} hint="Enter default to return to the value of the cluster." />
    </ActionDialog>
  );
}
