/**
 * Removes the temporary instances (copies) and networks of a rehearsal. A rehearsal tests disaster recovery
 * by booting copies of the instances that a paired cluster (site) replicates to this one.
 */

import type { StateView } from '../../../../config/api.ts';
import type { JobCommand } from '../../../../config/copies/permitted.ts';
import type { Instance, Job } from '../../../../config/model.ts';
import { isRehearsalNetwork } from '../../../../config/sites/rehearsal.ts';
import { awaitChild, hasEnded, parentSource, submitChildren } from '../../../engine/child-jobs.ts';
import type { RunContext } from '../../../engine/op-context.ts';

const removals_at_a_time = 8;
const stop_timeout_ms = 15_000;

export const copiesOf = (state: StateView, site: string): readonly Instance[] =>
  state.list('instances').filter(({ rehearsal }) => rehearsal?.site === site);

const openJobs = (state: StateView, id: string, site: string): readonly Job[] =>
  state
    .find('jobs', 'open')
    .filter(({ ops }) =>
      ops.some(({ input }) => input.OP_ID === id && input['site_name'] === site && !input['clean_up']),
    );

/**
 * Returns the unfinished jobs that compare replicated disks with their checksums for a rehearsal. Comparisons
 * for a planned move between sites and background comparisons are excluded, because they have no parent job.
 */
const comparisonsOf = (state: StateView, site: string): readonly Job[] =>
  openJobs(state, 'OP_REPLICA_VERIFY', site).filter(({ reason }) => parentSource(reason) !== null);

const cancel = (ctx: RunContext, job: number): JobCommand => ({
  type: 'job-cancel',
  time: ctx.wall(),
  job,
  or_ended: true,
});

export function submitCleanUp(ctx: RunContext, step: string, site_name: string): JobCommand {
  const ops = [{ OP_ID: 'OP_SITE_REHEARSE', site_name, clean_up: true }];
  const reason = [['skein', `job ${ctx.job} has ended the rehearsal`, 0] as const];
  const request_id = `job-${ctx.job}-${ctx.op}-${step}-clean-up`;
  return {
    type: 'job-submit',
    time: ctx.wall(),
    request_id,
    jobs: [{ ops, priority: 0, depends: [], reason }],
  };
}

async function removeCopies(ctx: RunContext, step: string, site: string): Promise<void> {
  // The jobs refer to the copies by UUID, because a name could belong to another instance by the time a job
  // runs.
  const ops = await ctx.learn(step, () =>
    copiesOf(ctx.state, site).map(({ uuid }) => ({
      OP_ID: 'OP_INSTANCE_REMOVE',
      instance_name: uuid,
      shutdown_timeout: 0,
      ignore_failures: true,
    })),
  );
  if (ops.length === 0) return;
  const jobs = await submitChildren(ctx, step, ops, 'the rehearsal has ended', removals_at_a_time);
  for (const [at, job] of jobs.entries()) await awaitChild(ctx, `${step}-${at}`, job);
}

/**
 * Removes the rehearsal's copies and networks. Resolves to the names of the copies that could not be removed.
 * @param step A step name that is unique within the opcode.
 */
export async function cleanUp(ctx: RunContext, step: string, site: string): Promise<readonly string[]> {
  const { state } = ctx;
  const copying = await ctx.learn(`${step}-jobs`, () =>
    [...openJobs(state, 'OP_REPLICA_COPY', site), ...comparisonsOf(state, site)].map(({ id }) => id),
  );
  if (copying.length > 0)
    await ctx.commit(
      `${step}-cancel`,
      copying.map((job) => cancel(ctx, job)),
    );
  await ctx.until(
    () => copying.every((job) => hasEnded(ctx, job)),
    undefined,
    'the canceled copies to be removed',
  );
  await removeCopies(ctx, step, site);
  // A network to which the administrator has connected another instance stays for the next rehearsal.
  await ctx.commitNow(`${step}-networks`, () =>
    state
      .list('networks')
      .filter(
        (network) =>
          isRehearsalNetwork(network, site) &&
          state.find('instances', `network ${network.uuid}`).length === 0,
      )
      .map(({ uuid }) => ({ type: 'network-remove', time: ctx.wall(), uuid })),
  );
  return ctx.learn(`${step}-left`, () => copiesOf(state, site).map(({ name }) => name));
}

/**
 * Cancels a site's rehearsal and submits its clean-up. It waits for the clean-up only briefly, and only if
 * copies are running.
 */
async function endRehearsal(ctx: RunContext, step: string, site: string): Promise<void> {
  const { state } = ctx;
  const { jobs, exists, running } = await ctx.learn('rehearsal', () => ({
    jobs: openJobs(state, 'OP_SITE_REHEARSE', site).map(({ id }) => id),
    exists: copiesOf(state, site).length > 0,
    running: copiesOf(state, site).some(({ admin_state }) => admin_state === 'up'),
  }));
  if (jobs.length === 0 && !exists) return;
  await ctx.log(`ending the rehearsal of site ${site}, because its copies use memory`);
  await ctx.commit('end-rehearsal', [...jobs.map((job) => cancel(ctx, job)), submitCleanUp(ctx, step, site)]);
  if (running)
    await ctx.until(() => copiesOf(state, site).length === 0, stop_timeout_ms, 'the copies to be removed');
}

/**
 * Ends the rehearsals for the sites from which these instances have been taken over. The instances are about
 * to start, and may need the memory that the copies use.
 * @param step A step name that is unique within the opcode.
 */
export async function endRehearsals(ctx: RunContext, step: string, uuids: readonly string[]): Promise<void> {
  const sites = await ctx.learn('rehearsed-sites', () => [
    ...new Set(uuids.flatMap((uuid) => ctx.state.get('site_replicas', uuid)?.site ?? [])),
  ]);
  for (const [at, site] of sites.entries()) await endRehearsal(ctx, `${step}-${at}`, site);
}
