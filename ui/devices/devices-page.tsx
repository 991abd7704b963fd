import { useSignal } from '@preact/signals';
import { confirmAction } from '../actions/action-dialog.tsx';
import { capitalized } from '../actions/refusal-text.ts';
import { get } from '../api/client.ts';
import { jobSucceeded } from '../api/events.ts';
import { useResource } from '../api/resource.ts';
import { may } from '../api/session.ts';
import { Button } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { InstanceLink, Links } from '../components/links.tsx';
import { Card, Page } from '../components/page.tsx';
import { matchesSearch, SearchBox } from '../components/search-box.tsx';
import { Empty, Loaded, ManualLink, Notice } from '../components/states.tsx';
import { type Column, Table } from '../components/table.tsx';
import { unknown_value } from '../format.ts';
import { removeDevicePool, retryDevice } from './actions.ts';
import { type DevicePool, deviceName, type HostDevice, modelOf, useDevicePools } from './data.ts';
import { DevicePoolDialog } from './pool-dialog.tsx';

interface Listing {
  readonly devices: readonly HostDevice[];
  readonly unanswered: readonly { readonly node: string; readonly error: string }[];
}

const pool_columns: readonly Column<DevicePool>[] = [
  { title: 'Name', cell: ({ name }) => <strong>{name}</strong> },
  { title: 'Assignment', wide: true, cell: ({ tied }) => (tied ? 'Tied' : 'Interchangeable') },
  { title: 'Working', cell: (pool) => `${pool.working_cnt ?? unknown_value} of ${pool.devices.length}` },
  { title: 'Free', cell: ({ free_cnt }) => free_cnt ?? unknown_value },
  { title: 'Instances', wide: true, cell: ({ inst_list }) => <Links to="instances" names={inst_list} /> },
];

function retryButton(device: HostDevice) {
  const [{ pool, problem }, name] = [device, deviceName(device)];
  if (!pool || !problem || !may('cluster', 'modify')) return null;
  return (
    <Button small label={`Check again: ${name}`} onClick={() => confirmAction(retryDevice(pool, name))}>
      Check again
    </Button>
  );
}

const device_columns: readonly Column<HostDevice>[] = [
  { title: 'Device', cell: (device) => <span class="mono">{deviceName(device)}</span>, sort: deviceName },
  { title: 'Model', cell: modelOf, sort: modelOf },
  { title: 'ID', from_px: 1280, cell: ({ id }) => <span class="mono">{id}</span> },
  { title: 'Pool', cell: ({ pool }) => pool, sort: ({ pool }) => pool },
  { title: 'Instance', wide: true, cell: ({ instance }) => instance && <InstanceLink name={instance} /> },
  // A long table cuts its cells short, so the whole text is also a tooltip.
  { title: 'Problem', cell: ({ problem }) => problem && <span title={problem}>{capitalized(problem)}</span> },
  { title: '', cell: retryButton },
];

export function DevicesPage() {
  const pools = useDevicePools();
  // Each load makes all hosts examine their hardware, so few events cause one.
  const listing = useResource('devices', () => get<Listing>('/skein/v1/devices'), {
    on: (event) => jobSucceeded(event, /^OP_DEVICE_POOL_/),
    every_ms: 60_000,
  });
  const devices = listing.data?.devices ?? [];
  const search = useSignal('');
  const shown = devices.filter((each) =>
    matchesSearch(search.value, [deviceName(each), modelOf(each), each.id, each.pool, each.instance]),
  );
  const is_admin = may('cluster', 'modify');
  const buttons = (pool: DevicePool) => (
    <div class="row-actions">
      <Button
        small
        label={`Edit ${pool.name}`}
        disabled={!listing.data}
        onClick={() => openDialog(<DevicePoolDialog pool={pool} devices={devices} />)}
      >
        Edit
      </Button>
      <Button small label={`Remove ${pool.name}`} onClick={() => confirmAction(removeDevicePool(pool.name))}>
        Remove
      </Button>
    </div>
  );
  const add = is_admin && (
    <Button
      kind="primary"
      icon="plus"
      disabled={!listing.data}
      onClick={() => openDialog(<DevicePoolDialog devices={devices} />)}
    >
      Add a pool
    </Button>
  );
  const no_pools = (
    <Empty title="There are no device pools">
      Instances get PCI and USB devices from pools. See{' '}
      <ManualLink page="guide/passthrough.html">the manual</ManualLink>.
    </Empty>
  );
  return (
    <Page title="Devices" actions={add}>
      <Card title="Pools" flush>
        <Loaded resource={pools}>
          {(rows) => (
            <Table
              label="Pools"
              rows={rows}
              rowKey={({ name }) => name}
              columns={[...pool_columns, { title: '', cell: (pool) => is_admin && buttons(pool) }]}
              empty={no_pools}
            />
          )}
        </Loaded>
      </Card>
      {listing.data?.unanswered.map(({ node, error }) => (
        <Notice key={node} tone="warn">
          The devices of {node} cannot be listed: {error}
        </Notice>
      ))}
      <Card title="Devices of the hosts" flush actions={<SearchBox label="Search devices" value={search} />}>
        <Loaded resource={listing}>
          {() => (
            <Table
              label="Devices of the hosts"
              rows={shown}
              rowKey={deviceName}
              columns={device_columns}
              empty={<Empty title="No PCI or USB device was found" />}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}
