import { may, session } from '../api/session.ts';
import { ClusterSettings, HaSettings } from '../cluster/cluster-settings.tsx';
import { Page } from '../components/page.tsx';
import { Tabs } from '../components/tabs.tsx';
import { PolicyTab } from '../policy/policy-tab.tsx';
import { RealmsTab } from '../realms/realms-tab.tsx';
import { href, type PageProps } from '../shell/router.ts';
import { AlertsTab } from './alerts-tab.tsx';
import { AuditTab } from './audit-tab.tsx';
import { mayGrant } from './rights-field.tsx';
import { TokensTab } from './tokens-tab.tsx';
import { UsersTab } from './users-tab.tsx';

const all_tabs = [
  { id: 'cluster', label: 'Cluster', verb: 'read', Content: ClusterSettings },
  { id: 'ha', label: 'High availability', verb: 'read', Content: HaSettings },
  { id: 'policy', label: 'Instance policy', verb: 'read', Content: PolicyTab },
  { id: 'users', label: 'Users', verb: 'modify', Content: UsersTab },
  { id: 'realms', label: 'Single sign-on', verb: 'modify', Content: RealmsTab },
  { id: 'tokens', label: 'API tokens', verb: 'modify', Content: TokensTab },
  { id: 'alerts', label: 'Alert targets', verb: 'modify', Content: AlertsTab },
  { id: 'audit', label: 'Audit trail', verb: 'modify', Content: AuditTab },
] as const;

export function SettingsPage({ params: { tab } }: PageProps) {
  const tabs = all_tabs
    .filter(({ verb }) => may('cluster', verb))
    .filter(({ id }) => id !== 'realms' || (mayGrant(['admin']) && !session.value?.realm))
    .map((each) => ({ ...each, href: href('settings', each.id) }));
  const { id, Content } = tabs.find((each) => each.id === tab) ?? tabs[0] ?? all_tabs[0];
  return (
    <Page title="Settings">
      <Tabs label="Settings" current={id} tabs={tabs} />
      <Content />
    </Page>
  );
}
