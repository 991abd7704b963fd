/**
 * Adds, removes and modifies the disks and NICs of an instance. New disks are created first, one Raft log
 * entry then commits the change, and removed disks are deleted last. For a running guest, devices are
 * unplugged before that entry and plugged in after it (device-plug.ts).
 */

import { isDeepStrictEqual } from 'node:util';
import type { Command } from '../../../config/commands.ts';
import { for_preview, type JobCommand, permitted } from '../../../config/copies/permitted.ts';
import { type Permit, permitWithoutProof } from '../../../config/copies/rule.ts';
import { detachedTemplate, hasDisks, isReplicated, usesDiskGate } from '../../../config/disk-templates.ts';
import type { Attached, Detached } from '../../../config/disks/apply-detached.ts';
import { dataDisks, stateDisks } from '../../../config/disks/state-disks.ts';
import {
  filter_names,
  isTrafficName,
  onlyTraffic,
  withoutTraffic,
} from '../../../config/firewall/filter-params.ts';
import { nicLink } from '../../../config/firewall/nic-link.ts';
import { diskSerial } from '../../../config/hypervisors/disk-serial.ts';
import type { Disk, Instance, Nic, Params } from '../../../config/model.ts';
import { addressesOf } from '../../../config/networks/pool.ts';
import { fillNicParams } from '../../../config/params.ts';
import type { NicLink } from '../../../drivers/network/types.ts';
import { invalidParameter } from '../../../errors/error-info.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { withEarlyAddresses } from '../../hooks/early-addresses.ts';
import { shorten, wrongInput } from '../../params.ts';
import type { PoolClaim } from '../../placement-types.ts';
import { claimNamedPoolSpace, needNamedPools } from '../../planning/pool-claims.ts';
import { needLikeSectors } from '../../planning/sector-sizes.ts';
import { OpError } from '../../types.ts';
import type { PlacedDisk } from '../../verbs/disk-verbs.ts';
import { checkDevices } from '../common/device-check.ts';
import {
  clusterOf,
  factsOfAny,
  findNetwork,
  groupOfNode,
  type InstanceFacts,
  instanceFacts,
} from '../common/lookup.ts';
import { refuseEarly } from '../common/refusals.ts';
import { adoptVolume } from '../disk/adoption.ts';
import { namedPoolOf, namesPlace, paramsOfCopy } from '../disk/copied-pool.ts';
import { diskToAttach } from '../disk/detached-disks.ts';
import { emptyDiskCommands, skipsEmptySpace } from '../disk/empty-space.ts';
import { announceRemoval, removeFormer } from '../disk/former-disks.ts';
import { makeNewDisks, type NewDisk, placed } from '../disk/new-disks.ts';
import { carriedParams, changeOwnParams, needLevelForParams } from '../disk/own-params.ts';
import { permitFor } from '../disk/secondary-permit.ts';
import { inDiskOrder, missingStateDisks, needsStateDisk, stateDiskChanges } from '../disk/state-disks.ts';
import { diskHomeOf } from '../disk/sub-directory.ts';
import { fitNewDisks } from '../disk/whole-volumes.ts';
import { nicInProject } from '../project/project-limits.ts';
import { refuseSnapshots } from '../snapshot/snapshot-lookup.ts';
import {
  type DiskRequest,
  deviceSchema,
  disk_fields,
  max_disks,
  max_nics,
  nic_fields,
  planDisks,
  planNics,
  readDisk,
  readNic,
} from './instance-spec.ts';
import { changeDevices, type DeviceChange, deviceChanges } from './modify/device-changes.ts';
import { keepsDevices, type Plugging, plug, unplug } from './modify/device-plug.ts';
import { awaitDown, refuseUnlessDown } from './need-down.ts';
import { checkFilters, checkNicRates, checkNics } from './nic-check.ts';

export const disk_changes = deviceChanges(
  deviceSchema({ ...disk_fields, uuid: { type: 'string' }, skein_from: { type: 'string' } }),
  'attach',
  'detach',
);
export const nic_changes = deviceChanges(deviceSchema(nic_fields));

