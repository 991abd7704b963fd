import type { ComponentChildren } from 'preact';
import { os_iso_params, usesCloudInit } from '../../src/config/instances/os-parameters.ts';
import { confirmAction } from '../actions/action-dialog.tsx';
import { may, mayInstance, operates } from '../api/session.ts';
import { Button } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { Card, type Fact, Facts, Grid } from '../components/page.tsx';
import { Empty } from '../components/states.tsx';
import { Table } from '../components/table.tsx';
import { DevicesCard } from '../devices/devices-card.tsx';
import { mib, unknown_value } from '../format.ts';
import { usePoolNames } from '../storage/pool-field.tsx';
import { ConvertDialog } from './convert-dialog.tsx';
import { ejectAction, removeDiskAction, removeNicAction } from './hardware-actions.ts';
import {
  AddDiskDialog,
  GrowDiskDialog,
  HypervisorParameterDialog,
  InsertIsoDialog,
  MoveDiskDialog,
  ResizeDialog,
} from './hardware-dialogs.tsx';
import type { Instance } from './instance.ts';
import { CloudInitCard } from './settings/cloud-init-card.tsx';
import { bootOrderText, firmwares, guest_types, machineOf } from './settings/machine.ts';
import { MachineDialog } from './settings/machine-fields.tsx';
import { NicDialog } from './settings/nic-dialog.tsx';

interface Props {
  readonly instance: Instance;
  readonly editable: boolean;
}

const opener = (text: string, dialog: ComponentChildren, label?: string) => (
  <Button small {...(label && { label })} onClick={() => openDialog(dialog)}>
    {text}
  </Button>
);

/** The configured value, and the running guest's value if that differs. */
const withActual = (configured: number, actual: number | null, format: (value: number) => string) =>
  actual && actual !== configured
    ? `${format(configured)} (the running guest has ${format(actual)})`
    : format(configured);

function Compute({ instance, editable }: Props) {
  const { 'be/minmem': minmem, 'be/maxmem': maxmem } = instance;
  return (
    <Card title="CPUs and memory" actions={editable && opener('Edit', <ResizeDialog instance={instance} />)}>
      <Facts
        items={[
          ['vCPUs', withActual(instance['be/vcpus'], instance.oper_vcpus, String)],
          ['Memory', withActual(maxmem, instance.oper_ram, mib)],
          ['Minimum memory', minmem < maxmem && mib(minmem)],
        ]}
      />
    </Card>
  );
}

function machineFacts({ hypervisor, hvparams, custom_hvparams }: Instance): readonly Fact[] {
  const custom = Object.entries(custom_hvparams).map(([key, value]): Fact => [key, String(value)]);
  if (hypervisor !== 'kvm') return custom;
  const { guest, firmware, boot_order, tpm } = machineOf(hvparams);
  return [
    ['Guest type', guest_types[guest]],
    ['Firmware', `${firmwares[firmware]}${tpm ? ', TPM 2.0' : ''}`],
    ['Boot order', bootOrderText(boot_order)],
    ...custom.filter(([key]) => !['hyperv', 'uefi', 'secure_boot', 'tpm', 'boot_order'].includes(key)),
  ];
}

function Machine({ instance, editable }: Props) {
  const iso = os_iso_params.flatMap((name) => instance.osparams[name] || []).join(', ');
  const actions = editable && (
    <>
      {iso ? (
        <Button small onClick={() => confirmAction(ejectAction(instance.name))}>
          Eject ISO
        </Button>
      ) : (
        opener('Insert ISO', <InsertIsoDialog instance={instance} />)
      )}
      {operates(instance.project) &&
        instance.hypervisor === 'kvm' &&
        opener('Edit', <MachineDialog instance={instance} />, 'Edit the machine')}
      {may('cluster', 'modify') && opener('Set parameter', <HypervisorParameterDialog instance={instance} />)}
    </>
  );
  return (
    <Card title="Machine" actions={actions}>
      <Facts
        items={[
          ['Hypervisor', instance.hypervisor],
          ['CD-ROM drive', iso || 'Empty'],
          ...machineFacts(instance),
        ]}
      />
    </Card>
  );
}

function MoveButton({ instance, index }: { readonly instance: Instance; readonly index: number }) {
  if (usePoolNames(instance.project).length === 0) return null;
  return opener('Move', <MoveDiskDialog instance={instance} index={index} />, `Move disk ${index}`);
}

