/**
 * Changes an instance's parameters, disks and NICs, or converts its disks. What cannot be hotplugged changes
 * at its next start.
 */

import type { StateView } from '../../../../config/api.ts';
import type { Command } from '../../../../config/commands.ts';
import type { JobCommand } from '../../../../config/copies/permitted.ts';
import { for_preview } from '../../../../config/copies/permitted.ts';
import type { Permit } from '../../../../config/copies/rule.ts';
import { isReplicated, listTemplates } from '../../../../config/disk-templates.ts';
import { dataDisks } from '../../../../config/disks/state-disks.ts';
import { os_iso_params, usesCloudInit } from '../../../../config/instances/os-parameters.ts';
import { redactedParams } from '../../../../config/jobs/secrets.ts';
import type { Instance, InstanceDevice, Params } from '../../../../config/model.ts';
import { fillBeParams, fillHvParams } from '../../../../config/params.ts';
import { because } from '../../../../errors/error-info.ts';
import { isDryRun } from '../../../engine/dry-run.ts';
import type { RunContext } from '../../../engine/op-context.ts';
import { instanceHooks } from '../../../hooks/declare-hooks.ts';
import { modifiedInstance } from '../../../hooks/hook-subjects.ts';
import {
  flag,
  integer,
  name,
  nullable,
  oneOf,
  optional,
  params,
  parser,
  wrongInput,
} from '../../../params.ts';
import { admitReservation, built_in_allocator } from '../../../planning/pick-node.ts';
import { newViolations, obeyPolicy, policySubjectOf, violationsIn } from '../../../planning/policy-check.ts';
import { summary } from '../../../summary.ts';
import { type Opcode, OpError } from '../../../types.ts';
import { description } from '../../common/description.ts';
import { checkKeptDevices } from '../../common/device-check.ts';
import { checkExclusive } from '../../common/exclusive-check.ts';
import { file_driver } from '../../common/ignored-params.ts';
import {
  chosenLocks,
  clusterOf,
  diskLocks,
  groupOfNode,
  instance_ref,
  moveLocks,
  needInstance,
  refOf,
  refuseBlacklisted,
} from '../../common/lookup.ts';
import {
  changedParams,
  checkBeParams,
  checkCpuMask,
  checkHvConflicts,
  checkHvParams,
  mergeParams,
} from '../../common/param-check.ts';
import { refuseEarly } from '../../common/refusals.ts';
import { type DeviceChange, device_changes } from '../../device/device-params.ts';
import { checkPciBus, deviceLosses, planPassed } from '../../device/instance-devices.ts';
import { withAddedSizes } from '../../disk/adoption.ts';
import { type Conversion, conversionLocks, convertDisks, convertible } from '../../disk/instance-convert.ts';
import { waitForSync } from '../../disk/secondary-replica.ts';
import { sub_directory } from '../../disk/sub-directory.ts';
import { awaitEnforcement, nicEnforcers } from '../../firewall/enforcement.ts';
import { lostForwardWarnings, nicWarnings } from '../../firewall/filter-warnings.ts';
import { withNetworkDefault } from '../../image/cloud-init-params.ts';
import { changeWarnings } from '../../image/cloud-init-warnings.ts';
import { checkMedia } from '../../image/image-use.ts';
import { changePrimary } from '../../move/new-primary.ts';
import { holdQuotaFor } from '../../project/project-limits.ts';
import { communicationChanges } from '../communication.ts';
import {
  clearDevices,
  type DeviceChanges,
  type DevicePlan,
  deviceCommands,
  disk_changes,
  fitDevices,
  nic_changes,
  permitDevices,
  planDevices,
  prepareDevices,
} from '../instance-devices.ts';
import { instanceChanges } from '../machine/machine-changes.ts';
import { sharedUuid } from '../machine/new-machine.ts';
import { openScreenWarning } from '../open-console.ts';
import { neededOs } from '../os-check.ts';
import { osImageIn } from '../os-image.ts';
import { releaseUnused, servesRetiredNic } from '../retired-devices.ts';
import { trunkWarning } from '../trunk-warning.ts';
import { unusedDiscard } from '../unused-discard.ts';
import { unusedNicSettings } from '../unused-nic-settings.ts';
import { admitModified } from './admit-growth.ts';
import { later, type PlugWish, whenToPlug } from './device-plug.ts';
import { toChangeDisks } from './disk-intention.ts';
import { enrollCertificates } from './enroll-certificates.ts';
import { planResize, resizeGuest } from './live-resize.ts';
import { planMemory, setMemory } from './runtime-memory.ts';
import { changedHvParams, checkSettings, planTrial } from './settings-check.ts';
import { whenToAddState } from './state-disk-changes.ts';

