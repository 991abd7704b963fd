/** The forms that change the hardware of an instance. */

import { useSignal } from '@preact/signals';
import { default_disk_mib } from '../../src/config/images/launch-defaults.ts';
import { ActionDialog } from '../actions/action-dialog.tsx';
import { overPolicy } from '../actions/refusal.ts';
import { isBlankSize, parseSize, sizeText } from '../actions/sizes.ts';
import { SelectField, SizeField, TextField } from '../components/fields.tsx';
import { mib } from '../format.ts';
import { PoolField, usePoolNames } from '../storage/pool-field.tsx';
import { useChoices } from './choices.ts';
import { parseCount } from './form-values.ts';
import {
  addDiskAction,
  growDiskAction,
  hypervisorParameterAction,
  insertIsoAction,
  moveDiskAction,
  resizeAction,
} from './hardware-actions.ts';
import type { Instance } from './instance.ts';
import { CountField } from './number-fields.tsx';

interface Props {
  readonly instance: Instance;
}

export function ResizeDialog({ instance }: Props) {
  const vcpus = useSignal(String(instance['be/vcpus']));
  const maximum = useSignal(sizeText(instance['be/maxmem']));
  const minimum = useSignal(
    instance['be/minmem'] < instance['be/maxmem'] ? sizeText(instance['be/minmem']) : '',
  );
  const wanted = {
    vcpus: parseCount(vcpus.value),
    maxmem: parseSize(maximum.value),
    minmem: parseSize(isBlankSize(minimum.value) ? maximum.value : minimum.value),
  };
  const changes = Object.entries(wanted).filter(
    ([key, value]) => value !== instance[`be/${key}` as 'be/vcpus'],
  );
  return (
    <ActionDialog
      action={resizeAction(instance.name, Object.fromEntries(changes) as Record<string, number>)}
      incomplete={changes.length === 0 || Object.values(wanted).includes(null)}
    >
      <CountField label="vCPUs" value={vcpus} param={['vcpus', overPolicy('cpu-count')]} />
      <SizeField label="Memory" value={maximum} param={overPolicy('memory-size')} />
      <SizeField
        label="Minimum memory"
        value={minimum}
        hint="Optional. Ballooning may shrink the guest to this size."
      />
    </ActionDialog>
  );
}

export function AddDiskDialog({ instance }: Props) {
  const text = useSignal(`${default_disk_mib / 1024} GiB`);
  const size = parseSize(text.value);
  const pool = useSignal('');
  const pools = usePoolNames(instance.project);
  return (
    <ActionDialog action={addDiskAction(instance.name, size ?? 0, pool.value)} incomplete={size === null}>
      <SizeField label="Size" param={overPolicy('disk-size')} value={text} />
      <PoolField
        value={pool}
        names={pools}
        unset="Like the first disk"
        actionFor={(each) => (size ? addDiskAction(instance.name, size, each) : null)}
      />
    </ActionDialog>
  );
}

export function MoveDiskDialog({ instance, index }: Props & { readonly index: number }) {
  const pool = useSignal('');
  const pools = usePoolNames(instance.project);
  const disk = { index, uuid: instance['disk.uuids'][index]! };
  return (
    <ActionDialog action={moveDiskAction(instance.name, disk, pool.value)} incomplete={pool.value === ''}>
      <PoolField
        value={pool}
        names={pools}
        unset="Choose a pool"
        actionFor={(each) => (each ? moveDiskAction(instance.name, disk, each) : null)}
      />
    </ActionDialog>
  );
}

export function GrowDiskDialog({ instance, index }: Props & { readonly index: number }) {
  const current = instance['disk.sizes'][index]!;
  const text = useSignal(sizeText(current));
  const size = parseSize(text.value) ?? 0;
  return (
    <ActionDialog
      action={growDiskAction(instance.name, index, size)}
      incomplete={size === 0 || size === current}
    >
      <SizeField
        label="New size"
        param={overPolicy('disk-size')}
        value={text}
        hint={`It now has ${mib(current)}.`}
      />
    </ActionDialog>
  );
}

export function InsertIsoDialog({ instance }: Props) {
  const iso = useSignal('');
  const names = (useChoices(instance.project).data?.images ?? [])
    .filter(({ format }) => format === 'iso')
    .map(({ name }) => name);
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
