/**
 * Changes parameters of the cluster. Parameter sets are merged, and the value `default` resets one setting.
 */

import type { StateView } from '../../../config/api.ts';
import { cluster_parameter_list, clusterParameter } from '../../../config/cluster/cluster-parameters.ts';
import type { Command } from '../../../config/commands.ts';
import { poolOf, template_names, templatesWhere, volumeTemplate } from '../../../config/disk-templates.ts';
import { detachedInTheWay } from '../../../config/disks/apply-detached.ts';
import { shrinking } from '../../../config/ha/failover-timeout.ts';
import { hypervisor_names } from '../../../config/hypervisors/index.ts';
import { least_domain_secret_chars } from '../../../config/limits.ts';
import type { Cluster, Params } from '../../../config/model.ts';
import { namesSwitch } from '../../../config/nodes/node-switch.ts';
import { fillHvParams } from '../../../config/params.ts';
import { sameData } from '../../../config/store/canonical.ts';
import { checkDirectory } from '../../../config/validate.ts';
import { invalidParameter } from '../../../errors/error-info.ts';
import { parseSyslogAddress, syslog_address_hint } from '../../../text/syslog-address.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { clusterHooks, paramEnv } from '../../hooks/declare-hooks.ts';
import {
  flag,
  isObject,
  listOf,
  name,
  nullable,
  oneOf,
  optional,
  type Param,
  params,
  paramsByName,
  parser,
  text,
  wrongInput,
} from '../../params.ts';
import { admitChange, namesBallooning } from '../../planning/admit-change.ts';
import { needLoss } from '../../planning/loss-query.ts';
import { newViolators, violators } from '../../planning/policy-check.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { checkKeptDevices } from '../common/device-check.ts';
import { idle_cluster_params } from '../common/ignored-params.ts';
import { changedClusterIPolicy, ipolicyChange } from '../common/ipolicy-change.ts';
import { cluster_params, cluster_shared, clusterOf } from '../common/lookup.ts';
import {
  checkBeParams,
  checkDiskParamSets,
  checkHvConflicts,
  checkHvParamSets,
  checkNdParams,
  checkNicParams,
  mapValues,
  mergeByName,
  mergeParams,
  ownDiskParamSets,
} from '../common/param-check.ts';
import { changedState, state_params } from '../common/static-state.ts';
import { needLevelForDefaults } from '../disk/own-params.ts';
import { changedImageSources } from '../image/image-sources.ts';
import { networkCommands } from '../instance/communication.ts';
import { checkNicDefaults, checkNicRates } from '../instance/nic-check.ts';
import { openScreenWarning } from '../instance/open-console.ts';
import { image_source } from '../instance/os-image.ts';
import { readMacPrefix } from '../network/network-spec.ts';
import { changedSwitches, checkSwitches, createSwitches } from '../node/switch-change.ts';
import { checkNewDirectories } from '../storage/pool-steps.ts';
import { balancingChange, changedBalancing } from './balancing-change.ts';
import { changedCollectors, collector_params } from './collector-change.ts';
import { checkDefaultMemory, checkDefaults } from './defaults-check.ts';
import { checkHa, scalar_parameters } from './parameter-input.ts';
import { changedPool, uid_ranges } from './uid-pool.ts';

/** The parameters of one OS, by hypervisor. Null removes all parameters that were set for that hypervisor. */
type OsSets = { readonly [hypervisor: string]: Params | null };
const osHvp: Param<{ readonly [os: string]: OsSets }> = {
  expected: 'an object of OS names, each with an object of hypervisors, each with its parameters or null',
  required: true,
  read: (value) =>
    isObject(value) &&
    Object.values(value).every(
      (each) => isObject(each) && paramsByName.read(mapValues(each, (set) => set ?? {})) !== undefined,
    )
      ? (value as { readonly [os: string]: OsSets })
      : undefined,
};

type OsChange = readonly [what: 'add' | 'remove', os: string];
const osChanges: Param<readonly OsChange[]> = {
  expected: 'a list of pairs: "add" or "remove", and the name of an OS definition',
  required: true,
  read: (value) =>
    Array.isArray(value) && value.length <= 1_000 && value.every(isOsChange) ? value : undefined,
};

