/**
 * Skein's own routes under `/skein/v1` for instance choices and event streams, which have no equivalent in
 * Ganeti's API.
 */

import * as z from 'zod';
import type { ClusterEvent, JobEvent } from '../../../base/api/api-data.ts';
import { HttpError } from '../../../base/api/http-error.ts';
import { instance_choices } from '../../api/choice-types.ts';
import { having, listOf, streamOf, text } from '../answer-schema.ts';
import { objectOf } from '../body-schema.ts';
import type { RapiRequest } from '../request.ts';
import { get, type Resource } from '../resource.ts';
import { jobRow } from './jobs.ts';

const base = '/skein/v1';

type Schemas<T> = Readonly<Record<keyof T, object>>;
const amount = { type: ['number', 'null'] };
const cluster_event: Schemas<ClusterEvent> = {
  index: { type: 'integer' },
  time: { type: 'number' },
  kind: text,
  name: text,
  text,
  summary: text,
  job: having({ status: text, ops: listOf(having({ op_id: text, subject: { type: ['string', 'null'] } })) }),
};
const progress: Schemas<Extract<JobEvent, { type: 'progress' }>> = {
  type: { const: 'progress' },
  op: { type: 'integer' },
  step: text,
  text,
  done: amount,
  total: amount,
  eta_s: amount,
};
const job_event: Schemas<Extract<JobEvent, { type: 'job' }>> = {
  type: { const: 'job' },
  job: {
    type: 'object',
    properties: { id: { type: 'integer' }, status: text, ops: listOf({ type: 'object' }) },
  },
};

/**
 * Returns the ID of the event after which the client wants to resume, or null if it wants only new events.
 */
function resumeAt({ last_event_id, query }: RapiRequest): number | null {
  const given = last_event_id ?? query.text('since');
  if (given === null || given === '') return null;
  if (/^\d{1,15}$/.test(given)) return Number(given);
  throw new HttpError(400, `Last-Event-ID is ${JSON.stringify(given)}, expected the id of an event`);
}

export const own_resources: readonly Resource[] = [
  get(
    `${base}/instance-choices`,
    'Lists the images, OS definitions, disk templates and networks that the caller can give an instance',
    ({ query, signal }, cluster) =>
      cluster.call(
        'instance.choices',
        { os: query.flag('os'), project: query.text('project') || undefined },
        signal,
      ),
    { access: 'read', query: ['os', 'project'], result: () => z.toJSONSchema(instance_choices) },
  ),
  {
    ...get(
      `${base}/events`,
      'Streams cluster events as server-sent events',
      (request, cluster) => cluster.mayFollow().then(() => resumeAt(request)),
      {
        access: 'read',
        query: ['since'],
        result: () => streamOf(objectOf(cluster_event, ['index', 'time', 'kind', 'name', 'text'])),
      },
    ),
    async events(request, cluster, send) {
      const last = resumeAt(request);
      // One Raft log entry may have caused several events. Those of the last entry are sent again, so that
      // none is lost.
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
      'Streams the status and progress of a job until it finishes',
      (request, cluster) => jobRow(request, cluster, ['id']),
      { access: 'read', result: () => streamOf({ anyOf: [having(job_event), having(progress)] }) },
    ),
    async events(request, cluster, send) {
      const params = { job: Number(request.path['id']) };
      await cluster.call('job.watch', params, request.signal, (event) =>
        send({ type: (event as JobEvent).type, data: event }),
      );
    },
  },
];
