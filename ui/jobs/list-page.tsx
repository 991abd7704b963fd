import { useSignal } from '@preact/signals';
import { useLayoutEffect } from 'preact/hooks';
import { Card, Page } from '../components/page.tsx';
import { matchesSearch, SearchBox } from '../components/search-box.tsx';
import { Loaded } from '../components/states.tsx';
import { search_params } from '../shell/router.ts';
import { type JobRow, JobTable, useJobRows } from './job-table.tsx';
import { submitterText } from './job-text.ts';

const views = {
  All: () => true,
  Active: ({ end_ts }: JobRow) => end_ts === null,
  Failed: ({ status }: JobRow) => status === 'error',
};

export function JobListPage() {
  const search = useSignal('');
  const view = useSignal<keyof typeof views>('All');
  useLayoutEffect(() => {
    view.value = search_params.value.has('active') ? 'Active' : 'All';
  }, [search_params.value]);
  const matches = (job: JobRow) =>
    views[view.value](job) && matchesSearch(search.value, [job.id, job.title, submitterText(job.submitter)]);
  const controls = (
    <>
      <SearchBox label="Search jobs" value={search} />
      <fieldset class="segments" aria-label="Status">
        {(['All', 'Active', 'Failed'] as const).map((name) => (
          <button
            key={name}
            type="button"
            aria-pressed={name === view.value}
            onClick={() => (view.value = name)}
          >
            {name}
          </button>
        ))}
      </fieldset>
    </>
  );
  return (
    <Page title="Jobs">
      <Card actions={controls} flush>
        <Loaded resource={useJobRows()}>
          {(jobs) => (
            <JobTable jobs={jobs.filter(matches)} {...(jobs.length > 0 && { empty: 'No job matches' })} />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}
