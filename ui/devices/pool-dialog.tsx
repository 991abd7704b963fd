import { useSignal } from '@preact/signals';
import { ActionDialog } from '../actions/action-dialog.tsx';
import { name_taken } from '../actions/refusal.ts';
import { SelectField, TextField } from '../components/fields.tsx';
import { NamesField } from '../components/names-field.tsx';
import { addDevicePool, editDevicePool } from './actions.ts';
import { type DevicePool, deviceName, type HostDevice, modelOf } from './data.ts';

const assignments = [
  ['', 'Tied for storage and USB, otherwise interchangeable'],
  ['tied', 'Tied: an instance always gets the same device'],
  ['interchangeable', 'Interchangeable: an instance can fail over'],
] as const;

interface Props {
  /** Undefined for a new pool. */
  readonly pool?: DevicePool;
  readonly devices: readonly HostDevice[];
}

export function DevicePoolDialog({ pool, devices }: Props) {
  const before = pool?.devices ?? [];
  const [name, assignment, chosen] = [useSignal(''), useSignal(''), useSignal(before)];
  const added = chosen.value.filter((one) => !before.includes(one));
  const removed = before.filter((one) => !chosen.value.includes(one));
  const offered = devices
    .filter((device) => before.includes(deviceName(device)) || !(device.pool || device.problem))
    .map((device) => ({ name: deviceName(device), about: modelOf(device) }));
  const tied = assignment.value ? assignment.value === 'tied' : null;
  return (
    <ActionDialog
      action={
        pool ? editDevicePool(pool.name, added, removed) : addDevicePool(name.value.trim(), added, tied)
      }
      incomplete={added.length + removed.length === 0 || !(pool || name.value.trim())}
    >
      {!pool && <TextField label="Name" value={name} param={['pool_name', name_taken]} required />}
      <NamesField
        label="Devices"
        value={chosen}
        offered={{ data: offered, error: null }}
        hint="Devices that have a problem or are in another pool are not listed."
      />
      {!pool && <SelectField label="Assignment" value={assignment} options={assignments} />}
    </ActionDialog>
  );
}
