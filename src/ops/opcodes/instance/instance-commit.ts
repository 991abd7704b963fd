/**
 * Plans the commit of a forthcoming instance, which turns a reservation of a name and of capacity into a real
 * instance with the reserved settings. Each attempt uses new disk UUIDs. Disks that a failed attempt left on
 * a lost host are therefore ordinary leftovers, and are never mistaken for the instance's disks.
 */

import { isDeepStrictEqual } from 'node:util';
import type { StateView } from '../../../config/api.ts';
import { dataDisks, stateDisks } from '../../../config/disks/state-disks.ts';
import { nicLink } from '../../../config/firewall/nic-link.ts';
import type { Instance, Params } from '../../../config/model.ts';
import { addressesOf, isWish } from '../../../config/networks/pool.ts';
import { fillBeParams, fillHvParams, fillNicParams, withoutMemoryAlias } from '../../../config/params.ts';
import { counted } from '../../../text/quantities.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { shorten, wrongInput } from '../../params.ts';
import { leastMemory } from '../../planning/ballooning.ts';
import { admitReserved, needUsableNode } from '../../planning/pick-node.ts';
import { OpError } from '../../types.ts';
import type { InstanceBackup } from '../../verbs/export-verbs.ts';
import { disksOf } from '../backup/instance-import.ts';
import {
  clusterOf,
  findInstance,
  groupOfNode,
  needGroup,
  needInstance,
  needNetwork,
  needNode,
  refuseBlacklisted,
} from '../common/lookup.ts';
import { checkHvParams } from '../common/param-check.ts';
import { type NewDisk, planNewDisks } from '../disk/new-disks.ts';
import { checkOwnParams } from '../disk/own-params.ts';
import { diskHomeOf } from '../disk/sub-directory.ts';
import { communicates } from './communication.ts';
import type { CreateParams } from './create/create-params.ts';
import { descriptionOf, type Plan } from './create/create-plan.ts';
import { grantMachine, machineField } from './machine/new-machine.ts';
import { osParamTexts } from './os-check.ts';
import { osImageIn } from './os-image.ts';

/**
 * Plans the instance that replaces the reservation. The request may specify the OS and its parameters even if
 * the reservation did not. Call it inside `ctx.learn`, which records the plan for a leader that resumes the
 * job.
 */
export async function planCommit(ctx: RunContext, given: CreateParams): Promise<Plan> {
  const { state } = ctx;
  const cluster = clusterOf(state);
  const found = findInstance(state, given.name);
  if (!found) throw wrongInput(`there is no forthcoming instance ${shorten(given.name)} to commit`);
  if (!found.forthcoming)
    throw new OpError(
      'OpPrereqError',
      `instance ${found.name} already exists; only a forthcoming instance can be committed`,
      'wrong_state',
    );
  const had = found.disks.flatMap((uuid) => state.get('disks', uuid) ?? []);
  refuseDifferences(state, given, found, dataDisks(had));
  refuseRecovered(found);
  const node = needUsableNode(needNode(state, found.owner.node));
  const second = had[0]?.mirror?.nodes[1] ?? null;
  if (second !== null) needUsableNode(needNode(state, second));
  const os = given.os_type ?? found.os;
  const osparams = { ...found.osparams, ...given.osparams };
  if (os === '' && osImageIn(osparams) === '' && given.data_source.kind === 'os' && had.length > 0)
    throw wrongInput(
      `instance ${found.name} was reserved without an OS; use -o OS, -O os-image=IMAGE or --no-install`,
    );
  refuseBlacklisted(cluster, os);
  const disks = planNewDisks(ctx, found, found.disk_template, node.uuid, second);
  const entered = asEntered(found);
  const osparams_private = { ...found.osparams_private, ...osParamTexts(given.osparams_private ?? {}) };
  const instance = {
    ...entered,
    ...descriptionOf(cluster, given),
    os,
    osparams,
    ...(Object.keys(osparams_private).length > 0 && { osparams_private }),
    disks: disks.map(({ uuid }) => uuid),
    ...machineField(
      state,
      given.machine && grantMachine(state, given.machine, found.uuid),
      found,
      disks,
      found.nics,
    ),
  };
  return {
    instance,
    disks,
    reserved: {
      instance: { ...entered, ...(found.machine && { machine: found.machine }), forthcoming: true },
      disks: had.map((disk, at) => ({ ...disks[at]!, uuid: disk.uuid, logical_id: disk.logical_id })),
    },
    node_name: node.name,
    boot: node.boot,
    memory_mib: leastMemory(state, instance, node.uuid),
    hvparams: fillHvParams(cluster, instance),
    nics: found.nics.map((nic) => nicLink(state, nic, groupOfNode(state, node.uuid))),
    ignored: null,
    warning: given.start ? await admitReserved(ctx, found) : '',
  };
}

/**
 * Adapts an import into a forthcoming instance. The backup provides the data, and also the OS if the
 * reservation has none.
 * @throws OpError if the reserved disks are too few or too small for the backup.
 */
