/**
 * Promotes standbys by force after a disaster at a paired cluster (the other site). A standby is the stopped
 * local copy of an instance of that site, and is written from the backups that it sends (recovery points). A
 * promotion makes it the primary instance. This never happens automatically; it is always an administrator's
 * decision.
 */

import { jobKey } from '../../../config/keys.ts';
import { isDamaged } from '../../../config/sites/comparison.ts';
import { isRemoved } from '../../../config/sites/life.ts';
import type { SiteReplica } from '../../../config/sites/replica.ts';
import { saysCannotRepair } from '../../../errors/released-messages.ts';
import { counted } from '../../../text/quantities.ts';
import { hasEnded, jobsText } from '../../engine/child-jobs.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { cancelWanted } from '../../maintenance/hold.ts';
import { flag, name, optional, parser, wrongInput } from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { type Chosen, choice_params, chooseReplicas, namesOf, replicaName, wrongState } from './chosen.ts';
import { awaitEach, type Child, cancelOpen, submitEach, throwFailures } from './each-instance.ts';
import { checkHere } from './local-check.ts';
import { warnOutOfSync } from './out-of-sync.ts';
import { contactSite } from './replica-handover.ts';
import { type ChosenPoint, choosePoint, type PointChoice, promotion_params } from './replica-promote.ts';
import { startPromoted } from './site-start.ts';
import { warnOfDamage } from './verify/for-promotion.ts';

const parse = parser({
  site_name: name,
  ...choice_params,
  ...promotion_params,
  ignore_peer: optional(flag, false),
});

type Given = ReturnType<typeof parse>;

/** How long to wait for a recovery point that has arrived to be applied. */
const receive_timeout_ms = 60_000;
/** After this time the start order no longer waits for an instance whose disks are still being written. */
const order_timeout_ms = 300_000;

function ageText(age_s: number): string {
  if (age_s < 120) return counted(Math.max(0, Math.round(age_s)), 'second');
  if (age_s < 7_200) return counted(Math.round(age_s / 60), 'minute');
  return age_s < 172_800
    ? counted(Math.round(age_s / 3_600), 'hour')
    : counted(Math.round(age_s / 86_400), 'day');
}

function pointText(ctx: RunContext, point: ChosenPoint | null): string {
  if (point === null) return 'its own disks, as they were when it last ran here';
  if (point.local)
    return `recovery point ${point.id}, which has its disks as they were when it last ran here`;
  if (point.time === null) return `recovery point ${point.id}`;
  return `recovery point ${point.id}, which is ${ageText(ctx.wall() - point.time)} old`;
}

async function choose(ctx: RunContext, given: Given): Promise<readonly Chosen[]> {
  const { state } = ctx;
  const site = given.site_name;
  // The other site is contacted first, because that exchange may complete a planned move of the instances,
  // which makes a promotion unnecessary.
  const answers =
    !given.ignore_peer && state.get('sites', site) !== undefined && (await contactSite(ctx, site)) === null;
  const chosen = chooseReplicas(state, given, ['standby', 'diverged']);
  if (given.point !== null && chosen.length > 1)
    throw wrongInput(
      'a recovery point belongs to one instance; name that instance, or choose the points with --before',
    );
  const theirs = chosen.filter(({ uuid }) => {
    const peer = state.get('site_replicas', uuid)?.peer;
    return peer?.role === 'primary' && !isRemoved(peer);
  });
  if (answers && theirs.length > 0)
    throw wrongState(
      `site ${site} answers, and is the primary of ${namesOf(theirs)}; run skein site switch there, which loses nothing, or use --ignore-peer`,
    );
  return chosen;
}

/**
 * Predicts which point a promotion would use. For damaged disks, the promotion would retry the repair, so the
 * result of the last attempt serves as the prediction.
 */
function foreseePoint(replica: SiteReplica, given: Given): PointChoice {
  const choice = choosePoint(replica, given);
  if ('problem' in choice || choice.point === null || !isDamaged(replica)) return choice;
  return replica.error && saysCannotRepair(replica.error, choice.point.id)
    ? { problem: replica.error }
    : choice;
}

/** Logs what a promotion would do, and fails if no instance could be promoted. */
async function preview(ctx: RunContext, given: Given, chosen: readonly Chosen[]): Promise<void> {
  const choices = await ctx.learn('points', () =>
    chosen.flatMap((one) => {
      const replica = ctx.state.get('site_replicas', one.uuid);
      return replica ? [{ name: one.name, ...foreseePoint(replica, given) }] : [];
    }),
  );
  const failures = choices.filter((choice) => 'problem' in choice);
  if (failures.length === choices.length) await throwFailures(ctx, failures, 'cannot be promoted');
  for (const choice of choices) {
    if ('problem' in choice) await ctx.log(`${choice.name} cannot be promoted: ${choice.problem}`, 'warning');
    else await ctx.log(`${choice.name} can continue from ${pointText(ctx, choice.point)}`);
  }
  const candidates = chosen.flatMap((one) => {
    const replica = ctx.state.get('site_replicas', one.uuid);
    const choice = replica && choosePoint(replica, given);
    if (!choice || 'problem' in choice) return [];
    return { ...one, point: choice.point?.id ?? null, start: given.start && replica.was_running };
  });
  const obstacles = await checkHere(ctx, candidates);
  for (const one of candidates.filter(({ uuid }) => obstacles.has(uuid)))
    await ctx.log(`${one.name} would not start: ${obstacles.get(one.uuid)}`, 'warning');
}