const parse = parser({
  ...instance_ref,
  force: optional(flag, false),
  force_variant: optional(flag, false),
  ignore_ipolicy: optional(flag, false),
  nics: nic_changes,
  disks: disk_changes,
  beparams: optional(params, {}),
  runtime_mem: nullable(integer(1, 2 ** 31)),
  hvparams: optional(params, {}),
  disk_template: {
    ...nullable(oneOf(...convertible)),
    expected: `one of ${convertible.join(', ')} (conversion from or to diskless is not supported)`,
  },
  ext_params: optional(nullable(params), {}),
  file_driver,
  file_storage_dir: nullable(sub_directory),
  pnode: nullable(name),
  pnode_uuid: nullable(name),
  remote_node: nullable(name),
  remote_node_uuid: nullable(name),
  iallocator: nullable(built_in_allocator),
  os_name: nullable(name),
  skein_description: description,
  skein_devices: device_changes,
  osparams: nullable(params),
  osparams_private: nullable(params),
  wait_for_sync: optional(flag, true),
  offline: nullable(flag),
  conflicts_check: optional(flag, true),
  hotplug: nullable(flag),
  hotplug_if_possible: optional(flag, false),
  instance_communication: nullable(flag),
  skein_enroll_certificates: optional(flag, false),
});

interface SetParams extends DeviceChanges, PlugWish {
  readonly instance: string;
  readonly beparams: Params;
  readonly runtime_mem: number | null;
  readonly hvparams: Params;
  readonly osparams: Params;
  /** The private OS parameters, which are encrypted. */
  readonly osparams_private: Params;
  readonly os_name: string | null;
  readonly skein_description: string | null;
  /** The changes to the PCI and USB devices that it gets from its host. */
  readonly skein_devices: readonly DeviceChange[];
  readonly offline: boolean | null;
  readonly instance_communication: boolean | null;
  readonly ignore_ipolicy: boolean;
  readonly wait_for_sync: boolean;
  /**
   * If true, settings with which the instance could not start cause only a warning, and the OS definition is
   * not checked.
   */
  readonly force: boolean;
  readonly force_variant: boolean;
  /** The disk template conversion, or null if the disks are not converted. */
  readonly conversion: Conversion | null;
  /** The new primary node, or null if the instance stays on its node. */
  readonly pnode: string | null;
  /** Whether to add the Secure Boot certificates of 2023. */
  readonly skein_enroll_certificates: boolean;
}

type Changes = Omit<Extract<Command, { type: 'instance-set' }>['changes'], 'home'>;