export function intoReserved(state: StateView, asked: CreateParams, backup: InstanceBackup): CreateParams {
  const found = needInstance(state, asked.name);
  const all = found.disks.flatMap((uuid) => state.get('disks', uuid) ?? []);
  const lacking = stateDisks(backup.disks).find(
    ({ role, size }) => !all.some((disk) => disk.role === role && disk.size >= size),
  );
  if (lacking !== undefined)
    throw wrongInput(
      `the backup has the state disk ${lacking.name} of ${lacking.size} MiB, but the reservation does not; reserve it with -H ${lacking.role}=true`,
    );
  const disks = dataDisks(all);
  const needed = dataDisks(backup.disks).length;
  if (disks.length < needed)
    throw wrongInput(
      `the backup has ${counted(needed, 'disk')}, but the reservation has only ${disks.length}`,
    );
  disksOf(
    disks.map(({ size, mode, name }) => ({ size_mib: size, mode, name })),
    backup,
  );
  if (found.os !== '' || asked.os_type !== null) return asked;
  return {
    ...asked,
    os_type: backup.os,
    osparams: { ...backup.osparams, ...found.osparams, ...asked.osparams },
    osparams_private: { ...backup.osparams_private, ...found.osparams_private, ...asked.osparams_private },
  };
}

/**
 * @throws OpError if the reservation predates a cluster recovery, and so must not be added to the
 * configuration again.
 */
export function refuseRecovered(found: Instance): void {
  // A forthcoming instance gets `last_epoch` only from a cluster recovery. The Raft log entries that were
  // lost may have created the instance and started a guest with the first epoch (ownership counter), which a
  // commit would use again.
  if (found.last_epoch !== undefined)
    throw new OpError(
      'OpPrereqError',
      `instance ${found.name} was reserved before the cluster was recovered and may have been created since; remove it and add it again: skein instance remove ${found.name}`,
      'wrong_state',
    );
}

/**
 * Returns the fields of the instance that the `instance-add` command takes, without the `forthcoming` flag.
 */
export function asEntered(instance: Instance): Plan['instance'] {
  const { uuid, name, tags, primary_node, os, hypervisor, hvparams, beparams, osparams } = instance;
  const { osparams_private, admin_state, admin_state_source, disk_template, disks, nics } = instance;
  return {
    uuid,
    name,
    tags,
    primary_node,
    os,
    hypervisor,
    hvparams,
    beparams,
    osparams,
    admin_state,
    admin_state_source,
    disk_template,
    disks,
    nics,
    ...(osparams_private && { osparams_private }),
    ...(instance.devices && { devices: instance.devices }),
    ...(instance.project && { project: instance.project }),
    ...(instance.description && { description: instance.description }),
  };
}

/**
 * Compares the request with the reservation, because Ganeti's clients repeat all settings when they commit.
 * @throws OpError if a setting differs from the reserved one.
 */
function refuseDifferences(
  state: StateView,
  given: CreateParams,
  found: Instance,
  disks: readonly NewDisk[],
): void {
  function same(what: string, asked: unknown, reserved: unknown): void {
    if (asked === null || isDeepStrictEqual(asked, reserved)) return;
    throw wrongInput(
      `${what} is ${shorten(asked)}, but ${shorten(reserved ?? null)} was reserved; omit it, or remove the reservation and add it again: skein instance remove ${found.name}`,
    );
  }
  function sameParams(what: string, asked: Params, reserved: Params): void {
    for (const [key, value] of Object.entries(asked)) same(`${what}: ${key}`, value, reserved[key]);
  }
  function among(what: string, asked: readonly string[], reserved: readonly string[]): void {
    if (asked.some((each) => !reserved.includes(each))) same(what, asked, reserved);
  }
  const cluster = clusterOf(state);
  const group = groupOfNode(state, found.owner.node);
  const nodeName = (ref: string | null) => ref && needNode(state, ref).name;
  same('pnode', nodeName(given.pnode), nodeName(found.owner.node));
  same('snode', nodeName(given.snode), nodeName(disks[0]?.mirror?.nodes[1] ?? null));
  same('group_name', given.group_name && needGroup(state, given.group_name).name, group?.name);
  same('disk_template', given.disk_template, found.disk_template);
  same('project', given.project ?? null, found.project);
  same('hypervisor', given.hypervisor, found.hypervisor);
  if (disks.length > 0)
    same('file_storage_dir', given.file_storage_dir, diskHomeOf(state, found).sub_directory);
  sameParams('beparams', withoutMemoryAlias(given.beparams), { ...fillBeParams(cluster, found) });
  sameParams('hvparams', checkHvParams(found.hypervisor, given.hvparams), fillHvParams(cluster, found));
  among('tags', given.tags, found.tags);
  same('the number of disks', given.disks.length || null, disks.length);
  for (const [at, { params: own, ...asked }] of given.disks.entries()) {
    const { size, mode, name, params } = disks[at]!;
    const wanted = { ...checkOwnParams(`disk ${at}`, found.disk_template, own), ...asked };
    sameParams(`disk ${at}`, wanted, { ...params, size_mib: size, mode, name });
  }
  same('instance_communication', given.instance_communication || null, found.nics.some(communicates));
  const nics = given.nics.some(communicates) ? found.nics : found.nics.filter((nic) => !communicates(nic));
  same('the number of NICs', given.skein_no_nics ? 0 : given.nics.length || null, nics.length);
  for (const [at, { mac, name, network, ips, nicparams }] of given.nics.entries()) {
    const nic = nics[at]!;
    sameParams(
      `nic ${at}`,
      { ...nicparams, mac, name, network: network && needNetwork(state, network).uuid },
      { ...fillNicParams(cluster, nic, group), mac: nic.mac, name: nic.name, network: nic.network },
    );
    among(
      `nic ${at}: ip`,
      ips.filter((ip) => !isWish(ip)),
      addressesOf(nic),
    );
  }
}
