/**
 * Turns a request into the instance, disks and NICs to create, and chooses their nodes. It changes nothing.
 */

import { hasDisks } from '../../../../config/disk-templates.ts';
import { dataDisks } from '../../../../config/disks/state-disks.ts';
import { nicLink } from '../../../../config/firewall/nic-link.ts';
import { hypervisorTraits, withoutDispensable } from '../../../../config/hypervisors/index.ts';
import { levelHas } from '../../../../config/levels.ts';
import type { Cluster, Disk, Instance, Params } from '../../../../config/model.ts';
import { fillBeParams, fillHvParams } from '../../../../config/params.ts';
import { firstEpoch } from '../../../../config/sites/removals.ts';
import type { NicLink } from '../../../../drivers/network/types.ts';
import { because } from '../../../../errors/error-info.ts';
import type { RunContext } from '../../../engine/op-context.ts';
import { wrongInput } from '../../../params.ts';
import { leastMemory } from '../../../planning/ballooning.ts';
import { nodesNotHeld } from '../../../planning/opportunistic.ts';
import { pickNamed, pickNode } from '../../../planning/pick-node.ts';
import { obeyPolicy, policySubject, violationsIn } from '../../../planning/policy-check.ts';
import { newRuleProblem } from '../../../planning/rule-check.ts';
import { needLikeSectors, unlikeSectors } from '../../../planning/sector-sizes.ts';
import { OpError } from '../../../types.ts';
import { needRunInProgress } from '../../burnin/runs.ts';
import { checkDevices } from '../../common/device-check.ts';
import { checkExclusive } from '../../common/exclusive-check.ts';
import { clusterOf, findInstance, groupOfNode, needNetwork, refuseBlacklisted } from '../../common/lookup.ts';
import { checkCpuMask, checkHvConflicts, checkHvParams } from '../../common/param-check.ts';
import { devicesOfNew } from '../../device/copied-devices.ts';
import { checkPciBus, tieDevices } from '../../device/instance-devices.ts';
import { requestedPool } from '../../disk/requested-pool.ts';
import { inDiskOrder, missingStateDisks, withFirmwareDefaults } from '../../disk/state-disks.ts';
import type { PassedOver } from '../../move/target-check.ts';
import { nicInProject, nodesOutsideProject } from '../../project/project-limits.ts';
import { withCommunication } from '../communication.ts';
import { planDisks, planNics } from '../instance-spec.ts';
import {
  grantMachine,
  hasMachineRecords,
  machineField,
  modelsToKeep,
  withSerials,
} from '../machine/new-machine.ts';
import { checkFilters, checkNics } from '../nic-check.ts';
import { osParamTexts } from '../os-check.ts';
import { type CreateParams, checkSecondNode } from './create-params.ts';
import { isNewSystem } from './data-source.ts';
import { templateForSingleNode } from './default-template.ts';
import { withoutDefaults } from './identify-defaults.ts';

type NewInstance = Omit<Instance, 'serial_no' | 'ctime' | 'mtime' | 'owner' | 'guarded' | 'owner_log'>;

/** What will be created. It is recorded in the Raft log, so it is plain data. */
export interface Plan {
  readonly instance: NewInstance;
  readonly disks: readonly Omit<Disk, 'serial_no' | 'ctime' | 'mtime'>[];
  readonly node_name: string;
  readonly boot: number;
  /** The first value of the instance's epoch, the counter of its ownership changes. Undefined means 1. */
  readonly epoch?: number;
  readonly memory_mib: number;
  /** A warning from placement. It is '' if there is none, and undefined in plans of older releases. */
  readonly warning?: string;
  /**
   * A warning that explains why the instance does not get a hypervisor setting that new instances usually
   * get.
   */
  readonly hypervisor_warning?: string;
  /** The hypervisor parameters including the defaults, for the node to check. */
  readonly hvparams: Params;
  readonly nics: readonly NicLink[];
  /** A warning about the instance policy violations that the request asked to ignore, or null. */
  readonly ignored: string | null;
  /** The reservation (a "forthcoming" instance) that the new instance replaces. */
  readonly reserved?: Pick<Plan, 'instance' | 'disks'>;
}

/**
 * Checks the request against the cluster and chooses the nodes. Call it inside `ctx.learn`, which records the
 * plan for a leader that resumes the job.
 */