export interface DeviceChanges {
  readonly disks: readonly DeviceChange[];
  readonly nics: readonly DeviceChange[];
  readonly conflicts_check: boolean;
}

/**
 * The planned device changes. The plan is stored with the job, so that a new leader can resume it, and must
 * therefore be plain data.
 */
export interface DevicePlan {
  readonly space?: readonly PoolClaim[];
  readonly facts: InstanceFacts;
  /** All disks and NICs of the instance after the change. Each list is null if it does not change. */
  readonly disks: readonly NewDisk[] | null;
  readonly nics: readonly Nic[] | null;
  /** The disks to create (`made`) and the disks to delete (`removed`). */
  readonly made: readonly NewDisk[];
  readonly removed: readonly PlacedDisk[];
  /**
   * The UUIDs of the mirrored disks in `made` that are hotplugged without any data. Undefined if there are
   * none.
   */
  readonly empty?: readonly string[];
  /**
   * The existing volumes that disks in `made` adopt instead of being created, by disk UUID. Undefined if
   * there are none.
   */
  readonly adopted?: Readonly<Record<string, string>>;
  /** The disks that are attached or detached with their data. Undefined if there are none. */
  readonly handed?: Required<Pick<Extract<Command, { type: 'disks-set' }>, 'attach' | 'detach'>>;
  /**
   * The disks that are created to become the detached disks, because a mirrored disk is detached by copying
   * it (apply-detached.ts). Undefined if there are none.
   */
  readonly loose?: readonly NewDisk[];
  /**
   * The source disk of each copy, by the copy's UUID. This covers the `loose` disks and the mirrored copies
   * of attached disks.
   */
  readonly sources?: Readonly<Record<string, PlacedDisk>>;
  /** The UUID of the secondary node, or null if the instance has no secondary replicas. */
  readonly second: string | null;
  /** The links of new or changed NICs, which the host must check. */
  readonly links: readonly NicLink[];
  /** Like `links`, for NICs of which only the rate limits or filters change. Undefined if there are none. */
  readonly limited?: readonly NicLink[];
  readonly report: readonly (readonly [string, unknown])[];
  readonly when: Plugging['when'];
  /**
   * The UUIDs of the devices to unplug from a running guest before the commit. `coming` lists the devices to
   * plug in after it. A changed NIC can be in both lists.
   */
  readonly leaving: readonly string[];
  /**
   * The NICs that change but stay plugged in. Their links are taken down before the commit. Undefined in
   * plans of older releases.
   */
  readonly cables?: readonly string[];
  readonly coming: readonly string[];
  /**
   * The devices that a running guest keeps until its next start. This is used instead of `removed` and
   * `handed.detach`. Undefined if there are none.
   */
  readonly retire?: Pick<Extract<Command, { type: 'devices-retire' }>, 'disks' | 'nics'>;
}

/**
 * Plans the device changes, or returns null if nothing changes. Call it inside `ctx.learn`.
 * @param hvparams The instance's own hypervisor parameters after the change. They may need new state disks,
 * which hold UEFI variables or TPM state.
 */
