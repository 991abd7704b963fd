/** The PCI and USB devices of an instance. */
import { useSignal } from '@preact/signals';
import { ActionChoice } from '../actions/action-choice.tsx';
import { ActionDialog, confirmAction } from '../actions/action-dialog.tsx';
import { Button } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { Card } from '../components/page.tsx';
import { Empty } from '../components/states.tsx';
import { Table } from '../components/table.tsx';
import type { Instance } from '../instances/instance.ts';
import { addDeviceAction, removeDeviceAction } from './actions.ts';
import { useDevicePoolNames, useDevicePools } from './data.ts';

/** What the guest loses by the device comes from the cluster, as the warnings of the dialog's dry run. */
function AddDeviceDialog({
  instance,
  pools,
}: {
  readonly instance: Instance;
  readonly pools: readonly string[];
}) {
  const [pool, chosen] = [useSignal(pools[0]!), useSignal('')];
  const tied = useDevicePools().data?.find(({ name, tied }) => tied && name === pool.value);
  const addresses = tied?.devices.filter((one) => one.startsWith(`${instance.pnode}:`)) ?? [];
  const actionFor = (pool: string, address = '') =>
    addDeviceAction(instance.name, { pool, ...(addresses.includes(address) && { address }) });
  return (
    <ActionDialog action={actionFor(pool.value, chosen.value)}>
      <ActionChoice label="Device pool" value={pool} options={pools} actionFor={actionFor} />
      {addresses.length > 1 && (
        <ActionChoice
          label="Device"
          value={chosen}
          options={[['', 'The first free one'], ...addresses]}
          actionFor={(address) => actionFor(pool.value, address)}
        />
      )}
    </ActionDialog>
  );
}

export function DevicesCard({
  instance,
  editable,
}: {
  readonly instance: Instance;
  readonly editable: boolean;
}) {
  const pools = useDevicePoolNames(instance.project);
  const devices = (instance.devices ?? []).map((device, index) => ({ ...device, index }));
  const add = editable && pools.length > 0 && (
    <Button small onClick={() => openDialog(<AddDeviceDialog instance={instance} pools={pools} />)}>
      Add device
    </Button>
  );
  if (devices.length === 0 && !add) return null;
  const remove = ({ index, address }: (typeof devices)[number]) => (
    <div class="row-actions">
      <Button
        small
        label={`Remove device ${index}`}
        onClick={() => confirmAction(removeDeviceAction(instance.name, index, address))}
      >
        Remove
      </Button>
    </div>
  );
  return (
    <Card title="PCI and USB devices" flush actions={add}>
      <Table
        label="PCI and USB devices"
        rows={devices}
        rowKey={({ index }) => index}
        empty={<Empty title="The instance has no PCI or USB devices" />}
        columns={[
          { title: 'Device', cell: ({ index }) => index },
          { title: 'Pool', cell: ({ pool }) => pool },
          {
            title: 'Assignment',
            cell: ({ address }) => (address ? `Tied to ${address}` : 'Any free device'),
          },
          { title: '', cell: (device) => editable && remove(device) },
        ]}
      />
    </Card>
  );
}