function isOsChange(pair: unknown): pair is OsChange {
  return (
    Array.isArray(pair) &&
    pair.length === 2 &&
    (pair[0] === 'add' || pair[0] === 'remove') &&
    name.read(pair[1]) !== undefined
  );
}

/** A network device as the kernel names it. */
const netdev: Param<string> = {
  expected: 'the name of a network device: at most 15 characters of A-Z, a-z, 0-9 and _.:-',
  required: true,
  read: (value) => (typeof value === 'string' && /^[A-Za-z0-9_.:-]{1,15}$/.test(value) ? value : undefined),
};

const parse = parser({
  force: optional(flag, false),
  ...scalar_parameters,
  // The parameters below are structured, or stricter than their type says.
  enabled_hypervisors: nullable(listOf(oneOf(...hypervisor_names), 16)),
  enabled_disk_templates: nullable(listOf(oneOf(...template_names), 16)),
  hvparams: nullable(paramsByName),
  os_hvp: nullable(osHvp),
  beparams: nullable(params),
  nicparams: nullable(params),
  ndparams: nullable(params),
  osparams: nullable(paramsByName),
  osparams_private_cluster: nullable(paramsByName),
  cluster_domain_secret: nullable(text),
  diskparams: nullable(paramsByName),
  mac_prefix: nullable(name),
  master_netdev: nullable(netdev),
  ha: nullable(params),
  admission_loss: nullable(name),
  balancing: nullable(balancingChange),
  ipolicy: nullable(ipolicyChange),
  hidden_os: nullable(osChanges),
  blacklisted_os: nullable(osChanges),
  uid_pool: nullable(uid_ranges),
  add_uids: nullable(uid_ranges),
  remove_uids: nullable(uid_ranges),
  zeroing_image: nullable(image_source),
  install_image: nullable(image_source),
  /** Ganeti's name for `volume_group_name`. */
  vg_name: nullable(text),
  reserved_lvs: nullable(listOf(text, 100)),
  nat_blocked: nullable(listOf(text, 256)),
  image_sources: nullable(paramsByName),
  ...state_params,
  ...collector_params,
  ...idle_cluster_params,
});

type ClusterParams = ReturnType<typeof parse>;
type Changes = Extract<Command, { type: 'cluster-set' }>['changes'];

