import { hasRights, managesAny, read_all } from '../api/session.ts';
import { Button } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { Page } from '../components/page.tsx';
import { Tabs } from '../components/tabs.tsx';
import { href, type PageProps } from '../shell/router.ts';
import { ConnectionCheck } from './connection-check.tsx';
import { Enforcement } from './enforcement.tsx';
import { GroupDialog } from './group-dialog.tsx';
import { GroupList } from './group-list.tsx';
import { Traffic } from './traffic.tsx';

const member_tabs = [
  { id: 'groups', label: 'Groups', Content: GroupList },
  { id: 'traffic', label: 'Dropped packets', Content: Traffic },
];
const all_tabs = [
  ...member_tabs,
  { id: 'check', label: 'Check a connection', Content: ConnectionCheck },
  { id: 'status', label: 'Status', Content: Enforcement },
];

export function FirewallPage({ params }: PageProps) {
  const tabs = hasRights(read_all) ? all_tabs : member_tabs;
  const { id, Content } = tabs.find((tab) => tab.id === params['tab']) ?? tabs[0]!;
  const add = managesAny() && (
    <Button kind="primary" icon="plus" onClick={() => openDialog(<GroupDialog />)}>
      Add a security group
    </Button>
  );
  return (
    <Page title="Security groups" actions={add}>
      <Tabs
        label="Security groups"
        current={id}
        tabs={tabs.map((tab) => ({ ...tab, href: href('security-groups', tab.id) }))}
      />
      <Content />
    </Page>
  );
}
