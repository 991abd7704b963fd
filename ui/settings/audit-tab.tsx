/** The audit trail, with its filters and its export. */
import { useSignal } from '@preact/signals';
import type { AuditPage } from '../../src/node/services/audit/record.ts';
import { actionsOf } from '../../src/text/audit/actions.ts';
import { csvLines, readTrail, type TrailPage } from '../../src/text/audit/export.ts';
import { get } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { Badge } from '../components/badge.tsx';
import { Button } from '../components/button.tsx';
import { SelectField, TextField } from '../components/fields.tsx';
import { Card } from '../components/page.tsx';
import { Empty, Loaded } from '../components/states.tsx';
import { toast } from '../components/toast.tsx';
import { useProjectNames } from '../projects/data.ts';
import { AuditActions } from './audit-actions.tsx';
import './settings.css';

const kinds = [
  ['', 'All'],
  ['job', 'Jobs'],
  ['change', 'Other changes'],
  ['login', 'Logins'],
  ['console', 'Consoles'],
  ['refusal', 'Refusals and failed logins'],
] as const;

const records_per_step = 50;

const read = (query: string, most?: number): Promise<TrailPage> =>
  readTrail(
    (limit, cursor = '') => get<AuditPage>(`/skein/v1/audit?limit=${limit}&cursor=${cursor}&${query}`),
    most,
  );

function ExportButton({ query }: { readonly query: string }) {
  const is_busy = useSignal(false);
  async function save(): Promise<void> {
    is_busy.value = true;
    try {
      const { records, warnings } = await read(query);
      const href = URL.createObjectURL(new Blob([...csvLines(records)], { type: 'text/csv' }));
      Object.assign(document.createElement('a'), { href, download: 'skein-audit.csv' }).click();
      setTimeout(() => URL.revokeObjectURL(href), 60_000);
      if (warnings.length > 0) toast(`The export may be incomplete: ${warnings.join('; ')}`, 'bad');
    } catch (error) {
      toast(`The export failed: ${(error as Error).message}`, 'bad');
    }
    is_busy.value = false;
  }
  return (
    <Button disabled={is_busy.value} onClick={save}>
      {is_busy.value ? 'Exporting…' : 'Export as CSV'}
    </Button>
  );
}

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
  // Load more records into one list instead of paging, because the two records of a job could end up on
  // different pages.
  const wanted = useSignal(records_per_step);
  const query = search.value.query + scope;
  const page = useResource(`audit ${query} ${search.value.serial}`, () => read(query, wanted.value), {});
  function onSearch(query: string): void {
    wanted.value = records_per_step;
    search.value = { query, serial: search.value.serial + 1 };
  }
  function showOlder(): void {
    wanted.value += 2 * records_per_step;
    page.reload();
  }
  return (
    <Card title="Audit trail" actions={<ExportButton query={query} />}>
      <Filters projects={project ? [] : projects} onSearch={onSearch} />
      {page.data?.warnings.map((warning) => (
        <p key={warning}>
          <Badge tone="warn">Warning</Badge> {warning}
        </p>
      ))}
      <Loaded resource={page}>
        {({ records }) =>
          records.length > 0 ? (
            <AuditActions actions={actionsOf(records)} />
          ) : (
            <Empty title="No record matches" />
          )
        }
      </Loaded>
      {page.data?.cursor && (
        <div class="row">
          <Button onClick={showOlder}>Show older actions</Button>
        </div>
      )}
    </Card>
  );
}
