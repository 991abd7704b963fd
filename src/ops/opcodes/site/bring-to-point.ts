/**
 * Brings a standby to the state of one of its recovery points, and creates the standby first if it does not
 * exist. A standby is the stopped copy of an instance that runs in a paired cluster (the other site). A
 * recovery point is a backup of that instance which the other site has sent.
 */

import type { StateView } from '../../../config/api.ts';
import { type JobCommand, permitted, withoutData } from '../../../config/copies/permitted.ts';
import type { Permit } from '../../../config/copies/rule.ts';
import { lossOfStandby } from '../../../config/copies/standby.ts';
import { jobKey } from '../../../config/keys.ts';
import type { LockRequest } from '../../../config/model.ts';
import { isDamaged } from '../../../config/sites/comparison.ts';
import { remembersRemovals } from '../../../config/sites/removals.ts';
import { max_warnings, type SiteReplica } from '../../../config/sites/replica.ts';
import { lastName, replicaName, spareName } from '../../../config/sites/standby-name.ts';
import { infoOf } from '../../../errors/error-info.ts';
import { lockedInstances } from '../../engine/guest-effects.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { commitIfAny, mayTakeStep } from '../../engine/optional-steps.ts';
import { shorten, wrongInput } from '../../params.ts';
import { OpError } from '../../types.ts';
import type { BackupRef } from '../../verbs/backup-verbs.ts';
import { nodeForTarget } from '../backup/target-lookup.ts';
import {
  diskLocks,
  findInstance,
  type InstanceFacts,
  instanceFacts,
  moveLocks,
  needInstance,
} from '../common/lookup.ts';
import { permitByReport } from '../common/report-permit.ts';
import { devicesOfStandby, leftOutDevices } from '../device/copied-devices.ts';
import { createInstance } from '../instance/create/instance-create.ts';
import { claimNameAndAddresses, hasOpenClaims } from './standby/claims.ts';
import { creationOf, standbyTemplate } from './standby/create.ts';
import { changeDisks, type DiskPlan, keepsLayout, planStandbyDisks } from './standby/disks.ts';
import { poolWarnings, standbyPools } from './standby/pools.ts';
import { isHostDown, leaveDeadHost } from './standby/relocate.ts';
import { machineChange, settingChanges } from './standby/setting-changes.ts';
import { type Point, standbySettings } from './standby/settings.ts';

export interface PointPlace {
  readonly backup: BackupRef;
  /** A node that can read the backup storage in which the recovery points are kept. */
  readonly node: string;
}

interface Update {
  readonly facts: InstanceFacts;
  readonly name: string;
  readonly warnings: readonly string[];
  readonly changes: readonly JobCommand[];
  /** Undefined in the plans of earlier releases. */
  readonly machine?: readonly JobCommand[];
  readonly disks: DiskPlan;
  readonly from: string | null;
  /**
   * True if the standby's disks may hold a complete state. The point is then verified first, so that a
   * damaged point cannot destroy that state.
   */
  readonly is_whole: boolean;
}

export interface BringOptions {
  /**
   * Whether the standby may be rebuilt on another node. It is false while a dead host may still return with
   * the standby's disks.
   */
  readonly may_rebuild?: boolean;
  /** True if the point's own files have just been verified. */
  readonly accepted?: boolean;
}

/**
 * Returns the locks for updating a standby. The lock on its UUID also protects it while the instance is
 * created or renamed.
 */
export function standbyLocks(state: StateView, uuid: string): readonly LockRequest[] {
  const instance = state.get('instances', uuid);
  const replica = state.get('site_replicas', uuid);
  const name = replica ? replicaName(state, replica) : (instance?.name ?? uuid);
  const spare = replica && !instance ? spareName(state, lastName(replica), uuid) : name;
  const stays = instance !== undefined && !isHostDown(state, instance.owner.node);
  return [
    { name: `replica/${uuid}`, exclusive: true },
    ...(spare === name ? [] : [{ name: `instance/${spare}`, exclusive: true }]),
    ...(stays ? diskLocks(state, name) : moveLocks(state, name, null)),
  ];
}

export function needStandby(state: StateView, uuid: string): SiteReplica {
  const replica = state.get('site_replicas', uuid);
  if (replica?.role === 'standby') return replica;
  throw new OpError('OpPrereqError', `instance ${replica?.folder ?? uuid} is not a standby`, 'wrong_state');
}