export const instanceSetParams: Opcode<SetParams> = {
  id: 'OP_INSTANCE_SET_PARAMS',
  version: 4,
  hooks: instanceHooks('instance-modify', {
    subject: modifiedInstance,
    env({ input }) {
      const { disk_template, runtime_mem } = input;
      if (typeof runtime_mem === 'number') return { RUNTIME_MEMORY: String(runtime_mem) };
      return typeof disk_template === 'string' && disk_template !== ''
        ? { NEW_DISK_TEMPLATE: disk_template }
        : {};
    },
  }),
  rights: {
    kind: 'instance',
    verb: 'modify',
    params: [
      'disks',
      'nics',
      'disk_template',
      'beparams',
      'wait_for_sync',
      'osparams',
      'osparams_private',
      'osparams_secret',
      'force_variant',
      'os_name',
      'skein_description',
      'skein_enroll_certificates',
      'runtime_mem',
      'hotplug',
      'hotplug_if_possible',
    ],
    permit: (check, op) => ('disks' in op ? { ...op, disks: check.pinnedDisks(op) } : op),
  },
  parse(input) {
    const { instance_name, instance_uuid, osparams, osparams_private, ...others } = parse(input);
    osImageIn(mergeParams({}, osparams ?? {}), osparams_private);
    const {
      disk_template,
      remote_node,
      remote_node_uuid,
      iallocator,
      file_storage_dir,
      pnode_uuid,
      ext_params,
      ...rest
    } = others;
    const instance = refOf('instance_name', instance_name, instance_uuid);
    const second = remote_node_uuid ?? remote_node;
    if ((second !== null || iallocator !== null) && !isReplicated(disk_template ?? ''))
      throw wrongInput(
        `${second === null ? 'iallocator' : `remote_node ${second}`} is only valid when converting to the disk template ${listTemplates(isReplicated)}`,
      );
    if (second !== null && iallocator !== null)
      throw wrongInput('remote_node and iallocator cannot be combined');
    if (file_storage_dir !== null && disk_template === null)
      throw wrongInput(
        `file_storage_dir ${file_storage_dir} is only valid when converting to another disk template`,
      );
    if (Object.keys(ext_params ?? {}).length > 0 && disk_template === null)
      throw wrongInput('ext_params is only valid when converting to another disk template');
    const { ignore_ipolicy } = rest;
    const given: SetParams = {
      ...rest,
      instance,
      conversion: disk_template && {
        instance,
        disk_template,
        second,
        ignore_ipolicy,
        file_storage_dir,
        params: ext_params ?? {},
      },
      pnode: pnode_uuid ?? rest.pnode,
      osparams: osparams ?? {},
      osparams_private: osparams_private ?? {},
      beparams: checkBeParams(rest.beparams),
    };
    const nothing = [given.beparams, given.hvparams, given.osparams, given.osparams_private].every(
      (set) => Object.keys(set).length === 0,
    );
    const no_device =
      given.disks.length + given.nics.length + given.skein_devices.length === 0 &&
      given.instance_communication === null;
    const values = [given.runtime_mem, given.os_name, given.offline, given.skein_description];
    const no_set = nothing && no_device && values.every((value) => value === null);
    if (given.pnode !== null && (!no_set || given.conversion !== null))
      throw wrongInput('a new primary node cannot be combined with other changes');
    const is_empty = no_set && given.conversion === null && given.pnode === null;
    if (given.skein_enroll_certificates && !is_empty)
      throw wrongInput('adding Secure Boot certificates cannot be combined with other changes');
    if (is_empty && !given.skein_enroll_certificates)
      throw wrongInput('nothing to change: give at least one setting');
    if (!no_set && given.conversion !== null)
      throw wrongInput('a disk template conversion cannot be combined with other changes');
    return given;
  },
  summary: (given) => summary('OP_INSTANCE_SET_PARAMS', given.instance),
  locks(given, state) {
    if (given.pnode !== null) return moveLocks(state, given.instance, given.pnode);
    return given.conversion === null
      ? diskLocks(state, given.instance)
      : conversionLocks(state, given.conversion);
  },
  locksLeft: chosenLocks,
  effectOnGuest: ({ pnode }) => (pnode === null ? 'none' : 'ownership'),
  async run(ctx: RunContext, asked) {
    if (asked.skein_enroll_certificates)
      return (await enrollCertificates(ctx, asked.instance)).map((added) => ['certificate', added]);
    const given = await withAddedSizes(ctx, await withNicChanges(ctx, asked));
    if (given.pnode !== null) {
      await changePrimary(ctx, given.instance, given.pnode, given.ignore_ipolicy);
      return [['pnode', given.pnode]];
    }
    if (given.conversion !== null) {
      await convertDisks(ctx, given.conversion);
      return [['disk_template', given.conversion.disk_template]];
    }
    const when = (await whenToAddState(ctx, given)) ?? (await whenToPlug(ctx, given.instance, given));
    const plan = await ctx.learn('plan', async () => {
      const instance = needInstance(ctx.state, given.instance);
      const hvparams = checkHvParams(instance.hypervisor, given.hvparams);
      const changes = { ...changesOf(instance, given, hvparams) };
      if (changes.osparams && !usesCloudInit(instance.osparams))
        changes.osparams = withNetworkDefault(ctx.state, changes.osparams);
      if (changes.os !== undefined && changes.os !== instance.os)
        refuseBlacklisted(clusterOf(ctx.state), changes.os);
      if (changes.hvparams !== undefined || changes.os !== undefined)
        checkHvConflicts(clusterOf(ctx.state), { ...instance, ...changes });
      if (changes.hvparams ?? changes.osparams ?? changes.osparams_private)
        checkMedia(ctx.state, { ...instance, ...changes });
      const devices = planDevices(ctx, instance, given, when, changes.hvparams);
      if (changes.hvparams !== undefined && devices === null)
        checkKeptDevices(ctx.state, clusterOf(ctx.state), { ...instance, ...changes });
      if (changes.hvparams !== undefined || changes.beparams !== undefined)
        checkCpuMask(clusterOf(ctx.state), { ...instance, ...changes });
      checkExclusive(ctx, instance.owner.node, { ...instance, ...changes }, instance);
      if (instance.forthcoming) await admitLarger(ctx, instance, changes, devices);
      const passed = planPassed(ctx, instance, given.skein_devices);
      const after = { ...instance, ...changes, ...passed, nics: devices?.nics ?? instance.nics };
      checkPciBus(ctx.state, after);
      const unused = [
        ...deviceLosses(ctx.state, instance.devices, after),
        ...instanceChanges(ctx.state, instance, after),
        ...('smbios_uuid' in hvparams ? sharedUuid(ctx.state, after) : []),
        ...unusedNicSettings(ctx.state, after.nics, instance.nics),
        ...unusedDiscard(after, instance),
        ...nicWarnings(ctx.state, after, instance.nics),
        ...lostForwardWarnings(ctx.state, instance.nics, after.nics),
      ];
      const cloud_init = [
        ...changeWarnings(ctx.state, instance, after, { ...given.osparams, ...given.osparams_private }),
      ];
      const paths_of = changedHvParams(ctx, instance, after);
      return {
        uuid: instance.uuid,
        changes,
        ...(passed && { passed: passed.devices }),
        ...(cloud_init.length > 0 && { cloud_init }),
        ...(unused.length > 0 && { unused }),
        ...nicEnforcers(ctx.state, instance, after.nics),
        ...(devices?.when === 'now' && servesRetiredNic(ctx.state, instance) && { releases: true }),
        devices,
        trunk: devices?.links.length
          ? trunkWarning(ctx.state, { ...instance, ...changes }, devices.nics ?? [])
          : null,
        ...(given.runtime_mem === null
          ? {}
          : {
              memory: planMemory(
                clusterOf(ctx.state),
                { ...instance, ...changes },
                given.runtime_mem,
                given.force,
              ),
            }),
        ignored: checkPolicy(ctx.state, instance, changes, devices, given.ignore_ipolicy),
        hvparams,
        start: {
          node: instance.owner.node,
          hypervisor: instance.hypervisor,
          disk_template: instance.disk_template,
          hvparams:
            Object.keys({ ...hvparams, ...paths_of }).length === 0
              ? {}
              : { ...fillHvParams(clusterOf(ctx.state), { ...instance, ...changes }) },
          paths_of,
          ...osToCheck({ ...instance, ...changes }, given),
          nics: [...(devices?.links ?? []), ...(devices?.limited ?? [])],
        },
        up: instance.admin_state === 'up',
        trial: planTrial(ctx, instance, after),
        ...(await admitModified(ctx, instance, after, given.runtime_mem)),
        resize: await planResize(ctx, instance, changes, given),
      };
    });
    const { start } = plan;
    let devices = plan.devices && (await fitDevices(ctx, plan.devices));
    const cannot_start = await checkSettings(ctx, start, plan.trial ?? {}, given.force);
    // The guest must not lose a working NIC for one that cannot be connected.
    if (cannot_start && devices?.when === 'now' && devices.links.length > 0) {
      if (given.disks.length > 0)
        throw wrongInput('the NICs cannot be hotplugged; change the disks in a separate command');
      const deferred = await ctx.learn('deferred-devices', () =>
        planDevices(ctx, needInstance(ctx.state, plan.uuid), given, later, plan.changes.hvparams),
      );
      devices = deferred && (await fitDevices(ctx, deferred));
    }
    ctx.foretell({ changed: { beparams: plan.changes.beparams, nics: devices?.nics ?? undefined } });
    if (devices !== null) ctx.intend(toChangeDisks(devices));
    // A dry run ends at the first step that would touch a disk or NIC, so it never reaches the commit. The
    // commands are therefore checked here.
    if (isDryRun(ctx))
      refuseEarly(ctx, {
        type: 'batch',
        time: ctx.wall(),
        commands: setCommands(ctx, plan, devices, for_preview),
      });
    if (devices !== null || plan.memory)
      await holdQuotaFor(ctx, plan.uuid, setCommands(ctx, plan, devices, for_preview));
    if (devices !== null) await prepareDevices(ctx, devices);
    // The balloon can only give the guest memory that is plugged in.
    const balloon_last = plan.resize?.args.memory !== undefined;
    if (plan.memory && !balloon_last) await setMemory(ctx, start.node, plan.memory);
    if (plan.warning) await ctx.log(plan.warning, 'warning');
    for (const warning of plan.unused ?? []) await ctx.log(warning, 'warning');
    if (plan.trunk) await ctx.log(plan.trunk, 'warning');
    const open_screen = openScreenWarning(start.hvparams, given.hvparams);
    if (open_screen) await ctx.log(open_screen, 'warning');
    await ctx.commit('set', setCommands(ctx, plan, devices, await permitDevices(ctx, devices)));
    ctx.pointOfNoReturn();
    if (plan.ignored) await ctx.log(plan.ignored, 'warning');
    for (const warning of plan.cloud_init ?? []) await ctx.log(warning, 'warning');
    const restart =
      os_iso_params.some((name) => name in given.osparams) ||
      [given.beparams, given.hvparams].some((set) => Object.keys(set).length > 0);
    if (plan.up && plan.passed)
      await ctx.log('the devices change at the next start (skein instance reboot)', 'warning');
    if (plan.up && restart && !plan.resize)
      await ctx.log('the new parameters take effect at the next start (skein instance reboot)', 'warning');
    if (plan.resize && Object.keys(given.hvparams).length > 0)
      await ctx.log(
        'the new hypervisor parameters take effect at the next start (skein instance reboot)',
        'warning',
      );
    if (devices !== null) await clearDevices(ctx, devices);
    if (devices !== null && plan.releases) await releaseUnused(ctx, devices.facts, start.node);
    await awaitEnforcement(ctx, plan);
    if (plan.resize) await resizeGuest(ctx, plan.resize);
    if (plan.memory && balloon_last) await setMemory(ctx, start.node, plan.memory);
    if (given.wait_for_sync && devices?.made.length) await waitForSync(ctx, devices.facts);
    return [
      ...(given.runtime_mem === null ? [] : [['runtime_memory', given.runtime_mem]]),
      ...(devices?.report ?? []),
      ...(plan.passed ? [['devices', plan.passed.map(({ pool }) => pool).join(', ') || 'none']] : []),
      ...changedParams('be', given.beparams),
      ...changedParams('hv', plan.hvparams),
      ...changedParams('os', given.osparams),
      ...changedParams('os_private', redactedParams(given.osparams_private)),
      ...(given.os_name === null ? [] : [['os', given.os_name]]),
      ...(given.skein_description === null ? [] : [['description', given.skein_description]]),
      ...(given.offline === null ? [] : [['admin_state', given.offline ? 'offline' : 'down']]),
    ];
  },
};