export const clusterSetParams: Opcode<ClusterParams> = {
  id: 'OP_CLUSTER_SET_PARAMS',
  version: 2,
  rights: 'cluster',
  hooks: clusterHooks('cluster-modify', { env: paramEnv({ NEW_VG_NAME: 'vg_name' }) }),
  parse(input) {
    const given = parse(input);
    const idle = Object.keys(idle_cluster_params).some((key) => (input[key] ?? null) !== null);
    if (Object.entries(given).every(([key, value]) => key === 'force' || value === null) && !idle)
      throw wrongInput('OP_CLUSTER_SET_PARAMS: nothing to change: expected at least one parameter');
    for (const key of ['enabled_hypervisors', 'enabled_disk_templates'] as const) {
      if (given[key]?.length === 0)
        throw wrongInput(
          `OP_CLUSTER_SET_PARAMS: parameter ${key} is []: expected at least one`,
          invalidParameter(key),
        );
    }
    checkHa(given.ha ?? {});
    if (given.audit_syslog && parseSyslogAddress(given.audit_syslog) === null)
      throw wrongInput(`OP_CLUSTER_SET_PARAMS: parameter audit_syslog is invalid: ${syslog_address_hint}`);
    // The message does not repeat the value, because it may be most of the real secret. A value that is
    // already encrypted is always long enough.
    if (
      given.cluster_domain_secret !== null &&
      given.cluster_domain_secret.length < least_domain_secret_chars
    )
      throw wrongInput(
        `OP_CLUSTER_SET_PARAMS: cluster_domain_secret is too short: expected at least ${least_domain_secret_chars} characters`,
      );
    return {
      ...given,
      vg_name: null,
      volume_group_name: given.volume_group_name ?? given.vg_name,
      hvparams: given.hvparams && checkHvParamSets(given.hvparams),
      os_hvp: given.os_hvp && mapValues(given.os_hvp, checkOsSets),
      beparams: given.beparams && checkBeParams(given.beparams),
      nicparams: given.nicparams && checkNicParams(given.nicparams),
      ndparams: given.ndparams && checkNdParams(given.ndparams),
      diskparams: given.diskparams && checkDiskParamSets(given.diskparams),
    };
  },
  summary: () => summary('OP_CLUSTER_SET_PARAMS', null),
  locks: () => [cluster_shared, cluster_params],
  async run(ctx: RunContext, given) {
    const changes = await ctx.learn('changes', async () => {
      needLevelForDefaults(clusterOf(ctx.state), given.diskparams);
      if (given.admission_loss !== null) needLoss(ctx.state, given.admission_loss);
      for (const field of ['file_storage_dir', 'shared_file_storage_dir', 'volume_group_name'] as const)
        if (given[field] !== null) needNoDisksIn(ctx.state, field, given[field]);
      if (given.enabled_disk_templates !== null) needNoDetachedBut(ctx.state, given.enabled_disk_templates);
      if (given.enabled_disk_templates !== null) needNoVolumesBut(ctx.state, given.enabled_disk_templates);
      const ref = given.instance_communication_network;
      const instance_communication_network = ctx.state.get('networks', ref ?? '')?.name ?? ref;
      const wanted = changesOf(clusterOf(ctx.state), { ...given, instance_communication_network });
      const defaults = { ...clusterOf(ctx.state), ...wanted };
      if (given.hvparams || given.os_hvp || wanted.uid_pool)
        for (const instance of ctx.state.list('instances')) checkHvConflicts(defaults, instance);
      if (given.hvparams || given.nicparams || given.diskparams)
        for (const instance of ctx.state.list('instances')) checkKeptDevices(ctx.state, defaults, instance);
      if (given.nicparams) checkNicDefaults(ctx.state, defaults);
      const changed = { ...defaults, ha: clusterOf(ctx.state).ha };
      if (given.beparams || given.hvparams || given.os_hvp || namesBallooning(given.ndparams))
        await admitChange(ctx, 'cluster', changed);
      if (given.beparams) await checkDefaultMemory(ctx, changed, given.force);
      return wanted;
    });
    if (Object.keys(changes).length === 0) return null;
    await checkNewDirectories(ctx, changes);
    await checkDefaults(ctx, changes, given.force);
    const switches = namesSwitch(given.ndparams)
      ? await ctx.learn('switches', () => changedSwitches(ctx.state, { cluster: changes }))
      : [];
    await checkSwitches(ctx, switches);
    const { instance_communication_network: network } = changes;
    const before = network ? await ctx.learn('network', () => networkCommands(ctx, network)) : [];
    const cluster = clusterOf(ctx.state);
    const after = { ...cluster, ...changes, ha: cluster.ha };
    const warning = newViolators(violators(ctx.state, cluster), violators(ctx.state, after));
    // The warning is logged before the change. Afterwards, a new leader could no longer tell which instances
    // met the old policy.
    if (warning !== null) await ctx.log(warning, 'warning');
    for (const [hypervisor, changed] of Object.entries(given.hvparams ?? {})) {
      const defaults = fillHvParams(after, { hypervisor, os: '', hvparams: {} });
      const open_screen = openScreenWarning(defaults, changed);
      if (open_screen) await ctx.log(open_screen, 'warning');
    }
    if (given.ha?.['lease_ms'] === undefined && given.ha?.['guard_slack_ms'] === undefined) {
      await ctx.commit('set', [...before, { type: 'cluster-set', time: ctx.wall(), changes }]);
      await createSwitches(ctx, switches);
      return null;
    }
    const { margin_ms, meanwhile } = await ctx.learn('margin', () => {
      const { ha } = clusterOf(ctx.state);
      return {
        margin_ms: changes.ha?.margin_ms ?? ha.margin_ms,
        meanwhile: shrinking(ha, changes.ha ?? {}),
      };
    });
    const first = meanwhile === null ? {} : { margin_ms: meanwhile.margin_ms };
    await ctx.commit('set', [
      ...before,
      { type: 'cluster-set', time: ctx.wall(), changes: { ...changes, ha: { ...changes.ha, ...first } } },
    ]);
    await createSwitches(ctx, switches);
    if (meanwhile === null) return null;
    ctx.pointOfNoReturn();
    const seconds = Math.ceil(meanwhile.wait_ms / 1000);
    await ctx.log(
      `waiting ${seconds} s for the old, longer leases to expire; margin_ms is raised until then`,
    );
    await ctx.pause(meanwhile.wait_ms);
    await ctx.commit('settle', [{ type: 'cluster-set', time: ctx.wall(), changes: { ha: { margin_ms } } }]);
    return null;
  },
};

