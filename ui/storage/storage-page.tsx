import type {
  BackupTargetRow,
  StoragePoolRow,
  StorageReport,
} from '../../src/node/services/api/plan-types.ts';
import { confirmAction } from '../actions/action-dialog.tsx';
import { get } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { may } from '../api/session.ts';
import { Badge } from '../components/badge.tsx';
import { Button } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { NodeLink } from '../components/links.tsx';
import { Meter } from '../components/meter.tsx';
import { Card, Page } from '../components/page.tsx';
import { RunbookLink } from '../components/runbook-link.tsx';
import { Empty, Loaded, Notice } from '../components/states.tsx';
import { type Column, Table } from '../components/table.tsx';
import { ago, mib } from '../format.ts';
import { href } from '../shell/router.ts';
import { removePool } from './actions.ts';
import { AddPoolDialog } from './add-pool-dialog.tsx';
import { Replicas } from './replicas.tsx';

const pool_types: Readonly<Record<string, string>> = {
  file: 'Directory',
  sharedfile: 'Shared directory',
  'lvm-vg': 'Volume group',
  'lvm-thin': 'Thin pool',
  gluster: 'Gluster volume',
  rados: 'Ceph pool',
};

const usedRatio = ({ total_mib, free_mib }: StoragePoolRow) =>
  total_mib && free_mib !== null ? 1 - free_mib / total_mib : null;

function PoolUse({ pool }: { readonly pool: StoragePoolRow }) {
  if (pool.problem !== null) return <Badge tone="bad">Failing</Badge>;
  const ratio = usedRatio(pool);
  return ratio === null ? <span class="muted">Not reported</span> : <Meter label="Used" value={ratio} />;
}

const pool_columns: readonly Column<StoragePoolRow>[] = [
  { title: 'Name', cell: ({ name }) => <strong>{name}</strong>, sort: ({ name }) => name },
  {
    title: 'Node',
    cell: ({ node }) => (node === null ? 'Shared' : <NodeLink name={node} />),
    sort: ({ node }) => node,
  },
  { title: 'Type', cell: ({ type }) => pool_types[type] ?? type, sort: ({ type }) => type, wide: true },
  {
    title: 'Location',
    cell: ({ location }) => <code class="breakable">{location}</code>,
    wide: true,
    width: '24%',
  },
  {
    title: 'Used',
    cell: (pool) => <PoolUse pool={pool} />,
    sort: (pool) => usedRatio(pool) ?? -1,
    width: '20%',
  },
  {
    title: 'Free',
    cell: ({ free_mib }) => mib(free_mib),
    sort: ({ free_mib }) => free_mib ?? -1,
    numeric: true,
    wide: true,
  },
  {
    title: 'Size',
    cell: ({ total_mib }) => mib(total_mib),
    sort: ({ total_mib }) => total_mib ?? -1,
    numeric: true,
    wide: true,
  },
  {
    title: '',
    numeric: true,
    cell: ({ name, origin }) =>
      name &&
      origin === 'named' &&
      may('cluster', 'modify') && (
        <Button small label={`Remove pool ${name}`} onClick={() => confirmAction(removePool(name))}>
          Remove
        </Button>
      ),
  },
];

function TargetStatus({ target: { instances, failing } }: { readonly target: BackupTargetRow }) {
  if (failing > 0) return <Badge tone="bad">{failing} failed</Badge>;
  return instances > 0 ? <Badge tone="ok">Succeeded</Badge> : <Badge>Not used yet</Badge>;
}

const target_kinds: Readonly<Record<string, string>> = {
  local: 'Directory',
  shared: 'Shared directory',
  s3: 'S3',
};

const target_columns: readonly Column<BackupTargetRow>[] = [
  { title: 'Name', cell: ({ name }) => <strong>{name}</strong> },
  {
    title: 'Type',
    cell: ({ kind, node }) => `${target_kinds[kind] ?? kind}${node === null ? '' : ` on ${node}`}`,
  },
  { title: 'Location', cell: ({ location }) => <code class="breakable">{location}</code>, wide: true },
  { title: 'Latest backups', cell: (target) => <TargetStatus target={target} /> },
  { title: 'Last success', cell: ({ last_success }) => ago(last_success), wide: true },
  { title: 'Instances', cell: ({ instances }) => instances, numeric: true, wide: true },
];

const poolKey = ({ node, type, location }: StoragePoolRow): string => `${node} ${type} ${location}`;

export function StoragePage() {
  const storage = useResource('storage', () => get<StorageReport>('/skein/v1/storage'), {
    on: ['node', 'job'],
    every_ms: 10_000,
  });
  const add_pool = may('cluster', 'modify') && (
    <Button small onClick={() => openDialog(<AddPoolDialog />)}>
      Add pool
    </Button>
  );
  const no_targets = (
    <Empty title="There are no backup targets">
      Add one under <a href={href('backups', 'targets')}>Backups</a>.
    </Empty>
  );
  return (
    <Page title="Storage">
      <Loaded resource={storage}>
        {({ pools, backup_targets }) => (
          <>
            {pools
              .filter(({ problem }) => problem !== null)
              .slice(0, 5)
              .map((pool) => (
                <Notice key={poolKey(pool)} tone="bad">
                  {pool.location}
                  {pool.node && ` on ${pool.node}`} is failing: {pool.problem}
                  <RunbookLink kind="storage-failing" text={pool.problem ?? ''} />
                </Notice>
              ))}
            <Replicas />
            <Card title="Pools" flush actions={add_pool}>
              <Table
                label="Pools"
                rows={pools}
                columns={pool_columns}
                rowKey={poolKey}
                empty={<Empty title="No enabled disk template uses a pool" />}
              />
            </Card>
            <Card title="Backup targets" flush>
              <Table
                label="Backup targets"
                rows={backup_targets}
                columns={target_columns}
                rowKey={({ name }) => name}
                empty={no_targets}
              />
            </Card>
          </>
        )}
      </Loaded>
    </Page>
  );
}
