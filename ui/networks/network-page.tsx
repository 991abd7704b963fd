import { confirmAction } from '../actions/action-dialog.tsx';
import { may } from '../api/session.ts';
import { openDialog } from '../components/dialog.tsx';
import { Links } from '../components/links.tsx';
import { Menu } from '../components/menu.tsx';
import { Card, type Fact, Facts, Grid, Page } from '../components/page.tsx';
import { Empty, Loaded } from '../components/states.tsx';
import { href, navigate, type PageProps } from '../shell/router.ts';
import { disconnectNetwork, removeNetwork } from './actions.ts';
import { AddressUse } from './address-use.tsx';
import { type Network, useGroupNames, useNetworks } from './data.ts';
import { ConnectDialog, EditNetworkDialog } from './dialogs.tsx';
import { Forward, ForwardDialog } from './forwards.tsx';

const subnet = (prefix: string | null, gateway: string | null) =>
  prefix && (gateway ? `${prefix}, gateway ${gateway}` : prefix);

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
  const { name, group_list, overlay } = network;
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
    may('network', 'remove', name) &&
      (is_admin || connected.length === 0) && {
        label: 'Remove…',
        danger: true,
        onClick: () => confirmAction(removeNetwork(name, connected), () => navigate(href('networks'))),
      },
  ];
  return <Menu label="Actions" items={items} />;
}

function Details({ network }: { readonly network: Network }) {
  const { group_list, inst_list, overlay } = network;
  const connections = overlay
    ? ['All node groups, as a private network']
    : group_list.map(([group, mode, link, vlan]) => (
        <div key={group}>
          {group}{' '}
          <span class="muted">({[mode, link, vlan && `VLAN ${vlan}`].filter(Boolean).join(', ')})</span>
        </div>
      ));
  return (
    <Grid>
      <Card title="Addresses and use">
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
      <Card title="Services">
        <Facts items={serviceFacts(network)} />
      </Card>
    </Grid>
  );
}

export function NetworkPage({ params: { name = '' } }: PageProps) {
  const networks = useNetworks();
  const groups = useGroupNames().data ?? [];
  const network = networks.data?.find((each) => each.name === name);
  return (
    <Page
      title={name}
      parent={{ label: 'Networks', href: href('networks') }}
      actions={network && <NetworkMenu network={network} groups={groups} />}
    >
      <Loaded resource={networks}>
        {() => (network ? <Details network={network} /> : <Empty title={`There is no network ${name}`} />)}
      </Loaded>
    </Page>
  );
}