/**
 * Returns the backup that holds a recovery point, and a node that can read it. Call it inside `ctx.learn`.
 */
export function placePoint(ctx: RunContext, uuid: string, id: string): PointPlace {
  const { site, folder } = needStandby(ctx.state, uuid);
  const { target } = ctx.state.get('sites', site)!;
  const host = ctx.state.get('instances', uuid)?.owner.node;
  const node = nodeForTarget(ctx, target, host && ctx.ports.evidence(host) === null ? host : undefined);
  return { backup: { target, name: folder, id }, node };
}

export const cannotRepair = (id: string): string => `recovery point ${id} cannot repair them`;

async function verifyPoint(ctx: RunContext, uuid: string, id: string): Promise<void> {
  const { node, backup } = await ctx.learn('verify-node', () => placePoint(ctx, uuid, id));
  await ctx.step('verify', node, 'backup.verify', { ...backup, record: false }).catch((error: unknown) => {
    if (!(error instanceof OpError) || !isDamaged(ctx.state.get('site_replicas', uuid))) throw error;
    const text = `the standby's disks are damaged, and ${cannotRepair(id)}, so a new transfer is needed`;
    throw new OpError(error.kind, `${text}: ${error.message}`, error.ecode, infoOf(error));
  });
}

/** The proof is the step that has just found or verified the point. */
const permitFor = (ctx: RunContext, uuid: string, id: string): Permit =>
  permitByReport(ctx, () => lossOfStandby(ctx.state, needInstance(ctx.state, uuid), id));

async function createStandby(ctx: RunContext, uuid: string, point: Point): Promise<void> {
  const { state } = ctx;
  const settings = await ctx.learn('creation', () => {
    const replica = needStandby(state, uuid);
    const wanted = standbySettings(state, replica, point);
    // The standby is created under a name that the job has locked, and gets its final name at the end.
    const free = lockedInstances(state.get('jobs', jobKey(ctx.job))!).filter(
      (each) => !findInstance(state, each),
    );
    const name = free.find((each) => each === lastName(replica)) ?? free[0] ?? wanted.name;
    const template = standbyTemplate(state, replica.site, point.settings);
    const pools = standbyPools(state, replica.site, point.settings, template);
    return creationOf({ ...wanted, name }, point.settings, template, pools);
  });
  await ctx.log(`creating the standby instance ${settings.name}`);
  await createInstance(ctx, {
    ...settings,
    uuid,
    data_source: { kind: 'backup', fill: () => Promise.resolve() },
  });
}

function planUpdate(
  ctx: RunContext,
  uuid: string,
  point: Point,
  created: boolean,
  is_empty = created,
): Update {
  const { state } = ctx;
  const replica = { ...needStandby(state, uuid), ...(created && { created }) };
  const { applied, loading, points } = replica;
  const instance = needInstance(state, uuid);
  const wanted = standbySettings(state, replica, point);
  const disks = planStandbyDisks(ctx, instance, replica.site, point.settings);
  const from = loading?.to === point.id ? loading.from : applied;
  const ids = points.map(({ id }) => id);
  const is_forward = ids.slice(0, ids.indexOf(point.id)).includes(from ?? '');
  const saved_devices = wanted.machine?.devices;
  const devices = devicesOfStandby(state, instance, saved_devices);
  const lacking = leftOutDevices(state, saved_devices, { name: wanted.name, devices });
  return {
    facts: instanceFacts(state, uuid),
    name: wanted.name,
    warnings: [
      ...wanted.warnings,
      ...lacking,
      ...poolWarnings(state, replica.site, point.settings, instance),
    ].slice(0, max_warnings),
    changes: settingChanges(ctx, instance, wanted),
    machine: machineChange(ctx, instance, wanted),
    disks,
    from: is_forward && keepsLayout(instance, disks) ? from : null,
    // Disks without a recorded point may be complete too, such as those of a former primary.
    is_whole: isDamaged(replica) || applied !== null || !(is_empty || disks.interrupted),
  };
}

function renaming(ctx: RunContext, { name, facts }: Update): readonly JobCommand[] {
  const { uuid, owner } = facts;
  return name === facts.name
    ? []
    : [{ type: 'instance-rename', time: ctx.wall(), uuid, if_epoch: owner.epoch, name }];
}