export async function makePlan(ctx: RunContext, asked: CreateParams, passed: PassedOver = []): Promise<Plan> {
  const { state } = ctx;
  const all_nics = asked.instance_communication
    ? withCommunication(state, asked.name, asked.nics)
    : asked.nics;
  const given = { ...asked, nics: all_nics.map((nic) => nicInProject(state, asked.project, nic)) };
  const cluster = clusterOf(state);
  if (findInstance(state, given.name))
    throw new OpError('OpPrereqError', `instance ${given.name} already exists`, 'already_exists');
  if (given.skein_burnin) needRunInProgress(state, given.skein_burnin);
  const chosen = given.disk_template ?? (given.snode === null ? templateForSingleNode(state) : null);
  const disk_template = enabled('disk template', chosen, cluster.enabled_disk_templates);
  checkSecondNode(given, disk_template);
  const hypervisor = enabled('hypervisor', given.hypervisor, cluster.enabled_hypervisors);
  if (!hasDisks(disk_template) && given.disks.length > 0)
    throw wrongInput(`the disk template diskless allows no disks, but the request has ${given.disks.length}`);
  if (hasDisks(disk_template) && given.disks.length === 0)
    throw wrongInput(`the disk template ${disk_template} needs at least one disk; use -s SIZE or --disk`);
  const os = given.os_type ?? '';
  const models = modelsToKeep(state, given.machine, { hypervisor, os, hvparams: given.hvparams });
  const named = ownHvParams(cluster, hypervisor, os, disk_template, {
    ...given,
    hvparams: { ...models, ...given.hvparams },
  });
  refuseBlacklisted(cluster, os);
  const inherits = {
    hypervisor,
    os,
    ...(given.machine && hasMachineRecords(state) && { machine: given.machine }),
  };
  const filled = fillHvParams(cluster, { ...inherits, hvparams: named });
  const added = hypervisorTraits(hypervisor)?.confineNewInstance?.(filled, cluster.feature_level);
  const hvparams = { ...named, ...added?.params };
  const own = { hypervisor, os, hvparams, beparams: given.beparams };
  const be = fillBeParams(cluster, own);
  checkCpuMask(cluster, own);
  checkHvConflicts(cluster, { ...own, ...inherits, name: given.name, disk_template });
  if (be.minmem > be.maxmem)
    throw wrongInput(`minmem (${be.minmem} MiB) is larger than maxmem (${be.maxmem} MiB)`);

  const requests = inDiskOrder([...given.disks, ...missingStateDisks(hvparams, given.disks)]);
  const group =
    given.group_name === null
      ? null
      : state.list('groups').find((each) => each.name === given.group_name || each.uuid === given.group_name);
  if (group === undefined)
    throw new OpError(
      'OpPrereqError',
      `there is no node group ${JSON.stringify(given.group_name)}`,
      'unknown_entity',
      because('not-found', { kind: 'group', name: String(given.group_name) }),
    );
  const tags = [...new Set(given.tags)].sort();
  const wrong_rule = newRuleProblem(state, { kind: 'instance', uuid: given.name, add: tags, remove: [] });
  if (wrong_rule !== null) throw wrongInput(wrong_rule);
  const uuid = given.uuid ?? ctx.draw.uuid();
  const networks = given.nics.map(({ network }) => ({
    network: network === null ? null : needNetwork(state, network).uuid,
  }));
  const born = {
    admin_state: 'down',
    admin_state_source: 'admin',
    ...(given.project && { project: given.project }),
    ...(given.skein_burnin && { burnin: given.skein_burnin }),
    ...(given.forthcoming && { forthcoming: true as const }),
  } as const;
  const asked_devices = devicesOfNew(ctx, given);
  const passed_through = asked_devices.length > 0 && { devices: asked_devices };
  checkPciBus(state, { ...own, ...passed_through });
  const wanted = {
    instance: {
      ...own,
      ...born,
      ...passed_through,
      uuid,
      name: given.name,
      disk_template,
      tags,
      nics: networks,
    },
    // An adopted volume needs no free space.
    disks: requests.map(({ size_mib, adopt, params, role }) => ({
      size: adopt === undefined ? size_mib : 0,
      ...(params && { params }),
      ...(role && { role }),
    })),
    starts: given.start,
  };
  const subject = policySubject(be, {
    disks_mib: dataDisks(requests).map((disk) => disk.size_mib),
    nic_count: given.nics.length,
    disk_template,
  });
  // A wrong pool name must not be reported as a lack of space in the default pool.
  for (const { params = {} } of requests) requestedPool(state, disk_template, params);
  const locked = given.opportunistic_locking ? nodesNotHeld(state, ctx.job) : [];
  const { node, second, warning } =
    given.pnode !== null
      ? await pickNamed(ctx, wanted, given.pnode, given.snode)
      : await pickNode(ctx, wanted, group?.uuid ?? null, given.ignore_ipolicy ? null : subject, locked, [
          ...nodesOutsideProject(state, given.project),
          ...passed,
        ]);
  checkExclusive(ctx, node.uuid, wanted.instance);
  const violations = violationsIn(cluster, groupOfNode(state, node.uuid), subject);
  const ignored = given.is_test_copy ? null : obeyPolicy(given.name, violations, given.ignore_ipolicy);

  const made = { uuid, name: given.name, sub_directory: given.file_storage_dir };
  const nodes = second === null ? null : [node.uuid, second.uuid];
  // A copy for a test or a rehearsal only borrows the serial numbers, so that they stay free for a restore.
  const borrows = given.is_test_copy || given.rehearsal;
  const wish = borrows ? given.machine : given.machine && grantMachine(state, given.machine, uuid);
  const numbered = borrows ? requests : withSerials(requests, wish);
  const disks = planDisks(state, node.uuid, disk_template, made, numbered, nodes, () => ctx.draw.uuid());
  if (second !== null) {
    const replicas = { primary: node.uuid, template: disk_template, disks };
    const unlike = unlikeSectors(ctx, replicas);
    if (given.pnode === null && unlike.has(second.uuid)) {
      const rarer = 2 * unlike.size > state.count('nodes') ? node : second;
      return makePlan(ctx, asked, [...passed, [rarer.uuid, 'has another sector size']]);
    }
    needLikeSectors(ctx, replicas, second.uuid);
  }
  const nics = planNics(state, given.nics, new Set(), ctx.draw);
  const group_there = groupOfNode(state, node.uuid);
  const osparams_private = osParamTexts(given.osparams_private ?? {});
  checkDevices(cluster, group_there, { ...own, name: given.name, disk_template, nics }, disks);
  checkNics(state, group_there, own.hypervisor, nics, given.conflicts_check);
  checkFilters(state, { name: given.name, hypervisor: own.hypervisor, nics });
  return {
    instance: {
      ...own,
      uuid,
      name: given.name,
      ...descriptionOf(cluster, given),
      ...(given.original_uuid && { original_uuid: given.original_uuid }),
      ...(given.rehearsal && { rehearsal: given.rehearsal }),
      ...machineField(
        state,
        wish,
        { uuid, ...(given.rehearsal && { rehearsal: given.rehearsal }) },
        disks,
        nics,
      ),
      primary_node: node.uuid,
      osparams: given.osparams,
      ...(Object.keys(osparams_private).length === 0 ? {} : { osparams_private }),
      disk_template,
      nics,
      ...born,
      disks: disks.map((disk) => disk.uuid),
      tags,
      ...(passed_through && { devices: tieDevices(ctx, asked_devices, node.uuid, uuid) }),
      ...(given.identify_defaults
        ? withoutDefaults(cluster, { ...own, osparams: given.osparams, nics })
        : {}),
    },
    disks,
    node_name: node.name,
    boot: node.boot,
    ...(firstEpoch(state, uuid) > 1 && { epoch: firstEpoch(state, uuid) }),
    memory_mib: leastMemory(state, { ...own, ...passed_through, tags }, node.uuid),
    warning,
    ...(added?.warning && { hypervisor_warning: added.warning }),
    hvparams: fillHvParams(cluster, { ...own, ...inherits }),
    ignored,
    nics: nics.map((nic) => nicLink(state, nic, group_there)),
  };
}

