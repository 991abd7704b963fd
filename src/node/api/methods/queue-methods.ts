/** API methods on the job queue as a whole: its rules, whether it takes jobs, and what is old in it. */
import * as z from 'zod';
import type { Command } from '../../../config/commands.ts';
import { meta_key } from '../../../config/keys.ts';
import { endedBefore } from '../../../ops/engine/archiver.ts';
import { byPriority } from '../../../ops/engine/queue-rules.ts';
import type { Member } from '../../member-types.ts';
import { ApiFailure, type ApiHandler } from '../api-server.ts';
import { read_timeout_ms } from '../member-calls.ts';
import { methodTable, no_params } from '../method-table.ts';

const propose_timeout_ms = 30_000;

/** What is in it is for the state to check, which says what is wrong. */
const filter_schema = z.object({
  uuid: z.string().min(1).max(128).optional(),
  priority: z.number().default(0),
  predicates: z.array(z.unknown()).default([]),
  action: z.unknown().default('CONTINUE'),
  reason: z.array(z.unknown()).default([]),
});

export function queueMethods(member: Member): ReadonlyMap<string, ApiHandler> {
  const { state, env, leader } = member;
  const { methods, on } = methodTable(() => member.readBarrier(read_timeout_ms, false));
  /** None of these does harm when it is done twice. */
  const propose = (command: Command) =>
    leader.call('lead.propose', { command }, { timeout_ms: propose_timeout_ms, repeat: true });

  on('filter.list', no_params, async () => ({ filters: [...state.list('filters')].sort(byPriority) }));

  on('filter.set', filter_schema, async ({ uuid = env.uuid(), reason, ...rest }) => {
    const filter = { ...rest, uuid, reason_trail: reason };
    await propose({ type: 'filter-set', time: env.wall_s(), filter } as Command);
    return { uuid };
  });

  on('filter.delete', z.object({ uuid: z.string().min(1) }), async ({ uuid }) => {
    if (state.get('filters', uuid) === undefined)
      throw new ApiFailure(
        'not-found',
        `job filter ${JSON.stringify(uuid)} does not exist`,
        'skein filter list',
      );
    await propose({ type: 'filter-remove', time: env.wall_s(), uuid });
    return null;
  });

  on('queue.info', no_params, async () => {
    const open = state.find('jobs', 'open');
    return {
      drained: state.get('meta', meta_key)?.queue_drained === true,
      running: open.filter((job) => job.start_timestamp !== null).length,
      waiting: open.filter((job) => job.start_timestamp === null).length,
    };
  });

  on('queue.drain', z.object({ drained: z.boolean() }), async ({ drained }) => {
    await propose({ type: 'queue-drain', time: env.wall_s(), drained });
    return null;
  });

  on('job.autoarchive', z.object({ age_s: z.number().min(0) }), async ({ age_s }) => {
    const jobs = endedBefore(state, env.wall_s() - age_s);
    if (jobs.length > 0) await propose({ type: 'job-archive', time: env.wall_s(), jobs });
    return { archived: jobs.length };
  });

  return methods;
}
