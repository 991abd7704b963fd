import { namesAllowed, right_kinds } from '../../../config/access/api-token.ts';
import { jobKey } from '../../../config/keys.ts';
import type { Job } from '../../../config/model.ts';
import { findNamedInstance } from '../../../ops/engine/full-names.ts';
import type { ClusterEvent } from '../../base/api/api-data.ts';
import { type Bearer, lacks, mayAll, mayRead, type Pass } from '../../base/api/bearer.ts';
import { isMember, readerOf } from './members/reader.ts';
import { projectsOf, seesInstanceNamed, seesJob } from './members/visible-state.ts';

export function guardEvents<P>(who: Bearer, params: P, pass: Pass<P>): Promise<unknown> {
  if (right_kinds.every((kind) => mayAll(who, kind, 'read'))) return pass(params);
  const { rights } = who.token;
  if (
    !isMember(who) &&
    (['instance', 'node', 'job'] as const).every((kind) => namesAllowed(rights, kind, 'read').length === 0)
  )
    throw lacks(who, 'instance', 'read', 'events');
  return pass({ ...params, reader: readerOf(who) });
}

function instancesOf({ state }: Bearer, { ops }: Job): readonly string[] {
  const names = ops.flatMap(({ input }) => {
    const own = input['kind'] === 'instance' ? input['name'] : input['instance_name'];
    const word = own && (input['new_name'] ?? own);
    return typeof word === 'string' ? (findNamedInstance(state, word)?.name ?? []) : [];
  });
  return [...new Set(names)];
}

/**
 * Returns what the reader sees of a job event. Many changes have no event other than that of their job. A
 * reader who may see the instance but not the job therefore gets an instance event without any details of the
 * job.
 */
function jobEvents(who: Bearer, event: ClusterEvent): readonly ClusterEvent[] {
  const job = who.state.get('jobs', jobKey(Number(event.name)));
  if (mayAll(who, 'job', 'read') || (job && seesJob(who)(job))) return [event];
  if (!job || event.job?.status !== 'success') return [];
  const { index, time } = event;
  return instancesOf(who, job)
    .filter(seesInstanceNamed(who))
    .map((name) => ({ index, time, kind: 'instance', name, text: 'a job has finished' }));
}

/**
 * Returns the events that the reader gets in place of `event`. Kinds that are not listed here need the right
 * to read everything.
 */
export function visibleEvents(who: Bearer, event: ClusterEvent, project?: string): readonly ClusterEvent[] {
  const { index, time, kind, name, text, summary } = event;
  if (kind === 'job') return jobEvents(who, event);
  if (kind === 'node' || kind === 'leader') return mayRead(who, 'node')(name) ? [event] : [];
  const by_role = projectsOf(who).some(({ uuid }) => uuid === project);
  if (kind !== 'instance' || !(by_role || mayRead(who, 'instance')(name))) return [];
  // Prefer the event's summary to its full text. The summary lacks the reason for ballooning or for a move,
  // which may name another instance or its job.
  return [{ index, time, kind, name, text: summary ?? text }];
}