async function write(ctx: RunContext, id: string, update: Update, created: boolean): Promise<void> {
  const { facts, from, name, warnings } = update;
  const { uuid, owner } = facts;
  const subject = () => ({ time: ctx.wall(), uuid, if_epoch: owner.epoch });
  const begin: JobCommand = {
    type: 'replica-load-begin',
    time: ctx.wall(),
    instance: uuid,
    id,
    from,
    created,
  };
  const overwrite = (permit: Permit): JobCommand =>
    permitted(permit, {
      type: 'instance-overwrite',
      ...subject(),
      by: `the writing of recovery point ${id}`,
    });
  await changeDisks(
    ctx,
    facts,
    update.disks,
    () => permitFor(ctx, uuid, id),
    (permit) => [begin, overwrite(permit), ...update.changes],
  );
  // The beginning of the load is recorded again, because a change of the disks may have erased that record.
  if (from === null) await ctx.commit('load-begin', [begin]);
  await ctx.step('load', owner.node, 'replica.load', { instance: uuid, id, from });
  for (const text of warnings) await ctx.log(`${name}: ${text}`, 'warning');
  // Without this, a later failure would roll back the creation, and remove an instance that the other site
  // relies on.
  if (created) ctx.pointOfNoReturn();
  await ctx.commit('loaded', [
    { type: 'replica-load-end', time: ctx.wall(), instance: uuid, id, warnings },
    withoutData({ type: 'instance-overwrite', ...subject(), by: null }),
    ...renaming(ctx, update),
    ...(update.machine ?? []),
  ]);
}

/**
 * Retries giving the standby its original name and addresses, which may have become free since the point was
 * written. A failure is only a warning, because the standby can take over from its original without them.
 */
export async function claimAgain(ctx: RunContext, uuid: string, id: string): Promise<void> {
  const { state } = ctx;
  if (!mayTakeStep(ctx, 'claim-node')) return;
  if (ctx.upcoming() === null && !(remembersRemovals(state) && hasOpenClaims(needStandby(state, uuid))))
    return;
  try {
    const { node, backup } = await ctx.learn('claim-node', () => placePoint(ctx, uuid, id));
    const point = await ctx.step('find', node, 'backup.find', backup);
    await claimNameAndAddresses(ctx, uuid, point);
    await commitIfAny(ctx, 'adjusted', () => {
      const update = planUpdate(ctx, uuid, point, false);
      const { changes, warnings } = update;
      return [
        { type: 'replica-adjusted', time: ctx.wall(), instance: uuid, warnings, yielded: false },
        ...changes,
        ...renaming(ctx, update),
      ];
    });
  } catch (error) {
    if (!(error instanceof OpError)) throw error;
    await ctx.log(`the standby's name and addresses were not updated: ${error.message}`, 'warning');
  }
}

/**
 * Writes the recovery point `id` to the standby's disks and settings. The job must hold `standbyLocks`. If
 * the standby had to be created, the job can no longer be rolled back afterwards.
 */
export async function bringToPoint(
  ctx: RunContext,
  uuid: string,
  id: string,
  { may_rebuild = true, accepted = false }: BringOptions = {},
): Promise<void> {
  const { state } = ctx;
  const host = await ctx.learn('standby', () => {
    const { folder, points } = needStandby(state, uuid);
    if (!points.some((point) => point.id === id))
      throw wrongInput(`instance ${folder} has no recovery point ${shorten(id)}`);
    return state.get('instances', uuid)?.owner.node ?? null;
  });
  const verify = () => verifyPoint(ctx, uuid, id);
  const is_empty =
    host === null ||
    (await leaveDeadHost(ctx, uuid, host, may_rebuild, verify, () => permitFor(ctx, uuid, id)));
  const place = await ctx.learn('point', () =>
    needStandby(state, uuid).applied === id ? null : placePoint(ctx, uuid, id),
  );
  if (place === null) return;
  const point = await ctx.step('find', place.node, 'backup.find', place.backup);
  await claimNameAndAddresses(ctx, uuid, point);
  if (host === null) await createStandby(ctx, uuid, point);
  const update = await ctx.learn('update', () => planUpdate(ctx, uuid, point, host === null, is_empty));
  if (update.is_whole && !(accepted && update.from !== null)) await verify();
  await write(ctx, id, update, host === null);
}
