import { backupLimitsOf, backupLimitsText } from '../../src/config/projects/backup-limits.ts';
import { confirmAction } from '../actions/action-dialog.tsx';
import { hasRole, manages, may, roleIn } from '../api/session.ts';
import { Badge } from '../components/badge.tsx';
import { Button, LinkButton } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { Card, Facts, Grid, Page } from '../components/page.tsx';
import { Empty, Loaded } from '../components/states.tsx';
import { Tabs } from '../components/tabs.tsx';
import { AuditTab } from '../settings/audit-tab.tsx';
import { TokensTab } from '../settings/tokens-tab.tsx';
import { href, navigate, type PageProps } from '../shell/router.ts';
import { removeProject } from './actions.ts';
import { type Project, useProjects } from './data.ts';
import { ProjectDialog } from './dialogs.tsx';
import { role_labels } from './fields.tsx';
import { Members } from './members.tsx';
import { UsageFacts } from './usage.tsx';

const summary = (project: Project) => (
  <>
    <Grid>
      <Card title="Usage and quota">
        <UsageFacts project={project} />
      </Card>
      <Card title="Details">
        <Facts
          items={[
            ['Description', project.description || null],
            ['Networks', project.networks.join(', ') || 'None'],
            ['Node groups', project.groups.join(', ') || 'All'],
            ['Backup targets', project.backup_targets.join(', ') || 'None'],
            ['Backup schedules', backupLimitsText(backupLimitsOf(project)).replace('at', 'At')],
          ]}
        />
      </Card>
    </Grid>
    <Members project={project} />
  </>
);

const tabs = [
  { id: 'summary', label: 'Summary', show: summary },
  { id: 'tokens', label: 'API tokens', show: ({ name }: Project) => <TokensTab project={name} /> },
  { id: 'audit', label: 'Audit trail', show: ({ name }: Project) => <AuditTab project={name} /> },
] as const;

function Buttons({ project }: { readonly project: Project }) {
  const { name } = project;
  const is_admin = may('cluster', 'modify');
  return (
    <>
      <LinkButton href={`${href('instances')}?q=project:${name}`}>Show instances</LinkButton>
      {is_admin && <Button onClick={() => openDialog(<ProjectDialog project={project} />)}>Edit</Button>}
      {is_admin && (
        <Button onClick={() => confirmAction(removeProject(name), () => navigate(href('projects')))}>
          Remove
        </Button>
      )}
      {(hasRole(name, 'operator') || (is_admin && may('instance', 'create'))) && (
        <LinkButton kind="primary" icon="plus" href={`${href('create')}?project=${name}`}>
          Create instance
        </LinkButton>
      )}
    </>
  );
}

export function ProjectPage({ params: { name = '', tab } }: PageProps) {
  const projects = useProjects();
  const project = projects.data?.find((each) => each.name === name);
  const shown = tabs.filter((each) => manages(name) || (each.id !== 'audit' && hasRole(name, 'operator')));
  const { id, show } = shown.find((each) => each.id === tab) ?? tabs[0];
  const role = roleIn(name);
  return (
    <Page
      title={name}
      parent={{ label: 'Projects', href: href('projects') }}
      badge={role && <Badge>Your role: {role_labels[role]}</Badge>}
      actions={project && <Buttons project={project} />}
    >
      {project && shown.length > 0 && (
        <Tabs
          label="Project"
          current={id}
          tabs={shown.map((each) => ({ ...each, href: href('projects', name, each.id) }))}
        />
      )}
      <Loaded resource={projects}>
        {() => (project ? show(project) : <Empty title={`There is no project ${name}`} />)}
      </Loaded>
    </Page>
  );
}
