/**
 * Rehearses a failover from a paired cluster (site) to this one. It boots temporary copies of the recovery
 * points, which are the backups that the other site has sent, in isolated networks. It records the result for
 * each instance, and removes the copies.
 */

import { fillHvParams } from '../../../../config/params.ts';
import { awaitChild, submitChildren } from '../../../engine/child-jobs.ts';
import { isDryRun } from '../../../engine/dry-run.ts';
import type { RunContext } from '../../../engine/op-context.ts';
import { flag, integer, name, optional, parser, shorten, wrongInput } from '../../../params.ts';
import { summary } from '../../../summary.ts';
import { type Opcode, OpError } from '../../../types.ts';
import { clusterOf } from '../../common/lookup.ts';
import { startInOrder } from '../../instance/start-order.ts';
import { type Chosen, choice_params, chooseReplicas, namesOf, transferSlots, wrongState } from '../chosen.ts';
import { throwFailures } from '../each-instance.ts';
import { checkHere } from '../local-check.ts';
import { promotion_params } from '../replica-promote.ts';
import { compareForRehearsal } from '../verify/for-rehearsal.ts';
import { cleanUp, copiesOf, submitCleanUp } from './clean-up.ts';
import { freeCopyName } from './copy-name.ts';
import { canIsolate } from './networks.ts';

const parse = parser({
  site_name: name,
  ...choice_params,
  point: promotion_params.point,
  before: promotion_params.before,
  boot_timeout: optional(integer(1, 3_600), 180),
  keep: optional(flag, false),
  /** If true, the job only removes what an earlier rehearsal has left behind. */
  clean_up: optional(flag, false),
});

type Given = ReturnType<typeof parse>;

interface Guest extends Chosen {
  readonly point: string | null;
  /** The name of the copy. Undefined in a job of an earlier release. */
  readonly copy_name?: string;
  /** The UUID of its copy. */
  copy?: string | undefined;
  error: string | null;
}

const copyName = (guest: Guest): string => guest.copy_name ?? `rehearsal.${guest.name}`;
const unfailed = (guests: readonly Guest[]): readonly Guest[] => guests.filter(({ error }) => error === null);

function choose(ctx: RunContext, given: Given): readonly Guest[] {
  const { state } = ctx;
  const { point, before } = given;
  const chosen = chooseReplicas(state, given, ['standby']);
  if (point !== null && chosen.length > 1)
    throw wrongInput(
      'a recovery point belongs to one instance; name that instance, or choose the points with --before',
    );
  const lack = `no ${point === null && before === null ? 'recovery point yet' : 'such recovery point'}`;
  const guests = chosen.map((one) => {
    const { points } = state.get('site_replicas', one.uuid)!;
    const found = points.findLast(({ id, time }) => id === (point ?? id) && time <= (before ?? time));
    const copy_name = freeCopyName(ctx, given.site_name, one.name);
    return { ...one, copy_name, point: found?.id ?? null, error: found ? null : `it has ${lack}` };
  });
  if (unfailed(guests).length === 0)
    throw wrongState(`there is ${lack} of ${namesOf(guests)}; see skein site status --points`);
  return guests;
}

/**
 * Also checks whether the standbys could start, which are the stopped instances that would take over in a
 * real failover. A copy has other networks and disks than its standby, so its boot does not prove that.
 */
async function withObstacles(ctx: RunContext, guests: readonly Guest[]): Promise<readonly Guest[]> {
  const obstacles = await checkHere(
    ctx,
    unfailed(guests).map((guest) => ({ ...guest, start: true })),
  );
  const checked = guests.map((guest) => ({ ...guest, error: obstacles.get(guest.uuid) ?? guest.error }));
  const failures = checked.flatMap((guest) =>
    guest.error === null ? [] : { name: guest.name, problem: guest.error },
  );
  if (isDryRun(ctx)) await throwFailures(ctx, failures, 'would fail the rehearsal');
  return checked;
}

async function copyAll(ctx: RunContext, site_name: string, guests: readonly Guest[]): Promise<void> {
  if (guests.length === 0) return;
  const ops = guests.map((one) => ({
    OP_ID: 'OP_REPLICA_COPY',
    site_name,
    instance_uuid: one.uuid,
    point: one.point,
    new_name: copyName(one),
  }));
  const slots = await ctx.learn('slots', () => transferSlots(ctx.state));
  await ctx.log(`copying the recovery points of ${namesOf(guests)}`);
  for (const one of guests)
    if (copyName(one) !== `rehearsal.${one.name}`)
      await ctx.log(`the copy of ${one.name} is named ${copyName(one)}`);
  const jobs = await submitChildren(ctx, 'copy', ops, `a rehearsal of site ${site_name}`, slots);
  for (const [at, guest] of guests.entries())
    guest.error = (await awaitChild(ctx, `copy-${at}`, jobs[at])).problem;
  const copies = new Map(
    await ctx.learn('copies', () =>
      copiesOf(ctx.state, site_name).map((copy) => [copy.name, copy.uuid] as const),
    ),
  );
  for (const guest of guests) guest.copy = copies.get(copyName(guest));
}

