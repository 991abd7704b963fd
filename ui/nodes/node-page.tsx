import { query } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { hasRights, may } from '../api/session.ts';
import { Tags } from '../components/badge.tsx';
import { type HistoryGraph, HistoryGraphs } from '../components/history.tsx';
import { Links } from '../components/links.tsx';
import { Card, Facts, Grid, Page } from '../components/page.tsx';
import { SpaceMeter } from '../components/space-meter.tsx';
import { Empty, Loaded, Notice } from '../components/states.tsx';
import { Tabs } from '../components/tabs.tsx';
import { bytes, dateTime, percent, rate, sentence } from '../format.ts';
import { SubjectProblems } from '../overview/subject-problems.tsx';
import { href, type PageProps } from '../shell/router.ts';
import { NodeActions } from './node-actions.tsx';
import { NodeInstances } from './node-instances.tsx';
import { NodeLog } from './node-log.tsx';
import { NodeBadge, type NodeRow, node_fields, node_refresh, nodeRole } from './node-rows.tsx';
import { NodeWhatIf } from './what-if.tsx';

interface Node extends NodeRow {
  readonly health: string;
  readonly health_reason: string;
  readonly health_since: number;
  readonly pip: string;
  readonly watchdog: string | null;
  readonly accelerator: string | null;
  readonly ctotal: number | null;
  readonly pinst_list: readonly string[];
  readonly sinst_list: readonly string[];
}

const fields = [
  ...node_fields,
  ...(['health', 'health_reason', 'health_since', 'pip', 'watchdog', 'accelerator'] as const),
  ...(['ctotal', 'pinst_list', 'sinst_list'] as const),
];

const graphs: readonly HistoryGraph[] = [
  { title: 'CPU', format: percent, max: 1, lines: { cpu_ratio: 'Busy', iowait_ratio: 'I/O wait' } },
  { title: 'Memory', format: bytes, lines: { memory_used_bytes: 'Used', memory_total_bytes: 'Total' } },
  {
    title: 'Disks',
    format: rate,
    lines: { disk_read_bytes_per_s: 'Read', disk_write_bytes_per_s: 'Written' },
  },
  {
    title: 'Network',
    format: rate,
    lines: { net_receive_bytes_per_s: 'Received', net_transmit_bytes_per_s: 'Sent' },
  },
];

function Summary({ node }: { readonly node: Node }) {
  return (
    <>
      <SubjectProblems type="node" name={node.name} />
      <Grid>
        <Card title="Details">
          <Facts
            items={[
              ['Role', nodeRole(node)],
              ['Version', node.version],
              ['Group', node.group],
              ['Address', node.pip],
              ['Fencing', node.watchdog === 'watchdog' ? 'Lease and hardware watchdog' : 'Lease only'],
              ['Tags', node.tags.length > 0 && <Tags tags={node.tags} />],
              ['Replicas of', node.sinst_cnt > 0 && <Links to="instances" names={node.sinst_list} />],
            ]}
          />
        </Card>
        <Card title="Capacity">
          <Facts
            items={[
              ['Memory', <SpaceMeter label="Memory" total_mib={node.mtotal} free_mib={node.mfree} />],
              ['Storage', <SpaceMeter label="Storage" total_mib={node.dtotal} free_mib={node.dfree} />],
              [
                'CPUs',
                node.ctotal &&
                  `${node.ctotal}${node.accelerator === 'tcg' ? ' (guests are emulated, without KVM)' : ''}`,
              ],
            ]}
          />
        </Card>
      </Grid>
      <NodeInstances name={node.name} />
      <HistoryGraphs kind="nodes" name={node.name} graphs={graphs} />
    </>
  );
}

function Trouble({ node: { health, health_reason, health_since } }: { readonly node: Node }) {
  if (health === 'member') return null;
  const down = health === 'lost' || health === 'fenced';
  return (
    <Notice tone={down ? 'bad' : 'warn'}>
      {down ? `Since ${dateTime(health_since)}: ${health_reason}. ` : sentence(health_reason)}
      {down && <a href={href('failovers')}>Show the failover</a>}
    </Notice>
  );
}

function TabContent({ tab, node }: { readonly tab: string; readonly node: Node }) {
  if (tab === 'what-if') return <NodeWhatIf name={node.name} />;
  return tab === 'log' ? <NodeLog name={node.name} /> : <Summary node={node} />;
}

export function NodePage({ params: { name = '', tab = '' } }: PageProps) {
  const resource = useResource(
    `node ${name}`,
    () => query<Node>('node', fields, ['=', 'name', name]),
    node_refresh,
  );
  const node = resource.data?.[0];
  const tabs = [
    { id: '', label: 'Summary', href: href('nodes', name) },
    hasRights(['node:read:*', 'instance:read:*']) && {
      id: 'what-if',
      label: 'What if it fails?',
      href: href('nodes', name, 'what-if'),
    },
    may('cluster', 'modify') && { id: 'log', label: 'Log', href: href('nodes', name, 'log') },
  ].filter((each) => each !== false);
  return (
    <Page
      title={name}
      parent={{ label: 'Nodes', href: href('nodes') }}
      badge={node && <NodeBadge node={node} />}
      actions={node && <NodeActions node={node} />}
    >
      <Loaded resource={resource}>
        {() =>
          node ? (
            <>
              <Trouble node={node} />
              <Tabs label="Node" current={tab} tabs={tabs} />
              <TabContent tab={tab} node={node} />
            </>
          ) : (
            <Empty title="There is no such node">
              It may have been removed, or you may lack the right to see it.
            </Empty>
          )
        }
      </Loaded>
    </Page>
  );
}
