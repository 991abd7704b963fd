/** The audit trail, one page at a time. */
import { useSignal } from '@preact/signals';
import type { AuditPage, AuditRecord } from '../../src/node/services/audit/record.ts';
import { get } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { Badge } from '../components/badge.tsx';
import { Button } from '../components/button.tsx';
import { DateTime } from '../components/date-time.tsx';
import { SelectField, TextField } from '../components/fields.tsx';
import { Card } from '../components/page.tsx';
import { Empty, Loaded } from '../components/states.tsx';
import { type Column, Table } from '../components/table.tsx';
import { useProjectNames } from '../projects/data.ts';
import './settings.css';

const kinds = [
  ['', 'All'],
  ['job', 'Jobs'],
  ['change', 'Other changes'],
  ['login', 'Logins'],
  ['console', 'Consoles'],
  ['refusal', 'Refusals and failed logins'],
] as const;

const columns: readonly Column<AuditRecord>[] = [
  { title: 'Time', cell: ({ time }) => <DateTime time={time} /> },
  { title: 'User', cell: ({ user }) => user || 'unknown' },
  { title: 'From', cell: ({ address, node }) => address && `${address} via ${node}` },
  { title: 'Action', cell: ({ action, job }) => (job === null ? action : `${action} (job ${job})`) },
  { title: 'Objects', cell: ({ objects }) => objects.join(', ') },
  { title: 'Result', cell: ({ result, count }) => (count > 1 ? `${result} (${count} times)` : result) },
  {
    title: 'Details',
    wide: true,
    cell: ({ details }) =>
      Object.entries(details)
        .map((entry) => entry.join(': '))
        .join('; '),
  },
];

/** Seconds since 1970 for a day in the browser's time zone, or an empty text for no day. */
const secondsOf = (day: string, clock: string): string => day && String(Date.parse(`${day}T${clock}`) / 1000);

function Filters({
  projects,
  onSearch,
}: {
  readonly projects: readonly string[];
  onSearch(query: string): void;
}) {
  const [object, user, kind] = [useSignal(''), useSignal(''), useSignal('')];
  const [project, first, last] = [useSignal(''), useSignal(''), useSignal('')];
  function submit(event: Event): void {
    event.preventDefault();
    const query = new URLSearchParams({
      object: object.value.trim(),
      user: user.value.trim(),
      kind: kind.value,
      ...(project.value && { project: project.value }),
      since: secondsOf(first.value, '00:00'),
      until: secondsOf(last.value, '24:00'),
    });
    onSearch(query.toString());
  }
  return (
    <form class="audit-filters" onSubmit={submit}>
      <TextField label="Object" value={object} />
      <TextField label="User or token" value={user} />
      {projects.length > 0 && (
        <SelectField label="Project" value={project} options={[['', 'All'], ...projects]} />
      )}
      <SelectField label="Kind" value={kind} options={kinds} />
      <TextField label="First day" type="date" value={first} />
      <TextField label="Last day" type="date" value={last} />
      <Button submit>Search</Button>
    </form>
  );
}

/** With `project`, it shows only the records of that project. */
export function AuditTab({ project }: { readonly project?: string }) {
  const projects = useProjectNames();
  const scope = project ? `&project=${project}` : '';
  const search = useSignal({ query: '', serial: 0 });
  /** The cursors of the pages that led to this one. */
  const cursors = useSignal<readonly string[]>([]);
  const url = `/skein/v1/audit?cursor=${cursors.value.at(-1) ?? ''}&${search.value.query}${scope}`;
  const page = useResource(`${url} ${search.value.serial}`, () => get<AuditPage>(url), {});
  const older = page.data?.cursor;
  function onSearch(query: string): void {
    cursors.value = [];
    search.value = { query, serial: search.value.serial + 1 };
  }
  const paging = (
    <>
      <Button
        disabled={cursors.value.length === 0}
        onClick={() => (cursors.value = cursors.value.slice(0, -1))}
      >
        Newer
      </Button>
      <Button disabled={!older} onClick={() => (cursors.value = [...cursors.value, older ?? ''])}>
        Older
      </Button>
    </>
  );
  return (
    <Card title="Audit trail" actions={paging}>
      <Filters projects={project ? [] : projects} onSearch={onSearch} />
      {page.data?.warnings.map((warning) => (
        <p key={warning}>
          <Badge tone="warn">Warning</Badge> {warning}
        </p>
      ))}
      <Loaded resource={page}>
        {({ records }) => (
          <Table
            label="Audit records"
            rows={records}
            columns={columns}
            rowKey={({ id }) => id}
            empty={<Empty title="No record matches" />}
          />
        )}
      </Loaded>
    </Card>
  );
}
