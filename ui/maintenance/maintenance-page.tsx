import { Page } from '../components/page.tsx';
import { Loaded, Notice } from '../components/states.tsx';
import { Tabs } from '../components/tabs.tsx';
import { useJobRows } from '../jobs/job-table.tsx';
import { plan_opcodes } from '../jobs/job-text.ts';
import { useNodes } from '../nodes/node-rows.tsx';
import { href, type PageProps } from '../shell/router.ts';
import { BalancePlanner, DrainPlanner, RebootPlanner } from './planners.tsx';

const tabs = [
  { id: 'drain', label: 'Drain', Planner: DrainPlanner },
  { id: 'balance', label: 'Rebalance', Planner: BalancePlanner },
  { id: 'reboot', label: 'Rolling reboot', Planner: RebootPlanner },
].map((tab) => ({ ...tab, href: href('maintenance', tab.id) }));

export function MaintenancePage({ params }: PageProps) {
  const { id, Planner } = tabs.find((tab) => tab.id === params['tab']) ?? tabs[0]!;
  const active = useJobRows().data?.filter(
    ({ end_ts, summary }) => end_ts === null && `OP_${summary[0]?.split('(')[0]}` in plan_opcodes,
  );
  return (
    <Page title="Maintenance">
      {active?.map((job) => (
        <Notice key={job.id}>
          In progress: <a href={href('maintenance', 'jobs', job.id)}>{job.title}</a>
        </Notice>
      ))}
      <Tabs label="Kind of maintenance" current={id} tabs={tabs} />
      <Loaded resource={useNodes()}>{(nodes) => <Planner nodes={nodes} />}</Loaded>
    </Page>
  );
}
