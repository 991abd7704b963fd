import { useSignal } from '@preact/signals';
import type { ReplicaStatus, SiteStatus } from '../../src/node/local/sites/status/status-types.ts';
import { get } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { may } from '../api/session.ts';
import { Card, Grid, Page, Stat } from '../components/page.tsx';
import { Empty, Loaded, Notice } from '../components/states.tsx';
import { Table } from '../components/table.tsx';
import { sentence, unknown_value } from '../format.ts';
import { replicaColumns } from './replica-columns.tsx';
import { SiteButtons } from './site-buttons.tsx';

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
      {link_error && <Notice tone="bad">The link is down: {sentence(link_error)}</Notice>}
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
              Choose instances with <code>skein replication add</code> at the site that runs them.
            </Empty>
          }
        />
      </Card>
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
        A second cluster can keep standby copies of instances. To pair one, run <code>skein site add dr</code>{' '}
        on a node.
      </Empty>
    </Card>
  );
  return (
    <Page title="Sites">
      <Loaded resource={resource}>
        {(sites) =>
          sites.length === 0 ? none : sites.map((site) => <SiteSection key={site.name} site={site} />)
        }
      </Loaded>
    </Page>
  );
}
