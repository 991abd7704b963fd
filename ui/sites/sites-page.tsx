import { useSignal } from '@preact/signals';
import type { ReplicaStatus, SiteStatus } from '../../src/node/local/sites/status/status-types.ts';
import { get } from '../api/client.ts';
import { ownsCluster } from '../api/owner.ts';
import { useResource } from '../api/resource.ts';
import { hasRights, may, mayCall, read_all } from '../api/session.ts';
import { Button } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { Card, Grid, Page, Stat } from '../components/page.tsx';
import { Failure } from '../components/runbook-link.tsx';
import { Empty, Loaded, Notice } from '../components/states.tsx';
import { Table } from '../components/table.tsx';
import { sentence, unknown_value } from '../format.ts';
import { AddSiteDialog, JoinSiteDialog } from './pair-dialogs.tsx';
import { replicaColumns } from './replica-columns.tsx';
import { Rules } from './rules.tsx';
import { SiteButtons } from './site-buttons.tsx';
import { SiteMenu } from './site-menu.tsx';

const link_labels: Readonly<Record<SiteStatus['link'], string>> = {
  up: 'Up',
  down: 'Down',
  paused: 'Paused',
  unpaired: 'Not paired yet',
  unknown: unknown_value,
};

function roleCounts(roles: readonly ReplicaStatus['peer_role'][]): string {
  const counts = ['primary', 'standby', 'diverged'].flatMap((role) => {
    const count = roles.filter((each) => each === role).length;
    return count > 0 ? `${count} ${role}` : [];
  });
  return counts.join(', ') || unknown_value;
}

const roomText = (fits: boolean | null): string =>
  fits === null ? '' : `It ${fits ? 'has room to start' : 'cannot start'} all standbys.`;

function SiteSection({ site }: { readonly site: SiteStatus }) {
  const { name, link, link_error, replicas } = site;
  const selection = useSignal<ReadonlySet<string>>(new Set());
  const may_act = may('cluster', 'modify');
  const selected = replicas.filter((replica) => selection.value.has(replica.name));
  const title = `Instances replicated with ${name}`;
  return (
    <>
      <div class="page-head">
        <h2>Pairing with {name}</h2>
        {mayCall('cluster:modify') && <SiteMenu site={site} />}
      </div>
      <Grid narrow>
        <Stat
          label="This site"
          value={roleCounts(replicas.map(({ role }) => role))}
          hint={roomText(site.room_here)}
        />
        <Stat label="Link" value={link_labels[link]} />
        <Stat
          label={`Site ${name}`}
          value={
            link === 'up'
              ? roleCounts(replicas.map(({ peer_role, removed }) => (removed ? null : peer_role)))
              : 'Unknown'
          }
          hint={roomText(site.room_there)}
        />
      </Grid>
      {link_error && <Failure kind="site-unreachable" text={`The link is down: ${sentence(link_error)}`} />}
      {site.conflicts.map((conflict) => (
        <Notice key={conflict.uuid} tone="bad">
          {conflict.name} is in conflict: {conflict.reason}. Shut the guest down at one of the sites.
        </Notice>
      ))}
      <Card
        title={title}
        flush
        actions={
          may_act && (
            <SiteButtons
              site={site}
              replicas={selected.length > 0 ? selected : replicas.filter(({ removed }) => !removed)}
            />
          )
        }
      >
        <Table
          label={title}
          rows={replicas}
          columns={replicaColumns(site)}
          rowKey={(replica) => replica.name}
          selection={may_act ? selection : undefined}
          initial_sort="Instance"
          empty={
            <Empty title="No instance is replicated">
              {link === 'unpaired'
                ? 'Enter the token at the other cluster first.'
                : 'Add a rule at the site that runs the instances.'}
            </Empty>
          }
        />
      </Card>
      {link !== 'unpaired' && hasRights(read_all) && <Rules site={name} />}
    </>
  );
}

export function SitesPage() {
  const resource = useResource('sites', () => get<readonly SiteStatus[]>('/skein/v1/sites'), {
    every_ms: 5_000,
  });
  const none = (
    <Card>
      <Empty title="There is no other site">
        A second cluster can keep standby copies of instances. To pair two clusters, an administrator adds a
        site on one, and joins it from the other.
      </Empty>
    </Card>
  );
  const actions = ownsCluster() && (
    <>
      <Button onClick={() => openDialog(<JoinSiteDialog />)}>Join a site</Button>
      <Button kind="primary" icon="plus" onClick={() => openDialog(<AddSiteDialog />)}>
        Add a site
      </Button>
    </>
  );
  return (
    <Page title="Sites" actions={actions}>
      <Loaded resource={resource}>
        {(sites) =>
          sites.length === 0 ? none : sites.map((site) => <SiteSection key={site.name} site={site} />)
        }
      </Loaded>
    </Page>
  );
}
