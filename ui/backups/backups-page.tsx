import { useSignal } from '@preact/signals';
import { may, mayCall, read_all } from '../api/session.ts';
import { Card, Page } from '../components/page.tsx';
import { matchesSearch, SearchBox } from '../components/search-box.tsx';
import { Loaded } from '../components/states.tsx';
import { Tabs } from '../components/tabs.tsx';
import { href, type PageProps } from '../shell/router.ts';
import { BackupList } from './backup-list.tsx';
import { ConfigBackups } from './config-backups.tsx';
import { type Backup, maySeeSchedules, useBackups } from './data.ts';
import { Schedules } from './schedules.tsx';
import { Targets } from './targets.tsx';

function AllBackups() {
  const resource = useBackups();
  const search = useSignal('');
  const matches = ({ instance, renamed_to, target, removed }: Backup): boolean =>
    matchesSearch(search.value, [instance, renamed_to, target, removed ? 'removed' : '']);
  return (
    <Card title="All backups" flush actions={<SearchBox label="Search backups" value={search} />}>
      <Loaded resource={resource}>
        {({ backups, targets }) => (
          <BackupList backups={backups.filter(matches)} targets={targets} with_instance />
        )}
      </Loaded>
    </Card>
  );
}

export function BackupsPage({ params }: PageProps) {
  const tabs = [
    { id: 'all', label: 'All backups', Content: AllBackups, shown: true },
    { id: 'schedules', label: 'Schedules', Content: Schedules, shown: maySeeSchedules() },
    { id: 'targets', label: 'Targets', Content: Targets, shown: may('cluster', 'read') },
    {
      id: 'configuration',
      label: 'Configuration',
      Content: ConfigBackups,
      shown: mayCall('cluster:modify', ...read_all),
    },
  ].filter(({ shown }) => shown);
  const { id, Content } = tabs.find((tab) => tab.id === params['tab']) ?? tabs[0]!;
  return (
    <Page title="Backups">
      <Tabs
        label="Backups"
        current={id}
        tabs={tabs.map((tab) => ({ ...tab, href: href('backups', tab.id) }))}
      />
      <Content />
    </Page>
  );
}