export function planDevices(
  ctx: RunContext,
  instance: Instance,
  given: DeviceChanges,
  { when, reconnects }: Plugging,
  hvparams: Params = instance.hvparams,
): DevicePlan | null {
  const adds_state = needsStateDisk(ctx.state, instance, hvparams);
  if (given.disks.length + given.nics.length === 0 && !adds_state) return null;
  // An instance that is only reserved (forthcoming) cannot attach or detach disks. It has no data to detach,
  // and would lose an attached disk when it is created.
  const hands = given.disks.some(({ verb }) => verb === 'attach' || verb === 'detach');
  const facts = (hands ? instanceFacts : factsOfAny)(ctx.state, instance.uuid);
  if (when === 'down' && !keepsDevices(given)) refuseUnlessDown(facts);
  const had = instance.disks.flatMap((uuid) => ctx.state.get('disks', uuid) ?? []).map(asNewDisk);
  const { node } = instance.owner;
  const second = had.flatMap(({ mirror }) => mirror?.nodes ?? []).find((uuid) => uuid !== node) ?? null;
  const disks =
    given.disks.length === 0 && !adds_state
      ? null
      : changeDisks(ctx, { ...instance, hvparams }, had, second, given.disks);
  const nics = given.nics.length === 0 ? null : changeNics(ctx, instance, given.nics);
  const new_nics = (nics?.after ?? []).filter((nic) => !hasAsIs(instance.nics, nic));
  const group = groupOfNode(ctx.state, node);
  checkDevices(
    clusterOf(ctx.state),
    group,
    { ...instance, hvparams, nics: nics?.after ?? instance.nics },
    disks?.after ?? had,
  );
  checkNics(ctx.state, group, instance.hypervisor, new_nics, given.conflicts_check);
  const limits_change = given.nics.some(({ fields }) => Object.keys(fields).some(isTrafficName));
  const limited = limits_change ? (nics?.after ?? []).filter((nic) => !new_nics.includes(nic)) : [];
  checkNicRates(clusterOf(ctx.state), group, limited);
  const kept = new Set(disks?.after.map(({ uuid }) => uuid));
  const { attach = [], loose = [], sources = {} } = disks ?? {};
  const later = when === 'next-start';
  const detach = later ? [] : (disks?.detach ?? []);
  const gained = (disks?.after ?? []).filter(({ uuid }) => !instance.disks.includes(uuid));
  const made = gained.filter(({ uuid }) => !attach.some((each) => each.uuid === uuid));
  const lost = disks === null ? [] : facts.disks.filter(({ spec }) => !kept.has(spec.uuid));
  refuseSnapshots(
    ctx.state,
    facts,
    'lose a disk',
    lost.map(({ spec }) => spec.uuid),
  );
  // A disk for UEFI or TPM state cannot be unplugged, and a running guest has it open even if that feature
  // has been turned off.
  if (stateDisks(had).some(({ uuid }) => disks !== null && !kept.has(uuid))) refuseUnlessDown(facts);
  const isDetached = (disk: string): boolean => disks?.detach.some(({ uuid }) => uuid === disk) === true;
  const removed = later ? [] : lost.filter(({ spec }) => !isDetached(spec.uuid));
  const lost_nics = nics === null ? [] : instance.nics.filter((nic) => !hasAsIs(nics.after, nic));
  if (nics !== null) checkFilters(ctx.state, { ...instance, nics: nics.after });
  const modeOf = (nic: Nic): string => fillNicParams(clusterOf(ctx.state), nic, group).mode;
  /**
   * Whether the NIC can stay plugged in, because from the guest's point of view only the other end of the
   * cable changes.
   */
  const stays = (nic: Nic): boolean => {
    const after = new_nics.find(({ uuid }) => uuid === nic.uuid);
    const switched = ['bridged', 'openvswitch'].includes(modeOf(nic));
    return (
      reconnects && switched && after !== undefined && modeOf(after) === modeOf(nic) && after.mac === nic.mac
    );
  };
  const uuids = (...devices: readonly { readonly uuid: string }[]): readonly string[] =>
    when === 'now' ? devices.map(({ uuid }) => uuid) : [];
  const empty = uuids(...dataDisks(made)).filter((uuid) => !sources[uuid] && !disks?.adopted[uuid]);
  needNamedPools(ctx, node, gained);
  if (second !== null)
    needLikeSectors(ctx, { primary: node, template: instance.disk_template, disks: made }, second);
  const created = made.filter(({ uuid }) => !disks?.adopted[uuid]);
  const plan: DevicePlan = {
    space: claimNamedPoolSpace(ctx, second === null ? [node] : [node, second], created),
    facts,
    disks: disks?.after ?? null,
    nics: nics && withEarlyAddresses(ctx, instance.uuid, nics.after),
    made,
    ...(skipsEmptySpace(ctx.state, facts) && { empty }),
    ...(disks && Object.keys(disks.adopted).length > 0 && { adopted: disks.adopted }),
    removed: [...removed.map(({ template, spec }) => ({ template, spec })), ...Object.values(sources)],
    second,
    links: new_nics.map((nic) => nicLink(ctx.state, nic, group)),
    ...(limits_change && { limited: limited.map((nic) => nicLink(ctx.state, nic, group)) }),
    report: [...(disks?.report ?? []), ...(nics?.report ?? [])],
    when,
    leaving: uuids(...lost.map(({ spec }) => spec), ...lost_nics.filter((nic) => !stays(nic))),
    cables: uuids(...lost_nics.filter(stays)),
    coming: uuids(...dataDisks(gained), ...new_nics),
    ...(later &&
      lost.length + lost_nics.length > 0 && {
        retire: {
          disks: lost.map(({ spec: { uuid } }) => ({ uuid, keep: isDetached(uuid) })),
          nics: lost_nics.map(({ uuid }) => uuid),
        },
      }),
  };
  if (attach.length + detach.length === 0) return plan;
  const handing = { ...plan, handed: { attach, detach }, loose, sources };
  refuseEarly(ctx, { type: 'batch', time: ctx.wall(), commands: deviceCommands(ctx, handing, for_preview) });
  return handing;
}

