/** Shows on every page how many of the jobs that the user can see have not finished. */
import { query } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { plural } from '../format.ts';
import { href } from './router.ts';

const unfinished = [
  '|',
  ...['queued', 'waiting', 'running', 'canceling'].map((status) => ['=', 'status', status]),
];

export function ActiveJobs() {
  const { data, error } = useResource('active jobs', () => query<{ id: number }>('job', ['id'], unfinished), {
    on: ['job'],
    every_ms: 30_000,
  });
  if (error || !data?.length) return null;
  const count = plural(data.length, 'job');
  return (
    <a class="badge info active-jobs" href={`${href('jobs')}?active`} title={`${count} in progress`}>
      {count}
      <span class="visually-hidden"> in progress</span>
    </a>
  );
}
