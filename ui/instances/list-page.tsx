import { useSignal } from '@preact/signals';
import { useEffect, useMemo } from 'preact/hooks';
import { get } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { mayInstance } from '../api/session.ts';
import { InstanceBadge, instanceStatusLabel, Tags } from '../components/badge.tsx';
import { CopyButton, LinkButton } from '../components/button.tsx';
import { NodeLink } from '../components/links.tsx';
import { Meter } from '../components/meter.tsx';
import { Card, Page } from '../components/page.tsx';
import { Empty, Loaded } from '../components/states.tsx';
import { type Column, Table } from '../components/table.tsx';
import { ago, mib, plural } from '../format.ts';
import { href, search_params } from '../shell/router.ts';
import { BulkActions, mayActOnInstances } from './bulk-actions.tsx';
import { diskTotalMib, type ListedInstance } from './instance.ts';
import { NameCell, ProtectionCell, RowButtons } from './row-cells.tsx';
import { groupsOf, searchInstances } from './search.ts';
import { useInstanceRows } from './use-instance-rows.ts';
import './instances.css';

const groups = { '': 'All', running: 'Running', stopped: 'Stopped', problem: 'Problems' };

/**
 * Returns the CPU usage of each running instance, by UUID. A large cluster is polled less often, because its
 * answer is large.
 */
function useCpuUsage(count: number) {
  async function load() {
    const usage = await get<{ instances: { uuid: string; cpu_ratio: number | null }[] }>('/skein/v1/usage');
    return new Map(usage.instances.map(({ uuid, cpu_ratio }) => [uuid, cpu_ratio]));
  }
  return useResource('instance usage', load, { every_ms: count > 500 ? 30_000 : 5_000 }).data;
}

function Address({ address }: { readonly address: string | undefined }) {
  if (address === undefined) return null;
  return (
    <span class="address">
      <span>{address}</span>
      <CopyButton text={address} />
    </span>
  );
}

const columnsWith = (
  cpu: ReadonlyMap<string, number | null> | undefined,
): readonly Column<ListedInstance>[] => [
  {
    title: 'Name',
    cell: (row) => <NameCell row={row} />,
    sort: ({ name }) => name,
  },
  {
    title: 'Status',
    width: 'var(--status-width)',
    cell: ({ status, site_role }) => <InstanceBadge site_role={site_role} status={status} />,
    sort: ({ status }) => instanceStatusLabel(status),
  },
  {
    title: 'Node',
    width: '10%',
    wide: true,
    cell: ({ pnode }) => pnode && <NodeLink name={pnode} />,
    sort: ({ pnode }) => pnode,
  },
  {
    title: 'Address',
    width: '13%',
    wide: true,
    cell: ({ known_address }) => <Address address={known_address ?? undefined} />,
    sort: ({ known_address }) => known_address,
  },
  {
    title: 'Protected',
    width: '92px',
    wide: true,
    cell: (row) => <ProtectionCell row={row} />,
    sort: (row) => Number(row.protected),
  },
  {
    title: 'Last backup',
    width: '104px',
    wide: true,
    cell: ({ last_backup }) => (last_backup === null ? <span class="muted">None</span> : ago(last_backup)),
    sort: ({ last_backup }) => last_backup ?? 0,
  },
  {
    title: 'CPU usage',
    width: '112px',
    from_px: 1280,
    cell: ({ uuid }) => cpu?.has(uuid) && <Meter label="CPU usage" value={cpu.get(uuid)} />,
    sort: ({ uuid }) => cpu?.get(uuid) ?? -1,
  },
  {
    title: 'vCPUs',
    width: '68px',
    from_px: 1680,
    numeric: true,
    cell: (row) => row['be/vcpus'],
    sort: (row) => row['be/vcpus'],
  },
  {
    title: 'Memory',
    width: '84px',
    from_px: 1680,
    numeric: true,
    cell: (row) => mib(row['be/maxmem']),
    sort: (row) => row['be/maxmem'],
  },
  {
    title: 'Disks',
    width: '84px',
    from_px: 1680,
    numeric: true,
    cell: (row) => mib(diskTotalMib(row) || null),
    sort: diskTotalMib,
  },
  { title: 'Tags', width: '9%', from_px: 1280, cell: ({ tags }) => <Tags tags={tags} /> },
  { title: '', width: '94px', cell: (row) => <RowButtons row={row} /> },
];