/** Whether `nics` contains a NIC that looks the same as `nic` to the guest. */
function hasAsIs(nics: readonly Nic[], nic: Nic): boolean {
  const seen = (each: Nic) => ({ ...each, name: null, nicparams: withoutTraffic(each.nicparams) });
  return nics.some((each) => isDeepStrictEqual(seen(each), seen(nic)));
}

function asNewDisk({ serial_no: _serial, ctime: _born, mtime: _changed, ...disk }: Disk): NewDisk {
  if (disk.mirror === undefined) return disk;
  // A command cannot contain these flags. Dropping them is safe, because `disks-set` does not change the
  // replicas of an existing disk.
  const { kept: _kept, activated: _activated, doubted: _doubted, ...mirror } = disk.mirror;
  return { ...disk, mirror };
}

/** An added disk that names no place goes to the named pool of the instance's first disk. */
function besideFirstDisk(
  { state }: RunContext,
  { disks, owner }: Instance,
  request: DiskRequest,
): DiskRequest {
  const first = state.get('disks', disks[0] ?? '');
  const pool = first && namedPoolOf(state, first, owner.node);
  if (pool === undefined || request.adopt !== undefined || namesPlace(request.params)) return request;
  return { ...request, params: { ...request.params, pool } };
}

function changeDisks(
  ctx: RunContext,
  instance: Instance,
  had: readonly NewDisk[],
  second: string | null,
  changes: readonly DeviceChange[],
) {
  const { disk_template } = instance;
  const check = ({ mode }: { readonly mode: string }): void => {
    if (usesDiskGate(disk_template) && mode === 'ro')
      throw wrongInput('the disk template mirror does not support read-only disks (mode=ro)');
  };
  if (!hasDisks(disk_template))
    throw new OpError(
      'OpPrereqError',
      `cannot add a disk to instance ${instance.name}: its disk template is diskless`,
      'wrong_state',
    );
  const mirrored = detachedTemplate(disk_template) !== disk_template;
  const attach: Attached[] = [];
  const detach: Detached[] = [];
  const loose: NewDisk[] = [];
  const sources: Record<string, PlacedDisk> = {};
  const adopted: Record<string, string> = {};
  const plan = (template: string, request: DiskRequest): NewDisk => {
    if (isReplicated(template) && second === null)
      throw new OpError(
        'OpPrereqError',
        `instance ${instance.name} has no secondary node for the new disk; assign one: skein instance replace-disks -n NODE ${instance.name}`,
        'wrong_state',
      );
    const nodes = isReplicated(template) ? [instance.owner.node, second!] : null;
    const home = diskHomeOf(ctx.state, instance);
    return planDisks(ctx.state, instance.owner.node, template, home, [request], nodes, () =>
      ctx.draw.uuid(),
    )[0]!;
  };
  const planCopy = (template: string, from: NewDisk): NewDisk => {
    const { size, mode, name } = from;
    // An attached disk is stored like the instance's other disks.
    const { storage: _former, ...carried } = carriedParams(from, template);
    const original = { ...from, pool: namedPoolOf(ctx.state, from, instance.owner.node) };
    const params = paramsOfCopy(ctx.state, original, template, {}, carried);
    const copy = plan(template, { size_mib: size, mode, name, params, serial: diskSerial(from.uuid) });
    sources[copy.uuid] = placed(instance.name, [from])[0]!;
    return copy;
  };
  const { removed, others } = stateDiskChanges(had, instance.hvparams, changes);
  const state = stateDisks(had).filter(({ uuid }) => !removed.includes(uuid));
  const changed = changeDevices('disk', dataDisks(had), max_disks - state.length, others, {
    take(disk, verb) {
      if (verb !== 'detach') return;
      const { uuid, name, mode } = disk;
      const copy = mirrored ? planCopy(detachedTemplate(disk_template), disk) : null;
      if (copy) loose.push(copy);
      detach.push({
        uuid,
        name,
        mode,
        ...(copy && { copy: { uuid: copy.uuid, logical_id: copy.logical_id } }),
      });
    },
    add(fields, index, verb) {
      if (verb === 'attach') {
        const { detached: _until_now, ...disk } = diskToAttach(ctx.state, fields);
        check(disk);
        const copy = mirrored ? planCopy(disk_template, disk) : null;
        attach.push({ uuid: disk.uuid, if_serial: disk.serial_no, ...(copy && { copy: copy.uuid }) });
        const device = copy ?? { ...asNewDisk(disk), instance: instance.uuid, iv_name: `disk/${index}` };
        return { device, shown: { size: disk.size, mode: disk.mode } };
      }
      const request = readDisk(fields, index);
      check(request);
      const device = plan(disk_template, besideFirstDisk(ctx, instance, request));
      if (request.adopt !== undefined) adopted[device.uuid] = request.adopt;
      return { device, shown: { size: request.size_mib, mode: request.mode } };
    },
    modify(disk, fields, index) {
      const { size, mode } = disk;
      if (fields.size !== undefined)
        throw wrongInput(
          `disk ${index}: the size cannot be set to ${shorten(fields.size)} here; to enlarge the disk: skein instance grow-disk ${instance.name} ${index} AMOUNT`,
        );
      const request = { ...readDisk({ size, mode, ...fields }, index), ...keptName(disk, fields) };
      check(request);
      const shown: Params = Object.fromEntries(
        (['mode', 'name'] as const).flatMap((key) => (key in fields ? [[key, request[key]]] : [])),
      );
      const params = changeOwnParams(`disk ${index}`, disk, request.params ?? {});
      needLevelForParams(clusterOf(ctx.state), params);
      const { params: _former, ...rest } = disk;
      const device = { ...rest, mode: request.mode, name: request.name, ...(params && { params }) };
      return { device, shown: { ...shown, ...request.params } };
    },
  });
  if (changed.after.length === 0)
    throw wrongInput(
      `cannot remove the last disk of instance ${instance.name}: the disk template ${disk_template} needs at least one`,
    );
  const kept = [...changed.after, ...state];
  const like = kept.map((disk) => ({ ...disk, params: carriedParams(disk, disk_template) }));
  const added = missingStateDisks(instance.hvparams, like).map((request) => plan(disk_template, request));
  const report = [...changed.report, ...removed.map((uuid) => [`disk/${uuid}`, 'remove'] as const)];
  return { after: inDiskOrder([...kept, ...added]), report, attach, detach, loose, sources, adopted };
}

