/**
 * Runs a backup schedule once. Each instance gets a separate job, which backs it up and then applies the
 * retention.
 */

import type { StateView } from '../../../config/api.ts';
import { covers, retentionOf } from '../../../config/backups/backup-coverage.ts';
import type { BackupSchedule } from '../../../config/backups/backup-schedule.ts';
import { levelHas } from '../../../config/levels.ts';
import type { Instance, OpInput } from '../../../config/model.ts';
import { counted } from '../../../text/quantities.ts';
import { hasEnded, jobsText, problemOf, submitChildren } from '../../engine/child-jobs.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpCanceled } from '../../engine/op-result.ts';
import { cancelWanted } from '../../maintenance/hold.ts';
import { name, parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { clusterOf, needInstance } from '../common/lookup.ts';
import { needSchedule } from './schedule-edit.ts';

const parse = parser({ schedule_name: name });

/** The maximum number of backup jobs that a run has in the queue at a time. */
const batch_size = 100;
/**
 * The batches of a schedule that belongs to a project (a tenant) are smaller, because a project may have only
 * a limited number of jobs, and its users need some of them.
 */
const project_batch_size = 16;
const failures_named = 10;

/** Orders the instances round-robin by node, so that concurrent backups read from different hosts. */
function spreadOverNodes(instances: readonly Instance[]): readonly Instance[] {
  const by_node = [...Map.groupBy(instances, ({ owner }) => owner.node).values()];
  return by_node
    .flatMap((own) => own.map((instance, turn) => ({ instance, turn })))
    .sort((a, b) => a.turn - b.turn || a.instance.name.localeCompare(b.instance.name))
    .map(({ instance }) => instance);
}

function jobOf(
  state: StateView,
  { target, timezone, project }: BackupSchedule,
  instance: Instance,
): readonly OpInput[] {
  // A project's job uses the UUID, because the name may belong to another project's instance by the time the
  // job runs.
  const about = { instance_name: project === undefined ? instance.name : instance.uuid, target };
  const create = { OP_ID: 'OP_BACKUP_CREATE', ...about };
  const keep = retentionOf(state, instance, target);
  if (keep === null) return [create];
  const rules = Object.fromEntries(Object.entries(keep).map(([rule, count]) => [`keep_${rule}`, count]));
  // The pruning is tied to the UUID, because the job may wait for hours, and by then the name may belong to
  // another instance with other rules.
  const same = project === undefined &&
    levelHas(clusterOf(state).feature_level, 'the original UUID of an instance') && {
      if_instance: instance.uuid,
    };
  return [create, { OP_ID: 'OP_BACKUP_PRUNE', ...about, ...rules, timezone, ...same }];
}

/** Resolves with the names of the instances whose job did not succeed. */
async function runBatch(
  ctx: RunContext,
  step: string,
  schedule: BackupSchedule,
  uuids: readonly string[],
): Promise<readonly string[]> {
  const jobs = await ctx.learn(`instances-${step}`, () =>
    uuids
      .flatMap((uuid) => ctx.state.get('instances', uuid) ?? [])
      .filter(({ project }) => schedule.project === undefined || project === schedule.project)
      .map((one) => jobOf(ctx.state, schedule, one)),
  );
  return runJobs(ctx, step, schedule, jobs);
}

async function runJobs(
  ctx: RunContext,
  step: string,
  schedule: BackupSchedule,
  jobs: readonly (readonly OpInput[])[],
): Promise<readonly string[]> {
  if (jobs.length === 0) return [];
  const { project } = schedule;
  const owner =
    project && (await ctx.learn(`project-${step}`, () => ctx.state.get('projects', project)?.uuid ?? null));
  if (owner === null) throw new OpError('OpExecError', `project ${project} has been removed`, 'wrong_state');
  const ids = await submitChildren(
    ctx,
    step,
    jobs,
    `backup schedule ${schedule.name}`,
    schedule.parallel,
    owner,
  );
  const allEnded = (): boolean => ids.every((id) => hasEnded(ctx, id));
  await ctx.until(() => allEnded() || cancelWanted(ctx), undefined, `the backups in ${jobsText(ids)}`);
  if (await ctx.learn(`canceled-${step}`, () => cancelWanted(ctx))) {
    const time = ctx.wall();
    await ctx.commit(
      `cancel-${step}`,
      ids.map((job) => ({ type: 'job-cancel', time, job, or_ended: true })),
    );
    throw new OpCanceled();
  }
  const problems = await ctx.learn(`ends-${step}`, () => ids.map((id) => problemOf(ctx, id)));
  const failed: string[] = [];
  for (const [at, problem] of problems.entries()) {
    if (problem === null) continue;
    const ref = String(jobs[at]![0]!['instance_name'] ?? 'the configuration');
    const instance = (project && ctx.state.get('instances', ref)?.name) || ref;
    failed.push(instance);
    await ctx.log(`job ${ids[at]} for ${instance} failed: ${problem}`);
  }
  return failed;
}

export const backupScheduleRun: Opcode<ReturnType<typeof parse>> = {
  id: 'OP_BACKUP_SCHEDULE_RUN',
  version: 1,
  rights: 'cluster',
  waits_for_jobs: true,
  parse,
  summary: ({ schedule_name }) => summary('OP_BACKUP_SCHEDULE_RUN', schedule_name),
  locks: ({ schedule_name }) => [{ name: `schedule-run/${schedule_name}`, exclusive: true }],
  async run(ctx: RunContext, { schedule_name }) {
    const { schedule, uuids, config } = await ctx.learn('instances', () => {
      const found = needSchedule(ctx.state, schedule_name);
      const covered = ctx.state.list('instances').filter((instance) => covers(ctx.state, found, instance));
      return {
        schedule: found,
        uuids: spreadOverNodes(covered).map(({ uuid }) => uuid),
        ...(found.project === undefined &&
          ctx.state.get('backup_targets', found.target)?.config_backup && { config: true }),
      };
    });
    ctx.intend((preview) => {
      for (const instance of uuids.map((uuid) => needInstance(ctx.state, uuid))) {
        const prunes = retentionOf(ctx.state, instance, schedule.target) !== null;
        const then = prunes ? ', then delete those of its backups that the retention no longer keeps' : '';
        const text = `back up instance ${instance.name} to ${schedule.target}${then}`;
        preview.add({ kind: prunes ? 'delete' : 'create', instance: instance.name, text });
      }
    });
    ctx.pointOfNoReturn();
    await ctx.log(`backing up ${counted(uuids.length, 'instance')} to ${schedule.target}`);
    const failed: string[] = [];
    const save_config = { OP_ID: 'OP_BACKUP_CONFIG', target: schedule.target, schedule_name };
    if (config) failed.push(...(await runJobs(ctx, 'config', schedule, [[save_config]])));
    const size = schedule.project === undefined ? batch_size : project_batch_size;
    for (let first = 0; first < uuids.length; first += size)
      failed.push(...(await runBatch(ctx, String(first), schedule, uuids.slice(first, first + size))));
    if (failed.length === 0) return { instances: uuids.length };
    const names = `${failed.slice(0, failures_named).join(', ')}${failed.length > failures_named ? ', …' : ''}`;
    throw new OpError(
      'OpExecError',
      `${failed.length} of ${counted(uuids.length + (config ? 1 : 0), 'backup')} failed: ${names}`,
    );
  },
};
