import { confirmAction } from '../actions/action-dialog.tsx';
import { query } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { may } from '../api/session.ts';
import { Button } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { Links } from '../components/links.tsx';
import { Menu } from '../components/menu.tsx';
import { Meter } from '../components/meter.tsx';
import { Card, type Fact, Facts, Grid, Page } from '../components/page.tsx';
import { Empty, Loaded } from '../components/states.tsx';
import { disconnectNetwork, removeNetwork } from './actions.ts';
import { AddNetworkDialog, ConnectDialog, EditNetworkDialog } from './dialogs.tsx';
import { Forward, ForwardDialog } from './forwards.tsx';
import { type Services, service_fields } from './services.ts';

interface Network extends Services {
  readonly name: string;
  readonly network: string | null;
  readonly gateway: string | null;
  readonly network6: string | null;
  readonly gateway6: string | null;
  readonly free_count: number | null;
  readonly reserved_count: number | null;
  readonly group_list: readonly (readonly [group: string, mode: string, link: string, vlan: string])[];
  readonly inst_list: readonly string[];
  readonly overlay: boolean;
  readonly forwards: readonly string[];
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
  'overlay',
  'forwards',
  ...service_fields,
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

function serviceFacts(network: Network): readonly Fact[] {
  const { name, overlay, dhcp, forwards } = network;
  const state = (is_on: boolean): string => (is_on ? 'On' : 'Off');
  return [
    ['DHCP and DNS', state(dhcp)],
    ['DNS domain', dhcp && (network.dns_domain ?? 'internal')],
    ['DNS servers', dhcp && (network.dns_servers.join(', ') || 'Those of each host')],
    ['NAT', overlay && state(network.nat)],
    ['MTU', network.mtu],
    ['Source check', state(network.source_check)],
    ['Security groups', network.firewall.join(', ') || 'None'],
    [
      'Port forwards',
      forwards.length > 0 && (
        <div class="stack">
          {forwards.map((each) => (
            <Forward key={each} network={name} forward={each} />
          ))}
        </div>
      ),
    ],
  ];
}

function NetworkMenu({ network, groups }: { readonly network: Network; readonly groups: readonly string[] }) {
  const { name, group_list, inst_list, overlay } = network;
  // The cluster itself connects and disconnects a private network.
  const connected = overlay ? [] : group_list.map(([group]) => group);
  const others = overlay ? [] : groups.filter((group) => !connected.includes(group));
  const is_admin = may('cluster', 'modify');
  const can_nat = overlay && network.network !== null;
  const items = [
    is_admin && {
      label: 'Edit…',
      onClick: () => openDialog(<EditNetworkDialog name={name} before={network} can_nat={can_nat} />),
    },
    is_admin &&
      can_nat && { label: 'Forward a port…', onClick: () => openDialog(<ForwardDialog name={name} />) },
    is_admin &&
      others.length > 0 && {
        label: 'Connect…',
        onClick: () => openDialog(<ConnectDialog name={name} groups={others} />),
      },
    ...connected.map(
      (group) =>
        is_admin && {
          label: `Disconnect from ${group}…`,
          onClick: () => confirmAction(disconnectNetwork(name, group)),
        },
    ),
    // With instances, the job would disconnect some groups and then fail.
    may('network', 'remove', name) &&
      (is_admin || connected.length === 0) &&
      inst_list.length === 0 && {
        label: 'Remove…',
        danger: true,
        onClick: () => confirmAction(removeNetwork(name, connected)),
      },
  ];
  return <Menu label="Actions" items={items} />;
}

function NetworkCard({ network, groups }: { readonly network: Network; readonly groups: readonly string[] }) {
  const { name, group_list, inst_list, overlay } = network;
  const connections = overlay
    ? ['All node groups, as a private network']
    : group_list.map(([group, mode, link, vlan]) => (
        <div key={group}>
          {group}{' '}
          <span class="muted">({[mode, link, vlan && `VLAN ${vlan}`].filter(Boolean).join(', ')})</span>
        </div>
      ));
  return (
    <Card title={name} actions={<NetworkMenu network={network} groups={groups} />}>
      <Facts
        items={[
          ['IPv4', subnet(network.network, network.gateway)],
          ['IPv4 addresses', network.free_count !== null && <AddressUse network={network} />],
          ['IPv6', subnet(network.network6, network.gateway6)],
          [
            'Connected to',
            connections.length > 0 ? connections : 'No node group, so instances cannot use it yet',
          ],
          ...serviceFacts(network),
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
    <>
      {may('cluster', 'modify') && (
        <Button icon="plus" onClick={() => openDialog(<AddNetworkDialog groups={group_names} overlay />)}>
          Add a private network
        </Button>
      )}
      <Button
        kind="primary"
        icon="plus"
        disabled={!groups.data && !groups.error}
        onClick={() => openDialog(<AddNetworkDialog groups={group_names} overlay={false} />)}
      >
        Add a network
      </Button>
    </>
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