/** A stored name that is not being changed stays, even if the rule for new names would refuse it. */
function keptName({ name }: Pick<Nic, 'name'>, fields: Readonly<Record<string, unknown>>) {
  return 'name' in fields ? {} : { name };
}

function changeNics(ctx: RunContext, instance: Instance, changes: readonly DeviceChange[]) {
  const { state, draw } = ctx;
  const drawn = new Set<string>();
  const plan = (fields: Record<string, unknown>, index: number): Nic =>
    planNics(state, [nicInProject(state, instance.project, readNic(fields, index))], drawn, draw)[0]!;
  return changeDevices<Nic>('nic', instance.nics, max_nics, changes, {
    add(fields, index) {
      const device = plan({ ...fields }, index);
      const { mac, ip, network } = device;
      const { mode, link } = fillNicParams(clusterOf(state), device, groupOfNode(state, instance.owner.node));
      return { device, shown: { mac, ip, mode, link, network } };
    },
    modify(nic, fields, index) {
      // `auto` is refused because a client may be repeating the NIC's creation parameters, without wanting a
      // new MAC address.
      if (fields.mac === 'auto')
        throw wrongInput(
          `nic ${index}: mac=auto is only valid for a new NIC; give an address, or use mac=generate`,
          invalidParameter('mac'),
        );
      const planned = plan({ ...fieldsOf(ctx, nic, fields), ...fields }, index);
      const place = nic.slot === undefined ? {} : { slot: nic.slot };
      const device: Nic = { ...planned, ...keptName(nic, fields), uuid: nic.uuid, ...place };
      const { mode, link, vlan, rate_in = 'default', rate_out = 'default' } = device.nicparams;
      const now = {
        name: device.name,
        mac: device.mac,
        ip: device.ip,
        network: device.network,
        mode,
        link,
        vlan,
        rate_in,
        rate_out,
        ...Object.fromEntries(filter_names.map((key) => [key, device.nicparams[key] ?? 'default'])),
      };
      const shown = Object.entries(now).filter(([key, value]) => key in fields && value !== undefined);
      return { device, shown: Object.fromEntries(shown) as Params };
    },
  });
}