function setCommands(
  ctx: RunContext,
  {
    uuid,
    changes,
    passed,
  }: { readonly uuid: string; readonly changes: Changes; readonly passed?: readonly InstanceDevice[] },
  devices: DevicePlan | null,
  permit: Permit,
): readonly JobCommand[] {
  // After a hot-unplug, the commit requires that the instance's epoch (the counter of its ownership changes)
  // is unchanged. Otherwise the instance may have failed over in the meantime, and started elsewhere with the
  // unplugged devices.
  const if_epoch = devices?.when === 'now' ? devices.facts.owner.epoch : null;
  return [
    ...(Object.keys(changes).length === 0 && if_epoch === null
      ? []
      : [{ type: 'instance-set', time: ctx.wall(), uuid, if_epoch, changes } as const]),
    ...(devices === null ? [] : deviceCommands(ctx, devices, permit)),
    ...(passed ? [{ type: 'instance-devices', time: ctx.wall(), uuid, devices: passed } as const] : []),
  ];
}

/** Translates `instance_communication` into an additional NIC change. */
async function withNicChanges(ctx: RunContext, asked: SetParams): Promise<SetParams> {
  const { instance, instance_communication: wanted } = asked;
  if (wanted === null) return asked;
  const more = await ctx.learn('communication', () =>
    communicationChanges(ctx.state, needInstance(ctx.state, instance), wanted),
  );
  return { ...asked, nics: [...asked.nics, ...more] };
}