/**
 * Returns the fields of the cluster that change, with their new values.
 * @throws OpError `wrong_input` if a parameter is invalid.
 */
export function changesOf(cluster: Cluster, given: ClusterParams): Changes {
  const { hvparams, os_hvp, beparams, nicparams, ndparams, osparams, diskparams, ha, balancing, ...rest } =
    given;
  const { ipolicy, hidden_os, blacklisted_os, osparams_private_cluster, hv_state, disk_state, ...most } =
    rest;
  const {
    force: _,
    uid_pool,
    add_uids,
    remove_uids,
    enabled_data_collectors,
    data_collector_interval,
    instance_communication_network: network,
    ...plain
  } = most;
  const changes: Record<string, unknown> = Object.fromEntries(
    Object.entries(plain).filter(([, value]) => value !== null),
  );
  const merge = (key: 'beparams' | 'nicparams' | 'ndparams', set: Params | null): void => {
    if (set) changes[key] = mergeParams(cluster[key], set);
  };
  merge('beparams', beparams);
  merge('nicparams', nicparams);
  if (nicparams)
    checkNicRates({ ...cluster, nicparams: {} }, null, [
      { nicparams: mergeParams(cluster.nicparams, nicparams), network: null },
    ]);
  merge('ndparams', ndparams);
  if (hvparams) changes.hvparams = mergeByName(cluster.hvparams, hvparams);
  if (osparams) changes.osparams = mergeByName(cluster.osparams, osparams);
  if (osparams_private_cluster)
    changes.osparams_private_cluster = mergeByName(
      cluster.osparams_private_cluster ?? {},
      osparams_private_cluster,
    );
  if (diskparams)
    changes.diskparams = mergeByName(
      cluster.diskparams,
      ownDiskParamSets(diskparams, { ...cluster, ...changes }),
    );
  if (os_hvp) changes.os_hvp = changedOsHvp(cluster.os_hvp, os_hvp);
  if (given.image_sources)
    changes.image_sources = changedImageSources(cluster.image_sources ?? {}, given.image_sources);
  if (hidden_os) changes.hidden_os = changedList(cluster.hidden_os ?? [], hidden_os);
  if (blacklisted_os) changes.blacklisted_os = changedList(cluster.blacklisted_os ?? [], blacklisted_os);
  changes.uid_pool = changedPool(uid_pool ?? cluster.uid_pool ?? [], add_uids ?? [], remove_uids ?? []);
  // An unchanged value is left out, so that the command is valid at every feature level.
  for (const [key, { level }] of cluster_parameter_list)
    if (level !== undefined && sameData(changes[key], clusterParameter(cluster, key))) delete changes[key];
  if (network || (network === '' && cluster.instance_communication_network))
    changes.instance_communication_network = network;
  if (given.mac_prefix !== null) changes.mac_prefix = readMacPrefix(given.mac_prefix);
  Object.assign(changes, changedCollectors(cluster, enabled_data_collectors, data_collector_interval));
  if (ha) changes.ha = ha;
  if (balancing) changes.balancing = changedBalancing(cluster.balancing ?? null, balancing);
  if (ipolicy) changes.ipolicy = changedClusterIPolicy(cluster.ipolicy ?? {}, ipolicy);
  checkNetmask({ ...cluster, ...changes });
  return { ...changes, ...changedState(cluster, { hv_state, disk_state }) } as Changes;
}

function checkOsSets(sets: OsSets): OsSets {
  const checked = checkHvParamSets(mapValues(sets, (set) => set ?? {}));
  return mapValues(checked, (set, hypervisor) => (sets[hypervisor] === null ? null : set));
}

/**
 * Merges the per-OS hypervisor parameters. An OS is dropped when it has no parameters for any hypervisor
 * left.
 */