/**
 * Returns the fields that a NIC keeps when it is modified. If it moves to another network, it loses its IP
 * addresses and its connection settings.
 */
function fieldsOf({ state }: RunContext, nic: Nic, fields: Readonly<Record<string, unknown>>) {
  const { mac, network, nicparams } = nic;
  const given = fields.network;
  const stays =
    given === undefined || (typeof given === 'string' && findNetwork(state, given)?.uuid === network);
  if (!stays) return { mac, ...onlyTraffic(nicparams) };
  const { link, ...rest } = nicparams;
  const own = fields.bridge === undefined && link !== undefined ? { ...rest, link } : rest;
  return { ...own, mac, network, ip: addressesOf(nic).join('+') };
}

/** The plan with the sizes that its new disks will really have. */
export async function fitDevices(ctx: RunContext, plan: DevicePlan): Promise<DevicePlan> {
  const { facts, disks } = plan;
  if (facts.forthcoming || disks === null) return plan;
  const created = plan.made.filter(({ uuid }) => plan.adopted?.[uuid] === undefined);
  const fitted = await fitNewDisks(ctx, facts.owner.node, facts.name, created);
  const withSize = (disk: NewDisk): NewDisk => fitted.find(({ uuid }) => uuid === disk.uuid) ?? disk;
  return { ...plan, made: plan.made.map(withSize), disks: disks.map(withSize) };
}

