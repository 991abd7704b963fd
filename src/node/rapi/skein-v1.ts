/** `/skein/v1`: what Ganeti's interface has no place for. */
import type { ClusterEvent, JobEvent } from '../api-types.ts';
import { HttpError } from './http-error.ts';
import { jobRow } from './jobs.ts';
import { metrics } from './metrics.ts';
import type { RapiRequest } from './request.ts';
import { get, type Resource } from './resource.ts';

const base = '/skein/v1';
/** All are texts: OpenAPI 3.1 has no words for the events of a stream. */
const result = () => ({ type: 'string' });

/** Where a client was when its connection broke; null: it begins now. */
function resumeAt({ last_event_id, query }: RapiRequest): number | null {
  const text = last_event_id ?? query.text('since');
  if (text === null || text === '') return null;
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw new HttpError(400, `Last-Event-ID is ${JSON.stringify(text)}, expected the id of an event`);
}

export const own_resources: readonly Resource[] = [
  {
    ...get(`${base}/metrics`, 'Nodes, instances and jobs, for Prometheus', metrics, {
      access: 'read',
      result,
    }),
    text_type: 'text/plain; version=0.0.4; charset=utf-8',
  },
  {
    ...get(
      `${base}/events`,
      'What happens in the cluster, as server-sent events',
      (request, cluster) => cluster.mayFollow().then(() => resumeAt(request)),
      {
        access: 'read',
        query: ['since'],
        result,
      },
    ),
    async events(request, cluster, send) {
      const last = resumeAt(request);
      // One entry of the log may have caused several events: those of the last one are sent again rather than lost.
      const since = last === null ? 0 : Math.max(1, last - 1);
      await cluster.call('events', { since }, request.signal, (event) => {
        const { index, kind } = event as ClusterEvent;
        send({ id: String(index), type: kind, data: event });
      });
    },
  },
  {
    ...get(
      `${base}/jobs/{#id}/events`,
      'A job and its progress until it ends',
      (request, cluster) => jobRow(request, cluster, ['id']),
      { access: 'read', result },
    ),
    async events(request, cluster, send) {
      const params = { job: Number(request.path['id']) };
      await cluster.call('job.watch', params, request.signal, (event) =>
        send({ type: (event as JobEvent).type, data: event }),
      );
    },
  },
];
