/** Shows the firewall rules that each host enforces, which can differ from the configuration. */
import type { FirewallStatus } from '../../src/node/services/api/firewall-types.ts';
import { get } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { Badge } from '../components/badge.tsx';
import { InstanceLink, NodeLink } from '../components/links.tsx';
import { Card } from '../components/page.tsx';
import { Empty, Loaded, Notice } from '../components/states.tsx';
import { type Column, Table } from '../components/table.tsx';

type Host = FirewallStatus[number];
type Row = NonNullable<Host['nics']>[number] & { readonly node: string };

const url = '/skein/v1/firewall/status';

const columns: readonly Column<Row>[] = [
  { title: 'Node', cell: ({ node }) => <NodeLink name={node} />, sort: ({ node }) => node },
  {
    title: 'Instance',
    cell: ({ instance }) => <InstanceLink name={instance} />,
    sort: ({ instance }) => instance,
  },
  { title: 'NIC', cell: ({ nic }) => nic },
  { title: 'Security groups', wide: true, cell: ({ groups }) => groups.join(', ') || 'None' },
  { title: 'Rules', wide: true, cell: ({ rules }) => rules },
  { title: 'Source check', wide: true, cell: ({ source_check }) => (source_check ? 'On' : 'Off') },
  {
    title: 'Status',
    cell: ({ problem }) =>
      problem ? <Badge tone="bad">Not enforced</Badge> : <Badge tone="ok">Enforced</Badge>,
    sort: ({ problem }) => problem,
  },
];

function Problems({ host: { node, problems, nics } }: { readonly host: Host }) {
  const of_nics = (nics ?? []).flatMap(({ instance, nic, problem }) =>
    problem && !problems.some((each) => each.includes(problem))
      ? `NIC ${nic} of ${instance}: ${problem}`
      : [],
  );
  const all = [...problems, ...of_nics];
  if (nics !== null && all.length === 0) return null;
  return (
    <Notice tone={nics ? 'bad' : 'warn'}>
      <strong>{nics ? `${node} has problems:` : `It is unknown what ${node} enforces.`}</strong>
      {all.map((problem) => (
        <div key={problem} class="breakable">
          {problem}
        </div>
      ))}
    </Notice>
  );
}

export function Enforcement() {
  const status = useResource(url, () => get<FirewallStatus>(url), { on: ['node'], every_ms: 5_000 });
  return (
    <Loaded resource={status}>
      {(hosts) => (
        <>
          {hosts.map((host) => (
            <Problems key={host.node} host={host} />
          ))}
          <Card flush>
            <Table
              label="Filtered network interfaces"
              rows={hosts.flatMap(({ node, nics }) => (nics ?? []).map((nic) => ({ ...nic, node })))}
              rowKey={({ node, instance, nic }) => `${node} ${instance} ${nic}`}
              columns={columns}
              initial_sort="-Status"
              empty={
                <Empty title="No node reports a filtered interface">Only running guests appear here.</Empty>
              }
            />
          </Card>
        </>
      )}
    </Loaded>
  );
}