/** Runs the steps that come before the Raft log entry with {@link deviceCommands}. */
export async function prepareDevices(ctx: RunContext, plan: DevicePlan): Promise<void> {
  const { facts, made, removed, second, loose = [], sources = {} } = plan;
  if (facts.forthcoming || (plan.disks === null && plan.nics === null)) return;
  const changes = made.length + removed.length > 0 || plan.links.length > 0 || plan.handed !== undefined;
  if (changes && plan.when === 'down') await awaitDown(ctx, facts);
  for (const { uuid } of plan.handed?.attach ?? []) {
    const { exists, path } = await ctx.step(`find-${uuid}`, facts.owner.node, 'disk.info', { disk: uuid });
    if (!exists)
      throw new OpError(
        'OpPrereqError',
        `disk ${uuid} is missing on node ${facts.node_name}: ${path} does not exist`,
        'environment_error',
      );
  }
  const make = (disks: readonly NewDisk[], other: string | null): Promise<void> => {
    const from = disks.map(({ uuid }) => sources[uuid] ?? null);
    return makeNewDisks(ctx, facts, placed(facts.name, disks), facts.owner.node, other, from);
  };
  const created = made.filter(({ uuid }) => plan.adopted?.[uuid] === undefined);
  if (created.length > 0) await make(created, second);
  for (const disk of placed(facts.name, made)) {
    const volume = plan.adopted?.[disk.spec.uuid];
    if (volume !== undefined) await adoptVolume(ctx, facts.owner.node, disk, volume);
  }
  if (loose.length > 0) await make(loose, null);
  if (removed.length > 0) await announceRemoval(ctx, removed, holders(plan));
  await unplug(ctx, facts, plan.leaving, plan.cables ?? []);
}

function holders({ facts, second }: DevicePlan): readonly string[] {
  const others = facts.disks.flatMap((disk) => disk.others ?? []);
  return [...new Set([facts.owner.node, ...others, ...(second === null ? [] : [second])])];
}

/** The user has asked for the loss of a removed disk, but a detached one must keep its data. */
export async function permitDevices(ctx: RunContext, plan: DevicePlan | null): Promise<Permit> {
  const drops_replicas = plan?.handed?.detach.some(({ copy }) => copy !== undefined);
  return plan && drops_replicas
    ? permitFor(ctx, plan.facts, 'drop')
    : permitWithoutProof('asked', 'removed disks');
}

export function deviceCommands(
  ctx: RunContext,
  { facts, disks, nics, handed, retire, empty = [] }: DevicePlan,
  permit: Permit,
): readonly JobCommand[] {
  const { uuid, owner } = facts;
  const time = ctx.wall();
  return [
    ...(retire ? [{ type: 'devices-retire', time, uuid, if_epoch: owner.epoch, ...retire } as const] : []),
    ...(disks === null
      ? []
      : [permitted(permit, { type: 'disks-set', time, uuid, if_epoch: owner.epoch, disks, ...handed })]),
    ...emptyDiskCommands(facts, empty, time),
    ...(nics === null ? [] : [{ type: 'instance-nics', time, uuid, nics } as const]),
  ];
}

/** Runs the steps that come after the Raft log entry with {@link deviceCommands}. */
export async function clearDevices(ctx: RunContext, plan: DevicePlan): Promise<void> {
  if (plan.facts.forthcoming) return;
  if (plan.removed.length > 0) {
    const [owner, ...others] = holders(plan);
    await removeFormer(ctx, plan.removed, owner!, others);
  }
  for (const { uuid, copy } of plan.handed?.detach ?? [])
    await ctx.log(
      `detached disk ${uuid}${copy ? ` as the file disk ${copy.uuid}` : ''}; its data is kept (skein disk list)`,
    );
  for (const { uuid, copy } of plan.handed?.attach ?? [])
    if (copy)
      await ctx.log(
        `attached disk ${uuid} as the mirrored disk ${copy}; its secondary replica syncs in the background`,
      );
  if (plan.when === 'next-start')
    await ctx.log('the change takes effect at the next start (skein instance reboot)', 'warning');
  if (plan.retire)
    await ctx.log('the disks and addresses that the running guest still uses stay reserved until it stops');
  await plug(ctx, plan.facts, plan.coming);
  if (plan.when === 'now' && plan.made.some(({ mirror }) => mirror !== undefined))
    await ctx.log(
      `instance ${plan.facts.name} cannot fail over or migrate until the secondary replica of the new disk is in sync (skein instance list -o name,mirror)`,
    );
}
