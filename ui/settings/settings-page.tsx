import { may } from '../api/session.ts';
import { ClusterSettings, HaSettings } from '../cluster/cluster-settings.tsx';
import { Page } from '../components/page.tsx';
import { Tabs } from '../components/tabs.tsx';
import { href, type PageProps } from '../shell/router.ts';
import { AlertsTab } from './alerts-tab.tsx';
import { AuditTab } from './audit-tab.tsx';
import { TokensTab } from './tokens-tab.tsx';
import { UsersTab } from './users-tab.tsx';

const all_tabs = [
  { id: 'cluster', label: 'Cluster', verb: 'read', Content: ClusterSettings },
  { id: 'ha', label: 'High availability', verb: 'read', Content: HaSettings },
  { id: 'users', label: 'Users', verb: 'modify', Content: UsersTab },
  { id: 'tokens', label: 'API tokens', verb: 'modify', Content: TokensTab },
  { id: 'alerts', label: 'Alert targets', verb: 'modify', Content: AlertsTab },
  { id: 'audit', label: 'Audit trail', verb: 'modify', Content: AuditTab },
] as const;

export function SettingsPage({ params: { tab } }: PageProps) {
  const tabs = all_tabs
    .filter(({ verb }) => may('cluster', verb))
    .map((each) => ({ ...each, href: href('settings', each.id) }));
  const { id, Content } = tabs.find((each) => each.id === tab) ?? tabs[0] ?? all_tabs[0];
  return (
    <Page title="Settings">
      <Tabs label="Settings" current={id} tabs={tabs} />
      <Content />
    </Page>
  );
}
