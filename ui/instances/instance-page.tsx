import { query } from '../api/client.ts';
import type { ClusterEvent } from '../api/events.ts';
import { useResource } from '../api/resource.ts';
import { mayInstance } from '../api/session.ts';
import { InstanceBadge } from '../components/badge.tsx';
import { Card, Page } from '../components/page.tsx';
import { Empty, Loaded } from '../components/states.tsx';
import { Tabs } from '../components/tabs.tsx';
import { ConsoleTab } from '../consoles/console-tab.tsx';
import { href, type PageProps } from '../shell/router.ts';
import { BackupsTab } from './backups-tab.tsx';
import { HardwareTab } from './hardware-tab.tsx';
import { type Instance, instance_fields } from './instance.ts';
import { InstanceButtons } from './instance-buttons.tsx';
import { JobsTab } from './jobs-tab.tsx';
import { SnapshotsTab } from './snapshots-tab.tsx';
import { SummaryTab } from './summary-tab.tsx';
import './instances.css';

const tabs = [
  { id: '', label: 'Summary', Content: SummaryTab },
  { id: 'console', label: 'Console', Content: ConsoleTab },
  { id: 'hardware', label: 'Hardware', Content: HardwareTab },
  { id: 'snapshots', label: 'Snapshots', Content: SnapshotsTab },
  { id: 'backups', label: 'Backups', Content: BackupsTab },
  { id: 'jobs', label: 'Jobs', Content: JobsTab },
];

export function InstancePage({ params: { name = '', tab = '' } }: PageProps) {
  const load = async () =>
    (await query<Instance>('instance', instance_fields, ['=', 'name', name]))[0] ?? null;
  const on = (event: ClusterEvent) => event.kind !== 'instance' || event.name === name;
  const resource = useResource(`instance ${name}`, load, { on, every_ms: 3_000 });
  const instance = resource.data;
  const links = tabs
    .filter(({ id }) => id !== 'console' || mayInstance('console', instance ?? { name }))
    .map(({ id, label }) => ({
      id,
      label,
      href: id ? href('instances', name, id) : href('instances', name),
    }));
  const { id: current, Content } = tabs.find(({ id }) => id === tab) ?? tabs[0]!;
  return (
    <Page
      title={name}
      parent={{ label: 'Instances', href: href('instances') }}
      badge={instance && <InstanceBadge status={instance.status} site_role={instance.site_role} />}
      actions={instance && <InstanceButtons instance={instance} />}
    >
      {instance && <Tabs label="Instance" current={current} tabs={links} />}
      <Loaded resource={resource}>
        {(found) =>
          found ? (
            <Content instance={found} />
          ) : (
            <Card>
              <Empty title={`There is no instance ${name}`}>It may have been removed or renamed.</Empty>
            </Card>
          )
        }
      </Loaded>
    </Page>
  );
}