/**
 * Returns the OS and the parameters that the node must check. A parameter that the OS definition does not
 * accept would make the next installation fail, and that may be a repair.
 */
function osToCheck(
  after: Pick<Instance, 'os' | 'osparams' | 'osparams_private'>,
  { force, force_variant, os_name, osparams, osparams_private }: SetParams,
): { readonly os: string; readonly os_parameters?: readonly string[] } {
  const os = force ? '' : neededOs(os_name ?? '', force_variant);
  const os_parameters = Object.keys({ ...after.osparams, ...after.osparams_private }).filter(
    (key) => os_name !== null || Object.hasOwn(osparams, key) || Object.hasOwn(osparams_private, key),
  );
  if (force || os_parameters.length === 0) return { os };
  return { os: os || neededOs(after.os, true), os_parameters };
}

/**
 * Checks the capacity for a reserved (forthcoming) instance that grows. Shrinking is always allowed, even on
 * a node that has become too full for the instance.
 */
async function admitLarger(
  ctx: RunContext,
  before: Instance,
  { beparams = before.beparams }: Changes,
  devices: DevicePlan | null,
): Promise<void> {
  const cluster = clusterOf(ctx.state);
  const grows = fillBeParams(cluster, { beparams }).maxmem > fillBeParams(cluster, before).maxmem;
  if (!grows && !devices?.made.length) return;
  const disks = devices?.disks ?? before.disks.flatMap((uuid) => ctx.state.get('disks', uuid) ?? []);
  await admitReservation(ctx, { ...before, beparams }, disks);
}