const project_column: Column<ListedInstance> = {
  title: 'Project',
  width: '9%',
  from_px: 1280,
  cell: ({ project }) =>
    project && (
      <a href={`${href('instances')}?q=project:${project}`} title="Show only this project">
        {project}
      </a>
    ),
  sort: ({ project }) => project,
};

/**
 * Replaces the Disks column with a Project column, because one more column would leave no space for the
 * names. Where the sizes are hidden anyway, the tags make room for it.
 */
const withProject = (columns: readonly Column<ListedInstance>[]): readonly Column<ListedInstance>[] =>
  columns
    .filter(({ title }) => title !== 'Disks')
    .map(
      (column): Column<ListedInstance> => (column.title === 'Tags' ? { ...column, from_px: 1680 } : column),
    )
    .toSpliced(2, 0, project_column);

function InstanceList({ rows }: { readonly rows: readonly ListedInstance[] }) {
  const search = useSignal(search_params.value.get('q') ?? '');
  const group = useSignal('');
  const selection = useSignal<ReadonlySet<string>>(new Set());
  useEffect(() => {
    search.value = search_params.value.get('q') ?? '';
  }, [search_params.value]);
  useEffect(() => {
    // Store the search in the URL for the Back button. This is delayed, because browsers limit how often the
    // URL may change.
    const url = href('instances') + (search.value && `?q=${encodeURIComponent(search.value)}`);
    const timer = setTimeout(() => history.replaceState(null, '', url), 200);
    return () => clearTimeout(timer);
  }, [search.value]);
  const cpu = useCpuUsage(rows.length);
  const has_projects = rows.some(({ project }) => project);
  const columns = useMemo(
    () => (has_projects ? withProject(columnsWith(cpu)) : columnsWith(cpu)),
    [cpu, has_projects],
  );
  const found = useMemo(() => searchInstances(rows, search.value), [rows, search.value]);
  const inGroup = (id: string) => found.filter((row) => id === '' || groupsOf(row).includes(id));
  const shown = useMemo(() => inGroup(group.value), [found, group.value]);
  // An action never applies to a row that the search hides.
  const selected = shown.filter(({ name }) => selection.value.has(name));
  return (
    <>
      <div class="list-filters">
        <input
          type="search"
          aria-label="Search instances"
          placeholder={`Search by name or address, ${has_projects ? 'project' : 'node'}:NAME or tag:NAME`}
          value={search.value}
          onInput={(event) => (search.value = event.currentTarget.value)}
        />
        <fieldset class="segments" aria-label="Status">
          {Object.entries(groups).map(([id, label]) => (
            <button
              key={id}
              type="button"
              aria-pressed={id === group.value}
              onClick={() => (group.value = id)}
            >
              {label} {inGroup(id).length}
            </button>
          ))}
        </fieldset>
      </div>
      {selected.length > 0 && (
        <BulkActions selected={selected} onClear={() => (selection.value = new Set())} />
      )}
      <Card flush>
        <Table
          label="Instances"
          rows={shown}
          columns={columns}
          rowKey={({ name }) => name}
          initial_sort="Name"
          selection={mayActOnInstances() ? selection : undefined}
          empty={
            <Empty title="No instance matches">
              The full list has {plural(rows.length, 'instance')}. Change the search or the status.
            </Empty>
          }
        />
      </Card>
    </>
  );
}

export function InstanceListPage() {
  const instances = useInstanceRows();
  const create = mayInstance('create') && (
    <LinkButton kind="primary" icon="plus" href={href('create')}>
      Create instance
    </LinkButton>
  );
  return (
    <Page title="Instances" actions={create}>
      <Loaded resource={instances}>
        {(rows) =>
          rows.length > 0 ? (
            <InstanceList rows={rows} />
          ) : (
            <Card>
              <Empty title="There are no instances">
                An instance is a virtual machine. It is created from a cloud image, an installer ISO or an OS
                definition.
              </Empty>
            </Card>
          )
        }
      </Loaded>
    </Page>
  );
}