/** Resolves to the reason why the copy has not booted, or to null if it has. */
async function awaitBoot(ctx: RunContext, guest: Guest, deadline_s: number): Promise<string | null> {
  const instance = guest.copy ?? '';
  const wait = await ctx.learn('boot', () => {
    const copy = ctx.state.get('instances', instance);
    if (copy === undefined) return null;
    return {
      node: copy.owner.node,
      timeout_s: Math.max(0, deadline_s - ctx.wall()),
      has_agent: fillHvParams(clusterOf(ctx.state), copy)['use_guest_agent'] === true,
      lacks_nics: !canIsolate(copy.hypervisor),
    };
  });
  if (wait === null) return 'its copy was removed';
  if (wait.lacks_nics)
    await ctx.log(`${copyName(guest)} has no NICs, because only KVM has private networks`, 'warning');
  const args = {
    instance,
    timeout_s: wait.timeout_s,
    ...(!wait.has_agent && { until_write: true as const }),
  };
  try {
    const found = await ctx.step('ready', wait.node, 'instance.await-ready', args);
    if (found === 'ended') return 'it stopped while it was booting';
    if (found === 'silent') return 'it did not boot: it wrote nothing to its disks in time';
    const sign =
      found === 'agent'
        ? 'its guest agent answers'
        : `it writes to its disks${wait.has_agent ? ', but its guest agent does not answer' : ''}`;
    await ctx.log(`${guest.name} has booted from recovery point ${guest.point}: ${sign}`);
    return null;
  } catch (error) {
    if (error instanceof OpError) return error.message;
    throw error;
  }
}

async function bootAll(ctx: RunContext, given: Given, guests: readonly Guest[]): Promise<void> {
  const copies = guests.flatMap(({ copy }) => copy ?? []);
  const started = await startInOrder(ctx, 'start', copies, `a rehearsal of site ${given.site_name}`);
  const deadline_s = (await ctx.time()) + given.boot_timeout;
  for (const guest of guests)
    guest.error =
      started.find(({ uuid }) => uuid === guest.copy)?.problem ?? (await awaitBoot(ctx, guest, deadline_s));
}

async function record(ctx: RunContext, guests: readonly Guest[]): Promise<void> {
  for (const guest of guests) {
    const { uuid: instance, point } = guest;
    const error = guest.error?.slice(0, 1_000) ?? null;
    if (error !== null) await ctx.log(`${guest.name} has failed: ${error}`, 'warning');
    if (point !== null)
      await ctx.commit('record', [{ type: 'replica-rehearsed', time: ctx.wall(), instance, point, error }]);
  }
}

async function removeAll(ctx: RunContext, step: string, site: string): Promise<void> {
  const left = await cleanUp(ctx, step, site);
  if (left.length > 0)
    throw new OpError(
      'OpExecError',
      `${left.join(', ')} could not be removed; try again with skein site rehearse --clean-up ${site}`,
      'environment_error',
    );
}

async function rehearse(ctx: RunContext, given: Given): Promise<unknown> {
  const site = given.site_name;
  const guests = (await ctx.learn('instances', () => withObstacles(ctx, choose(ctx, given)))).map(
    (guest) => ({ ...guest }),
  );
  // The undo of this step submits the clean-up job, so any leader that rolls this job back after a failure or
  // a cancellation also cleans up.
  await ctx.commit('begin', [], [submitCleanUp(ctx, 'undo', site)]);
  await removeAll(ctx, 'earlier', site);
  await copyAll(ctx, site, unfailed(guests));
  await bootAll(ctx, given, unfailed(guests));
  const problems = await compareForRehearsal(ctx, site, guests);
  for (const guest of guests) guest.error = problems.get(guest.uuid) ?? guest.error;
  ctx.pointOfNoReturn();
  await record(ctx, guests);
  if (given.keep)
    await ctx.log(
      `the copies are kept as rehearsal.NAME; remove them with skein site rehearse --clean-up ${site}`,
    );
  else await removeAll(ctx, 'remove', site);
  const failed = guests.filter(({ error }) => error !== null);
  if (failed.length > 0)
    throw new OpError('OpExecError', `the rehearsal has failed for ${namesOf(failed)}`, 'environment_error');
  return guests.map((guest) => ({ name: guest.name, point: guest.point }));
}

export const siteRehearse: Opcode<Given> = {
  id: 'OP_SITE_REHEARSE',
  version: 1,
  rights: 'cluster',
  waits_for_jobs: true,
  parse(input) {
    const given = parse(input);
    const { point, before, keep, instances, tags } = given;
    if (point !== null && before !== null) throw wrongInput('point cannot be combined with before');
    if (given.clean_up && (keep || (point ?? before) !== null || instances.length + tags.length > 0))
      throw wrongInput('clean_up removes all copies of the site, so it takes no other choice');
    return given;
  },
  summary: ({ site_name }) => summary('OP_SITE_REHEARSE', site_name),
  locks: ({ site_name }) => [{ name: `rehearsal/${site_name}`, exclusive: true }],
  effectOnGuest: () => 'none',
  async run(ctx: RunContext, given) {
    if (!given.clean_up) return rehearse(ctx, given);
    if (!(await ctx.learn('site', () => ctx.state.get('sites', given.site_name) !== undefined)))
      throw new OpError('OpPrereqError', `there is no site ${shorten(given.site_name)}`, 'unknown_entity');
    await removeAll(ctx, 'remove', given.site_name);
    return null;
  },
};