function Disks({ instance, editable }: Props) {
  const disks = instance['disk.uuids'].map((uuid, index) => ({
    uuid,
    index,
    size_mib: instance['disk.sizes'][index]!,
  }));
  const buttons = (disk: (typeof disks)[number]) => (
    <div class="row-actions">
      {opener('Grow', <GrowDiskDialog instance={instance} index={disk.index} />)}
      <MoveButton instance={instance} index={disk.index} />
      <Button
        small
        label={`Remove disk ${disk.index}`}
        onClick={() => confirmAction(removeDiskAction(instance.name, disk))}
      >
        Remove
      </Button>
    </div>
  );
  const actions = editable && (
    <>
      {disks.length > 0 && opener('Change storage', <ConvertDialog instance={instance} />)}
      {opener('Add disk', <AddDiskDialog instance={instance} />)}
    </>
  );
  return (
    <Card title="Disks" flush actions={actions}>
      <Table
        label="Disks"
        rows={disks}
        rowKey={({ uuid }) => uuid}
        empty={<Empty title="The instance has no disks" />}
        columns={[
          { title: 'Disk', cell: ({ index }) => `${index} ${instance['disk.names'][index] ?? ''}` },
          { title: 'Size', cell: ({ size_mib }) => mib(size_mib) },
          { title: 'Storage', wide: true, cell: () => instance.disk_template },
          {
            title: 'Pool',
            wide: true,
            cell: ({ index }) => instance['disk.pools']?.[index] ?? unknown_value,
          },
          {
            title: 'Access',
            wide: true,
            cell: ({ index }) => (instance['disk.modes'][index] === 'ro' ? 'Read-only' : 'Read and write'),
          },
          { title: '', cell: (disk) => editable && buttons(disk) },
        ]}
      />
    </Card>
  );
}

function Nics({ instance, editable }: Props) {
  const nics = instance['nic.uuids'].map((uuid, index) => ({
    uuid,
    index,
    mac: instance['nic.macs'][index]!,
  }));
  const link = (index: number) => `${instance['nic.links'][index] ?? ''} (${instance['nic.modes'][index]})`;
  const buttons = (nic: (typeof nics)[number]) => (
    <div class="row-actions">
      {opener('Edit', <NicDialog instance={instance} index={nic.index} />, `Edit interface ${nic.index}`)}
      <Button
        small
        label={`Remove interface ${nic.index}`}
        onClick={() => confirmAction(removeNicAction(instance.name, nic))}
      >
        Remove
      </Button>
    </div>
  );
  return (
    <Card
      title="Network interfaces"
      flush
      actions={editable && opener('Add interface', <NicDialog instance={instance} />)}
    >
      <Table
        label="Network interfaces"
        rows={nics}
        rowKey={({ uuid }) => uuid}
        empty={<Empty title="The instance has no network interfaces" />}
        columns={[
          { title: 'NIC', cell: ({ index }) => index },
          { title: 'Network', cell: ({ index }) => instance['nic.networks.names'][index] ?? link(index) },
          {
            title: 'IP address',
            cell: ({ index }) => instance['nic.addresses'][index]?.replaceAll('+', ', ') ?? unknown_value,
          },
          {
            title: 'Security groups',
            wide: true,
            cell: ({ index }) => instance['nic.firewalls'][index]?.join(', ') || 'None',
          },
          {
            title: 'Source check',
            wide: true,
            cell: ({ index }) => (instance['nic.source_checks'][index] ? 'On' : 'Off'),
          },
          { title: 'MAC address', wide: true, cell: ({ mac }) => <span class="mono">{mac}</span> },
          { title: '', cell: (nic) => editable && buttons(nic) },
        ]}
      />
    </Card>
  );
}

export function HardwareTab({ instance }: { readonly instance: Instance }) {
  const props = { instance, editable: mayInstance('modify', instance) };
  return (
    <>
      <Grid>
        <Compute {...props} />
        <Machine {...props} />
      </Grid>
      <Disks {...props} />
      <Nics {...props} />
      <DevicesCard {...props} />
      {(instance.hypervisor === 'kvm' || usesCloudInit(instance.osparams)) && <CloudInitCard {...props} />}
    </>
  );
}
