import { Card } from '../components/page.tsx';
import { Loaded } from '../components/states.tsx';
import { type JobRow, JobTable, useJobRows } from '../jobs/job-table.tsx';
import type { Instance } from './instance.ts';

export function JobsTab({ instance: { name, uuid } }: { readonly instance: Instance }) {
  // The jobs of a user with limited rights name the instance by its UUID.
  const concerns = ({ summary, subjects }: JobRow) =>
    subjects.some(
      (subject, at) =>
        subject === uuid ||
        (subject === name &&
          /^(INSTANCE|SNAPSHOT|TAGS|REPLICA|BACKUP)_(?!TARGET|SCHEDULE|CONFIG)/.test(summary[at]!)),
    );
  return (
    <Card flush>
      <Loaded resource={useJobRows()}>{(jobs) => <JobTable jobs={jobs.filter(concerns)} />}</Loaded>
    </Card>
  );
}