/**
 * Logs how the promoted instances differ from their originals. This runs after the starts, so that no check
 * can delay a start. A failed start reports its own cause.
 */
async function logDifferences(ctx: RunContext, chosen: readonly Chosen[]): Promise<void> {
  const promoted = chosen.flatMap((one) => {
    const replica = ctx.state.get('site_replicas', one.uuid);
    const start = ctx.state.get('instances', one.uuid)?.admin_state === 'up';
    return replica?.role === 'primary' ? { ...one, point: replica.promoted_from, start } : [];
  });
  await checkHere(ctx, promoted);
}

/**
 * Returns the receive jobs that can be canceled. A job that only checks, compacts or prunes must not delay
 * the promotion of a standby whose disks are complete.
 */
function needlessReceives({ state }: RunContext, chosen: readonly Chosen[]): readonly number[] {
  const complete = new Set<unknown>(
    chosen.map(({ uuid }) => uuid).filter((uuid) => state.get('site_replicas', uuid)?.applied),
  );
  return state
    .find('jobs', 'open')
    .filter(
      ({ ops: [op] }) => op!.input.OP_ID === 'OP_REPLICA_RECEIVE' && complete.has(op!.input['instance_uuid']),
    )
    .map(({ id }) => id);
}

async function logRemoved({ state, log }: RunContext, site: string): Promise<void> {
  const removed = state
    .list('site_replicas')
    .filter((one) => one.site === site && isRemoved(one) && state.get('instances', one.instance))
    .map((one) => ({ name: replicaName(state, one) }));
  if (removed.length > 0)
    await log(`instances that site ${site} has removed are promoted only by name: ${namesOf(removed)}`);
}

async function logPoints(ctx: RunContext, children: readonly Child[]): Promise<void> {
  for (const child of children) {
    const op = ctx.state.get('jobs', jobKey(child.job))?.ops[0];
    if (op?.status === 'success')
      await ctx.log(`${child.name} was promoted with ${pointText(ctx, op.result as ChosenPoint | null)}`);
  }
}

export const sitePromote: Opcode<Given> = {
  id: 'OP_SITE_PROMOTE',
  version: 1,
  rights: 'cluster',
  waits_for_jobs: true,
  parse(input) {
    const given = parse(input);
    if (given.point !== null && given.before !== null)
      throw wrongInput('point cannot be combined with before');
    return given;
  },
  summary: ({ site_name }) => summary('OP_SITE_PROMOTE', site_name),
  locks: () => [],
  async run(ctx: RunContext, given) {
    const { point, before, start } = given;
    if (!given.ignore_peer) await ctx.log(`checking whether site ${given.site_name} answers`);
    const chosen = await ctx.learn('instances', () => choose(ctx, given));
    await warnOfDamage(ctx, chosen);
    if (given.instances.length === 0) await logRemoved(ctx, given.site_name);
    if (ctx.state.get('jobs', jobKey(ctx.job))?.ops[ctx.op]?.input['dry_run'])
      await preview(ctx, given, chosen);
    ctx.pointOfNoReturn();
    const opFor = ({ uuid }: Chosen) => ({
      OP_ID: 'OP_REPLICA_PROMOTE',
      instance_uuid: uuid,
      point,
      before,
      start,
    });
    const children = await submitEach(ctx, 'promote', chosen, opFor, chosen.length);
    const isOver = (): boolean => cancelWanted(ctx) || children.every(({ job }) => hasEnded(ctx, job));
    const what = `the promotions in ${jobsText(children.map(({ job }) => job))} (see skein job why)`;
    await ctx.until(isOver, receive_timeout_ms, what);
    await cancelOpen(ctx, 'end-receives', () => needlessReceives(ctx, chosen));
    await ctx.until(isOver, order_timeout_ms, what);
    const failures = [
      ...(await startPromoted(ctx, 'start')),
      ...(await awaitEach(ctx, 'promote', children, what)),
      ...(await startPromoted(ctx, 'start-late')),
    ];
    await logPoints(ctx, children);
    await warnOutOfSync(ctx, null, chosen);
    await logDifferences(ctx, chosen);
    await throwFailures(ctx, failures, 'did not complete the promotion');
    return null;
  },
};
