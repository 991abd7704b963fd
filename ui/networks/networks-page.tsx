import { confirmAction } from '../actions/action-dialog.tsx';
import { query } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { may } from '../api/session.ts';
import { Button } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { Links } from '../components/links.tsx';
import { Menu } from '../components/menu.tsx';
import { Meter } from '../components/meter.tsx';
import { Card, Facts, Grid, Page } from '../components/page.tsx';
import { Empty, Loaded } from '../components/states.tsx';
import { disconnectNetwork, removeNetwork } from './actions.ts';
import { AddNetworkDialog, ConnectDialog } from './dialogs.tsx';

interface Network {
  readonly name: string;
  readonly network: string | null;
  readonly gateway: string | null;
  readonly network6: string | null;
  readonly gateway6: string | null;
  readonly free_count: number | null;
  readonly reserved_count: number | null;
  readonly group_list: readonly (readonly [group: string, mode: string, link: string, vlan: string])[];
  readonly inst_list: readonly string[];
}

const fields = [
  'name',
  'network',
  'gateway',
  'network6',
  'gateway6',
  'free_count',
  'reserved_count',
  'group_list',
  'inst_list',
] as const;

const subnet = (prefix: string | null, gateway: string | null) =>
  prefix && (gateway ? `${prefix}, gateway ${gateway}` : prefix);

function AddressUse({ network: { name, free_count, reserved_count } }: { readonly network: Network }) {
  const total = free_count! + reserved_count!;
  return (
    <div>
      <Meter label={`Addresses taken in ${name}`} value={reserved_count} max={total} />
      <span class="hint">
        {free_count!.toLocaleString('en')} free of {total.toLocaleString('en')}
      </span>
    </div>
  );
}

function NetworkCard({ network, groups }: { readonly network: Network; readonly groups: readonly string[] }) {
  const { name, group_list, inst_list } = network;
  const connected = group_list.map(([group]) => group);
  const others = groups.filter((group) => !connected.includes(group));
  const can_connect = may('cluster', 'modify');
  const items = [
    can_connect &&
      others.length > 0 && {
        label: 'Connect…',
        onClick: () => openDialog(<ConnectDialog name={name} groups={others} />),
      },
    ...connected.map(
      (group) =>
        can_connect && {
          label: `Disconnect from ${group}…`,
          onClick: () => confirmAction(disconnectNetwork(name, group)),
        },
    ),
    // With instances, the job would disconnect some groups and then fail.
    may('network', 'remove', name) &&
      (can_connect || connected.length === 0) &&
      inst_list.length === 0 && {
        label: 'Remove…',
        danger: true,
        onClick: () => confirmAction(removeNetwork(name, connected)),
      },
  ];
  const connections = group_list.map(([group, mode, link, vlan]) => (
    <div key={group}>
      {group} <span class="muted">({[mode, link, vlan && `VLAN ${vlan}`].filter(Boolean).join(', ')})</span>
    </div>
  ));
  return (
    <Card title={name} actions={<Menu label="Actions" items={items} />}>
      <Facts
        items={[
          ['IPv4', subnet(network.network, network.gateway)],
          ['IPv4 addresses', network.free_count !== null && <AddressUse network={network} />],
          ['IPv6', subnet(network.network6, network.gateway6)],
          [
            'Connected to',
            connections.length > 0 ? connections : 'No node group, so instances cannot use it yet',
          ],
          ['Instances', inst_list.length > 0 ? <Links to="instances" names={inst_list} /> : 'None'],
        ]}
      />
    </Card>
  );
}

export function NetworksPage() {
  const networks = useResource('network rows', () => query<Network>('network', fields), { on: ['job'] });
  const groups = useResource('group rows', () => query<{ name: string }>('group', ['name']), { on: ['job'] });
  const group_names = groups.data?.map(({ name }) => name) ?? [];
  const add = may('network', 'create') && (
    <Button
      kind="primary"
      icon="plus"
      disabled={!groups.data && !groups.error}
      onClick={() => openDialog(<AddNetworkDialog groups={group_names} />)}
    >
      Add a network
    </Button>
  );
  return (
    <Page title="Networks" actions={add}>
      <Loaded resource={networks}>
        {(rows) =>
          rows.length > 0 ? (
            <Grid>
              {rows.map((network) => (
                <NetworkCard key={network.name} network={network} groups={group_names} />
              ))}
            </Grid>
          ) : (
            <Card>
              <Empty title="There are no networks">
                Instances use the default bridge. Add a network if Skein should assign their IP addresses.
              </Empty>
            </Card>
          )
        }
      </Loaded>
    </Page>
  );
}
