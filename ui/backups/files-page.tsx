/** Lists the files in a backup, and downloads single files or directories. */
import { useSignal } from '@preact/signals';
import { useEffect, useMemo } from 'preact/hooks';
import { call, type Result } from '../api/calls.ts';
import { useResource } from '../api/resource.ts';
import { Card, Page } from '../components/page.tsx';
import { matchesSearch, SearchBox } from '../components/search-box.tsx';
import { Loaded, Spinner } from '../components/states.tsx';
import { type Column, Table } from '../components/table.tsx';
import { bytes, dateTime } from '../format.ts';
import { href, type PageProps, search_params } from '../shell/router.ts';

type Entry = Result<'backup.browse'>[number];
type Place = Readonly<Record<'instance' | 'target' | 'id' | 'path', string>>;

/** The largest time that is shown as a date. A guest can store file times that are too large for that. */
const max_time_s = 2e11;

const pageUrl = (path: string): string => `${location.pathname}?${new URLSearchParams({ path })}`;

function columnsOf(place: Place): readonly Column<Entry>[] {
  // The top level lists file systems, whose type is their format.
  const is_top = place.path === '/';
  const pathOf = ({ name }: Entry): string => `${is_top ? '' : place.path}/${name}`;
  const opens = ({ type }: Entry): boolean =>
    is_top ? !['swap', 'unknown', 'crypto_LUKS', 'BitLocker'].includes(type) : type === 'directory';
  const download = (entry: Entry) =>
    (opens(entry) || entry.type === 'file') && (
      <a
        class="button small"
        download={entry.name}
        aria-label={`Download ${opens(entry) ? 'as tar: ' : ''}${entry.name}`}
        href={`/skein/v1/backup-file?${new URLSearchParams({ ...place, path: pathOf(entry) })}`}
      >
        {opens(entry) ? 'Download as tar' : 'Download'}
      </a>
    );
  return [
    {
      title: 'Name',
      cell: (entry) => (
        <bdi class="breakable">
          {opens(entry) ? <a href={pageUrl(pathOf(entry))}>{entry.name}</a> : entry.name}
        </bdi>
      ),
      sort: (entry) => `${opens(entry) ? 'a' : 'b'}${entry.name}`,
    },
    { title: 'Type', wide: true, width: '120px', cell: ({ type }) => type },
    {
      title: 'Size',
      numeric: true,
      width: '100px',
      cell: ({ size_bytes }) => bytes(size_bytes),
      sort: ({ size_bytes }) => size_bytes,
    },
    {
      title: 'Modified',
      wide: true,
      width: '190px',
      cell: ({ mtime }) => dateTime(mtime && mtime > 0 && mtime < max_time_s ? mtime : null),
      sort: ({ mtime }) => mtime,
    },
    { title: '', numeric: true, width: '170px', cell: download },
  ];
}

function Trail({ path }: Pick<Place, 'path'>) {
  const parts = path.split('/').filter(Boolean);
  return (
    <nav class="row breakable" aria-label="Directory">
      <a href={pageUrl('/')}>File systems</a>
      {parts.map((part, at) => (
        <span key={at}>
          / <a href={pageUrl(`/${parts.slice(0, at + 1).join('/')}`)}>{part}</a>
        </span>
      ))}
    </nav>
  );
}

function Listing({ place }: { readonly place: Place }) {
  const [search, progress] = [
    useSignal(''),
    useSignal('Opening the backup. The first time, it is copied to this node…'),
  ];
  const left = useMemo(() => new AbortController(), []);
  useEffect(() => () => left.abort(), []);
  const load = () =>
    call('backup.browse', place, {
      signal: left.signal,
      onEvent: (event) => {
        progress.value = (event as { notice: string }).notice;
      },
    });
  const resource = useResource(`files ${JSON.stringify(place)}`, load, { timer_only: true });
  return (
    <Card flush actions={<SearchBox label="Search this directory" value={search} />}>
      {!resource.data && !resource.error ? (
        <Spinner label={progress.value} />
      ) : (
        <Loaded resource={resource}>
          {(entries) => (
            <Table
              label="Files"
              rows={entries.filter(({ name }) => matchesSearch(search.value, [name]))}
              columns={columnsOf(place)}
              rowKey={({ name }) => name}
              initial_sort="Name"
            />
          )}
        </Loaded>
      )}
    </Card>
  );
}

export function FilesPage({ params: { instance = '', target = '', id = '' } }: PageProps) {
  const path = search_params.value.get('path') ?? '/';
  return (
    <Page
      title={`Files of ${instance}`}
      parent={{ label: 'Backups', href: href('backups') }}
      badge={
        <span class="muted">
          Backup {id} in {target}
        </span>
      }
    >
      <Trail path={path} />
      <Listing key={path} place={{ instance, target, id, path }} />
    </Page>
  );
}