/**
 * Checks the instance policy, but only if backend parameters, disks or NICs change. If only devices change,
 * existing violations are left for `cluster verify` to report. Both minmem and maxmem must be within the
 * policy.
 */
function checkPolicy(
  state: StateView,
  instance: Instance,
  { beparams }: Changes,
  devices: DevicePlan | null,
  ignore: boolean,
): string | null {
  if (beparams === undefined && devices === null) return null;
  const cluster = clusterOf(state);
  const group = groupOfNode(state, instance.owner.node);
  const changed = { ...instance, beparams: beparams ?? instance.beparams };
  const subject = {
    ...policySubjectOf(state, cluster, changed),
    ...(devices?.disks ? { disks_mib: dataDisks(devices.disks).map(({ size }) => size) } : {}),
    ...(devices?.nics ? { nic_count: devices.nics.length } : {}),
  };
  const least = { ...subject, memory_mib: fillBeParams(cluster, changed).minmem };
  const violations = [...violationsIn(cluster, group, subject), ...violationsIn(cluster, group, least)];
  const before = policySubjectOf(state, cluster, instance);
  const existing = beparams === undefined ? violationsIn(cluster, group, before) : [];
  return obeyPolicy(instance.name, newViolations(violations, existing), ignore);
}

function changesOf(instance: Instance, given: SetParams, hvparams: Params): Changes {
  const state = instance.admin_state;
  if (given.offline === true && state === 'up') {
    throw new OpError(
      'OpPrereqError',
      `instance ${instance.name} is running; stop it before marking it offline: skein instance shutdown ${instance.name}`,
      'wrong_state',
      because('instance-running', { instance: instance.name }),
    );
  }
  if (given.offline === false && state === 'up') {
    throw new OpError('OpPrereqError', `instance ${instance.name} is ${state}, not offline`, 'wrong_state');
  }
  const any = (set: Params): boolean => Object.keys(set).length > 0;
  return {
    ...(any(given.beparams) ? { beparams: mergeParams(instance.beparams, given.beparams) } : {}),
    ...(any(hvparams) ? { hvparams: mergeParams(instance.hvparams, hvparams) } : {}),
    ...(any(given.osparams) ? { osparams: mergeParams(instance.osparams, given.osparams) } : {}),
    ...(any(given.osparams_private)
      ? { osparams_private: mergeParams(instance.osparams_private ?? {}, given.osparams_private) }
      : {}),
    ...(given.os_name === null ? {} : { os: given.os_name }),
    ...(given.skein_description === null ? {} : { description: given.skein_description }),
    ...(given.offline === null
      ? {}
      : { admin_state: given.offline ? 'offline' : 'down', admin_state_source: 'admin' as const }),
  };
}