/**
 * Returns the instance's own hypervisor parameters. Only a new system gets extra settings by default, because
 * an already installed system expects the hardware that it had.
 */
function ownHvParams(
  cluster: Cluster,
  hypervisor: string,
  os: string,
  disk_template: string,
  given: CreateParams,
): Params {
  const asked = checkHvParams(hypervisor, given.hvparams);
  if (!isNewSystem(given.data_source)) return withoutDispensable(hypervisor, asked, cluster.feature_level);
  const hvparams = withFirmwareDefaults(cluster, { hypervisor, os, disk_template, hvparams: asked });
  const filled = fillHvParams(cluster, { hypervisor, os, hvparams });
  return { ...hvparams, ...hypervisorTraits(hypervisor)?.forNewInstance?.(filled, cluster.feature_level) };
}

/**
 * Returns the given value, or the cluster's first enabled value if none is given. Throws if the value is not
 * enabled.
 */
function enabled(what: string, given: string | null, known: readonly string[]): string {
  const chosen = given ?? known[0];
  if (chosen !== undefined && known.includes(chosen)) return chosen;
  throw wrongInput(
    `${what} ${JSON.stringify(chosen ?? null)} is not enabled: expected one of ${known.join(', ')}`,
  );
}

/**
 * Returns the description, or drops it if the feature level is too low. A backup with a description must be
 * restorable at any feature level.
 */
export function descriptionOf(cluster: Cluster, given: CreateParams): Pick<Instance, 'description'> {
  const description = given.skein_description;
  return description && levelHas(cluster.feature_level, 'the description of an instance')
    ? { description }
    : {};
}
