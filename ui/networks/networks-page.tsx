import { useSignal } from '@preact/signals';
import { may } from '../api/session.ts';
import { Button } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { Card, Page } from '../components/page.tsx';
import { matchesSearch, SearchBox } from '../components/search-box.tsx';
import { Empty, Loaded } from '../components/states.tsx';
import { type Column, Table } from '../components/table.tsx';
import { href } from '../shell/router.ts';
import { AddressUse } from './address-use.tsx';
import { type Network, useGroupNames, useNetworks } from './data.ts';
import { AddNetworkDialog } from './dialogs.tsx';

const subnetsOf = ({ network, network6 }: Network): string => [network, network6].filter(Boolean).join(', ');

const connectionsOf = ({ overlay, group_list }: Network): string =>
  overlay
    ? 'All node groups (private)'
    : group_list
        .map(
          ([group, mode, link, vlan]) =>
            `${group} (${[mode, link, vlan && `VLAN ${vlan}`].filter(Boolean).join(', ')})`,
        )
        .join(', ') || 'No node group';

const columns: readonly Column<Network>[] = [
  {
    title: 'Name',
    cell: ({ name }) => <a href={href('networks', name)}>{name}</a>,
    sort: ({ name }) => name,
  },
  { title: 'Subnets', cell: subnetsOf, sort: subnetsOf },
  { title: 'Connected to', wide: true, cell: connectionsOf, sort: connectionsOf },
  {
    title: 'IPv4 addresses',
    wide: true,
    cell: (network) => network.free_count !== null && <AddressUse network={network} />,
    sort: ({ free_count }) => free_count,
  },
  {
    title: 'Instances',
    numeric: true,
    cell: ({ inst_list }) => inst_list.length,
    sort: ({ inst_list }) => inst_list.length,
  },
];

function NetworkList({ networks }: { readonly networks: readonly Network[] }) {
  const search = useSignal('');
  const rows = networks.filter((each) =>
    matchesSearch(search.value, [each.name, subnetsOf(each), connectionsOf(each), ...each.inst_list]),
  );
  return (
    <Card flush actions={<SearchBox label="Search networks" value={search} />}>
      <Table
        label="Networks"
        rows={rows}
        columns={columns}
        rowKey={({ name }) => name}
        initial_sort="Name"
        empty={<Empty title="No network matches" />}
      />
    </Card>
  );
}

export function NetworksPage() {
  const networks = useNetworks();
  const groups = useGroupNames();
  const group_names = groups.data ?? [];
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
            <NetworkList networks={rows} />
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
