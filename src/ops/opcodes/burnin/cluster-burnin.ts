/**
 * Supervises a burn-in, which tests the cluster with temporary guests. The command `skein cluster burnin`
 * submits the steps as ordinary jobs, and talks to the guests. This job waits until it is canceled, or until
 * the command has stopped submitting jobs. It then removes what the run has created. The clean-up therefore
 * survives the death of the command, of its host and of the leader.
 */

import { burnin_ready, burninName } from '../../../config/burnin/names.ts';
import type { Job } from '../../../config/model.ts';
import { runChild } from '../../engine/child-jobs.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { cancelWanted } from '../../maintenance/hold.ts';
import { troubleOf } from '../../maintenance/trouble.ts';
import { flag, integer, nullable, optional, parser, wrongInput } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { cancelOpen } from '../site/each-instance.ts';
import { cleanUp, leftoversOf } from './clean-up.ts';
import { jobsOfRun, needBurninLevel, run_uuid, supervisors, wrongState } from './runs.ts';

const parse = parser({
  run: nullable(run_uuid),
  /** If true, the job only removes what earlier runs have left behind. */
  clean_up: optional(flag, false),
  keep_instances: optional(flag, false),
  /** The `skein cluster burnin` command counts as dead if it submits no job for this many seconds. */
  idle_timeout: optional(integer(1, 3_600), 120),
});

/** A new leader needs a moment to receive a report from every node. */
const reports_timeout_ms = 10_000;
/** A node that has just returned accepts no instances for about a minute. */
const returning_timeout_ms = 5 * 60_000;
const earlier_clean_up_timeout_ms = 5 * 60_000;

const earlierRuns = ({ state, job }: RunContext): readonly Job[] =>
  supervisors(state).filter(({ id }) => id < job);

function needOnlyRun(ctx: RunContext): void {
  const runs = earlierRuns(ctx);
  const earlier = runs.find(({ cancel_requested }) => !cancel_requested) ?? runs[0];
  if (earlier === undefined) return;
  throw wrongState(
    earlier.cancel_requested
      ? `another burn-in is still cleaning up; see skein job watch ${earlier.id}`
      : `another burn-in is in progress; to end it: skein job cancel ${earlier.id}`,
  );
}

async function needAllHosts(ctx: RunContext): Promise<void> {
  const trouble = (): string | null => troubleOf(ctx.state, ctx.ports.live);
  const isReturning = (): boolean =>
    ctx.state.list('nodes').some(({ offline, health }) => !offline && health === 'returning');
  await ctx.until(() => trouble() === null, reports_timeout_ms, 'all nodes to be reachable');
  await ctx.until(() => !isReturning(), returning_timeout_ms, 'a returning node to accept instances');
  if (trouble() !== null) throw wrongState(`a burn-in needs every host, but ${trouble()}`);
}

/** The hosts are checked first, because an earlier clean-up cannot end while one of them is down. */
async function awaitEarlierCleanUp(ctx: RunContext): Promise<void> {
  const runs = earlierRuns(ctx);
  if (runs.length === 0 || runs.some(({ cancel_requested }) => !cancel_requested)) return;
  await needAllHosts(ctx);
  await ctx.until(
    () => earlierRuns(ctx).length === 0,
    earlier_clean_up_timeout_ms,
    'an earlier burn-in to finish its clean-up',
  );
}

async function supervise(ctx: RunContext, run: string, idle_s: number): Promise<void> {
  const isBusy = (): boolean => jobsOfRun(ctx.state, run).length > 0;
  const is_abandoned = await ctx.learn('ended', async () => {
    while (!cancelWanted(ctx)) {
      if (!(await ctx.until(() => cancelWanted(ctx) || isBusy(), idle_s * 1000))) return true;
      await ctx.until(() => cancelWanted(ctx) || !isBusy());
    }
    return false;
  });
  if (is_abandoned) await ctx.log(`the command has submitted no job for ${idle_s} s, so the burn-in ends`);
  // This job cancels itself too, because no guest can be created for a run whose job is being canceled.
  await cancelOpen(ctx, 'cancel', () => [ctx.job, ...jobsOfRun(ctx.state, run).map(({ id }) => id)]);
  await ctx.learn('canceled', () => ctx.until(() => !isBusy(), undefined, 'the jobs of the burn-in to end'));
}

/**
 * Adds a separate backup target for the run, so that the run writes nothing to the administrator's targets.
 */
async function addTarget(ctx: RunContext, run: string, node: string): Promise<void> {
  const { location } = await ctx.step('directory', node, 'burnin.directory', { run, remove: false });
  const op = {
    OP_ID: 'OP_BACKUP_TARGET_ADD',
    target: burninName(run),
    kind: 'local',
    location,
    node_name: node,
  };
  const { problem } = await runChild(ctx, 'target', op, 'a burn-in begins');
  if (problem === null) return;
  await ctx.step('no-directory', node, 'burnin.directory', { run, remove: true }, { tolerate_lost: true });
  throw new OpError(
    'OpExecError',
    `cannot add the backup target of the burn-in: ${problem}`,
    'environment_error',
  );
}

export const clusterBurnin: Opcode<ReturnType<typeof parse>> = {
  id: 'OP_CLUSTER_BURNIN',
  version: 1,
  rights: 'internal',
  waits_for_jobs: true,
  parse(input) {
    const given = parse(input);
    if (given.clean_up !== (given.run === null)) throw wrongInput('expected either run or clean_up');
    return given;
  },
  summary: () => summary('OP_CLUSTER_BURNIN', null),
  locks: () => [],
  async run(ctx: RunContext, given) {
    const { leader, leftovers } = await ctx.learn('check', async () => {
      needBurninLevel(ctx.state);
      if (!given.clean_up) await awaitEarlierCleanUp(ctx);
      needOnlyRun(ctx);
      if (!given.clean_up) await needAllHosts(ctx);
      return { leader: ctx.ports.leader(), leftovers: leftoversOf(ctx.state, given) };
    });
    ctx.answerIfDry(leftovers);
    ctx.pointOfNoReturn();
    if (given.run !== null) {
      await addTarget(ctx, given.run, leader);
      await ctx.log(burnin_ready);
      await supervise(ctx, given.run, given.idle_timeout);
    }
    await cleanUp(ctx, given);
    return null;
  },
};
