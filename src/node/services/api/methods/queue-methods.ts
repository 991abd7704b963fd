/** API methods for the job queue as a whole: job filters, draining the queue, and archiving old jobs. */
import * as z from 'zod';
import type { Command } from '../../../../config/commands.ts';
import { compileJobFilter, compileStoredFilter } from '../../../../config/jobs/job-filter.ts';
import { meta_key } from '../../../../config/keys.ts';
import { Refused } from '../../../../config/store/refused.ts';
import { endedBefore } from '../../../../ops/engine/archiver.ts';
import { byPriority } from '../../../../ops/engine/queue-rules.ts';
import { ApiFailure } from '../../../base/api/api-server.ts';
import { modifiesCluster, needs, readsCluster } from '../../../base/api/bearer.ts';
import { clusterMethod, no_params } from '../../../base/api/method.ts';
import { mapPaced } from '../../../base/api/paced.ts';
import { readState } from '../../../base/api/read-state.ts';
import type { Pace } from '../../../base/api/request-scheduler.ts';
import type { Member } from '../../../base/member-types.ts';

const propose_timeout_ms = 30_000;
const max_filter_size = 5_000;
const max_size_of_filters = 20_000;

/** The schema is loose on purpose. The state machine validates the filter and explains what is wrong. */
const filter_schema = z.object({
  uuid: z.string().min(1).max(128).optional(),
  priority: z.number().default(0),
  predicates: z.array(z.unknown()).default([]),
  action: z.unknown().default('CONTINUE'),
  reason: z.array(z.unknown()).default([]),
});

/** Proposes a command with retries, which is safe because all commands in this file are idempotent. */
const propose = ({ leader }: Member, command: Command) =>
  leader.call('lead.propose', { command }, { timeout_ms: propose_timeout_ms, repeat: true });

/**
 * Limits the size of one filter and of all filters together. Every node compiles a new filter in one turn of
 * its event loop, and the leader tries all filters on each job.
 */
async function checkFilterSize(
  { state }: Member,
  uuid: string,
  given: readonly unknown[],
  pace: Pace,
): Promise<void> {
  const others = state.list('filters').filter((filter) => filter.uuid !== uuid);
  const sizes = await mapPaced(others, pace, (filter) => compileStoredFilter(filter).size);
  const size_left = sizes.reduce((left, size) => left - size, max_size_of_filters);
  const predicates = given.filter((each) => Array.isArray(each)) as [string, unknown][];
  try {
    compileJobFilter({ predicates, watermark: 0 }, Math.min(max_filter_size, size_left));
  } catch (error) {
    if (!(error instanceof Refused)) throw error;
    // Only the size is checked here. The state machine refuses a filter that is invalid.
    if (error.refusal.code === 'full') throw new ApiFailure('refused', error.message, 'skein filter list');
  }
}

export const queue_methods = {
  /** Lists the job filters in the order in which they are evaluated. */
  'filter.list': clusterMethod({
    params: no_params,
    access: readsCluster,
    async run(member) {
      await readState(member, false);
      return { filters: [...member.state.list('filters')].sort(byPriority) };
    },
  }),
  /** Creates a job filter, or replaces the one with the given UUID. */
  'filter.set': clusterMethod({
    params: filter_schema,
    access: needs(['cluster'], 'modify', 'job filters'),
    async run(member, given, { pace }) {
      await readState(member, false);
      const { uuid = member.env.uuid(), reason, ...rest } = given;
      await checkFilterSize(member, uuid, rest.predicates, pace);
      const filter = { ...rest, uuid, reason_trail: reason };
      await propose(member, { type: 'filter-set', time: member.env.wall_s(), filter } as Command);
      return { uuid };
    },
  }),
  'filter.delete': clusterMethod({
    params: z.object({ uuid: z.string().min(1) }),
    access: needs(['cluster'], 'modify', 'job filters'),
    async run(member, { uuid }) {
      await readState(member, false);
      if (member.state.get('filters', uuid) === undefined)
        throw new ApiFailure(
          'not-found',
          `job filter ${JSON.stringify(uuid)} does not exist`,
          'skein filter list',
        );
      await propose(member, { type: 'filter-remove', time: member.env.wall_s(), uuid });
      return null;
    },
  }),
  'queue.info': clusterMethod({
    params: no_params,
    access: readsCluster,
    async run(member) {
      await readState(member, false);
      const open = member.state.find('jobs', 'open');
      return {
        drained: member.state.get('meta', meta_key)?.queue_drained === true,
        running: open.filter((job) => job.start_timestamp !== null).length,
        waiting: open.filter((job) => job.start_timestamp === null).length,
      };
    },
  }),
  /** Drains the queue or ends that. A drained queue accepts only the jobs that the cluster submits itself. */
  'queue.drain': clusterMethod({
    params: z.object({ drained: z.boolean() }),
    access: modifiesCluster,
    async run(member, { drained }) {
      await readState(member, false);
      await propose(member, { type: 'queue-drain', time: member.env.wall_s(), drained });
      return null;
    },
  }),
  /** Archives the jobs that ended at least `age_s` ago and on which no unfinished job depends. */
  'job.autoarchive': clusterMethod({
    params: z.object({ age_s: z.number().min(0) }),
    access: modifiesCluster,
    async run(member, { age_s }) {
      await readState(member, false);
      const jobs = endedBefore(member.state, member.env.wall_s() - age_s);
      if (jobs.length > 0) await propose(member, { type: 'job-archive', time: member.env.wall_s(), jobs });
      return { archived: jobs.length };
    },
  }),
};