function changedOsHvp(
  before: Cluster['os_hvp'],
  given: { readonly [os: string]: OsSets },
): Cluster['os_hvp'] {
  const changed = mapValues(given, (sets, os) => {
    const merged = mergeByName(
      before[os] ?? {},
      mapValues(sets, (set) => set ?? {}),
    );
    return Object.fromEntries(Object.entries(merged).filter(([hypervisor]) => sets[hypervisor] !== null));
  });
  return Object.fromEntries(
    Object.entries({ ...before, ...changed }).filter(([, sets]) => Object.keys(sets).length > 0),
  );
}

/**
 * Refuses to change a storage directory or volume group that still contains disks. Nodes do not use disks
 * outside the configured directory, so those instances could no longer start.
 */
function needNoDisksIn(
  state: StateView,
  field: 'file_storage_dir' | 'shared_file_storage_dir' | 'volume_group_name',
  wanted: string,
): void {
  const { [field]: now } = clusterOf(state);
  // An invalid directory passes here, because it is refused with a more specific error when the change is
  // committed.
  const is_group = field === 'volume_group_name';
  if (wanted === now || (!is_group && checkDirectory(wanted) !== null)) return;
  const types: readonly string[] = templatesWhere((name) => poolOf(name)?.setting === field);
  const held = state
    .list('disks')
    .filter(
      ({ dev_type, logical_id, params }) =>
        types.includes(volumeTemplate(dev_type, logical_id)) &&
        (is_group ? (params?.['vg'] || now) === now : String(logical_id[1]).startsWith(`${now}/`)),
    )
    .map(({ instance, uuid }) => state.get('instances', instance)?.name ?? `detached disk ${uuid}`);
  if (held.length === 0) return;
  const names = [...new Set(held)];
  const more = names.length > 5 ? ` and ${names.length - 5} more` : '';
  throw new OpError(
    'OpPrereqError',
    `${field} cannot be changed to ${wanted}: these instances have disks in ${now}${is_group ? '' : ' and could no longer start'}: ${names.slice(0, 5).join(', ')}${more}`,
    'wrong_state',
    invalidParameter(field),
  );
}

/**
 * Refuses to disable the template of a detached disk. The state machine checks only the templates of
 * instances, and a detached disk has no instance.
 */
function needNoDetachedBut(state: StateView, enabled: readonly string[]): void {
  const disk = state.list('disks').find(({ detached, dev_type }) => detached && !enabled.includes(dev_type));
  if (disk === undefined) return;
  throw new OpError(
    'OpPrereqError',
    `disk template ${disk.dev_type} cannot be disabled: the cluster has ${detachedInTheWay(disk)}`,
    'wrong_state',
    invalidParameter('enabled_disk_templates'),
  );
}

/**
 * Refuses to disable the template of LVM volumes that disks of other templates are stored on. Nodes report on
 * the volume group only while that template is enabled.
 */
function needNoVolumesBut(state: StateView, enabled: readonly string[]): void {
  for (const { dev_type, logical_id, instance } of state.list('disks')) {
    const volumes = volumeTemplate(dev_type, logical_id);
    if (volumes === dev_type || enabled.includes(volumes)) continue;
    throw new OpError(
      'OpPrereqError',
      `disk template ${volumes} cannot be disabled: instance ${state.get('instances', instance)?.name} has disks with storage=lvm`,
      'wrong_state',
      invalidParameter('enabled_disk_templates'),
    );
  }
}

/** As in Ganeti, it is not an error to add a name that is present, or to remove one that is absent. */
function changedList(before: readonly string[], changes: readonly OsChange[]): readonly string[] {
  const names = new Set(before);
  for (const [what, os] of changes) {
    if (what === 'add') names.add(os);
    else names.delete(os);
  }
  return [...names].sort();
}

/**
 * Checks that the prefix length fits the address family of the master IP. Without a master IP, any length is
 * accepted.
 */
export function checkNetmask({
  master_ip,
  master_netmask,
}: Pick<Cluster, 'master_ip' | 'master_netmask'>): void {
  const most = master_ip.includes(':') ? 128 : 32;
  if (master_ip === '' || (master_netmask >= 1 && master_netmask <= most)) return;
  throw wrongInput(
    `parameter master_netmask is ${master_netmask}: expected a prefix length from 1 to ${most} for the master IP ${master_ip}`,
  );
}
