/**
 * Converts configuration objects to the specifications that drivers take, with inherited parameters filled in
 * and with disks and NICs in order. This file does no I/O.
 */

import type { StateView } from '../../../config/api.ts';
import { isShared, usesDrbd } from '../../../config/disk-templates.ts';
import { type DiskLimits, limitsIn } from '../../../config/disks/disk-limits.ts';
import { pausesOnError } from '../../../config/disks/switched.ts';
import { volumeSpec } from '../../../config/disks/volume.ts';
import { wantsCommonCpu } from '../../../config/hypervisors/common-cpu.ts';
import { generationId } from '../../../config/instances/generation-id.ts';
import { placeIn, serialOf } from '../../../config/instances/machine/record.ts';
import { levelHas } from '../../../config/levels.ts';
import type { CpuSupport, Instance, Network } from '../../../config/model.ts';
import { ratesIn } from '../../../config/networks/nic-rates.ts';
import { fillBeParams, fillHvParams, fillNicParams, paramsOfDisk } from '../../../config/params.ts';
import type { GuestMirror, GuestSpec } from '../../../drivers/hypervisor/types.ts';
import type { NicNetwork, NicSpec } from '../../../drivers/network/types.ts';
import type { DiskSpec } from '../../../drivers/storage/types.ts';
import { exclusiveOn } from '../../../ops/planning/exclusive.ts';

export type FilledParams = Record<string, string | number | boolean | null>;

/**
 * Returns the instance's disks in order. Throws if the instance refers to a disk that is not in the
 * configuration.
 */
export function diskSpecs(
  state: Pick<StateView, 'get'>,
  instance: Pick<Instance, 'name' | 'disks'>,
): readonly DiskSpec[] {
  return instance.disks.map((uuid, index) => {
    const disk = state.get('disks', uuid);
    if (!disk) throw new Error(`instance ${instance.name} refers to disk ${uuid}, which does not exist`);
    return volumeSpec(disk, instance.name, index);
  });
}

/** The I/O limits that a disk has on `node`. */
export function limitsOfDisk(
  state: Pick<StateView, 'get'>,
  uuid: string,
  node: string,
): DiskLimits | undefined {
  const disk = state.get('disks', uuid);
  return disk && limitsIn(paramsOfDisk(state, disk, node));
}

/**
 * Returns the NICs as they would be on `node`. That node's group determines how they connect to their
 * networks.
 */
export function nicSpecs(
  state: Pick<StateView, 'get'>,
  instance: Pick<Instance, 'nics' | 'machine'>,
  node: string,
): readonly NicSpec[] {
  const cluster = state.get('cluster', 'cluster');
  if (!cluster) throw new Error('this host has no cluster configuration');
  const group = state.get('groups', state.get('nodes', node)?.group ?? '');
  return instance.nics.map((nic, index) => {
    const { mode, link, vlan, ...limits } = fillNicParams(cluster, nic, group);
    const rates = ratesIn(limits);
    const { uuid, name, mac, ip, more_ips, slot } = nic;
    const own = { uuid, index, name, mac, ip, mode, link, vlan };
    const network = nic.network === null ? undefined : state.get('networks', nic.network);
    return {
      ...own,
      ...(rates && { rates }),
      ...(more_ips === undefined ? {} : { more_ips }),
      ...(slot === undefined ? {} : { wanted_slot: slot }),
      ...placeIn(instance.machine?.nics, uuid),
      ...(network === undefined ? {} : { network: networkOf(network) }),
    };
  });
}

function networkOf(all: Network): NicNetwork {
  const { name, uuid, network, gateway, network6, gateway6, mac_prefix, tags } = all;
  return { name, uuid, network, gateway, network6, gateway6, mac_prefix, tags };
}

/**
 * Builds the specification for starting a guest from the applied configuration. `hvparams` overrides
 * hypervisor parameters for this start only.
 * @param disk_paths The path of each disk on this host, as given by the storage driver.
 * @param mirrors For each mirrored disk, by UUID, where the writes to its replica are sent.
 */
export function guestSpec(
  state: Pick<StateView, 'get'>,
  instance: Instance,
  hvparams: FilledParams,
  disk_paths: readonly string[],
  mirrors: ReadonlyMap<string, GuestMirror> = new Map(),
): GuestSpec {
  const cluster = state.get('cluster', 'cluster');
  if (!cluster) throw new Error('this host has no cluster configuration');
  const backend = fillBeParams(cluster, instance);
  const { machine } = instance;
  const pauses_on_error = pausesOnError(state, instance, instance.owner.node);
  return {
    uuid: instance.uuid,
    name: instance.name,
    epoch: instance.owner.epoch,
    memory_mib: Number(backend['maxmem']),
    ...(backend.minmem < backend.maxmem ? { balloon: true } : {}),
    vcpus: Number(backend['vcpus']),
    hvparams: fillHvParams(cluster, { ...instance, hvparams: { ...instance.hvparams, ...hvparams } }),
    disks: diskSpecs(state, instance).map((disk, index) => {
      const mirror = mirrors.get(disk.uuid);
      const limits = limitsOfDisk(state, disk.uuid, instance.owner.node);
      const role = state.get('disks', disk.uuid)?.role;
      const own = {
        path: disk_paths[index]!,
        mode: disk.mode,
        uuid: disk.uuid,
        ...placeIn(machine?.disks, disk.uuid),
        ...(machine?.serials && { serial: serialOf(machine, disk.uuid) }),
        ...(role ? { role } : limits && { limits }),
      };
      if (usesDrbd(instance.disk_template)) return { ...own, shared: true, replicated: true };
      if (isShared(instance.disk_template)) return { ...own, shared: true };
      return mirror === undefined ? own : { ...own, mirror, ...(pauses_on_error && { pauses_on_error }) };
    }),
    nics: nicSpecs(state, instance, instance.owner.node),
    tags: instance.tags,
    protected: instance.guarded,
    ...(levelHas(cluster.feature_level, 'a VM generation ID') && {
      generation_id: generationId(cluster, instance),
    }),
    ...(machine && { system_uuid: machine.system_uuid }),
    ...(machine?.controllers && { controllers: machine.controllers }),
    ...(cluster.uid_pool && { uid_pool: cluster.uid_pool }),
    ...exclusiveOn(state, instance, instance.owner.node),
  };
}

/**
 * Adds the CPU data of the node's group, which the driver needs to resolve `cpu_type=common`. Nodes that are
 * down or drained are included, because they may come back.
 */
export function withGroupCpus(
  state: Pick<StateView, 'get' | 'list'>,
  node: string,
  guest: GuestSpec,
): GuestSpec {
  if (!wantsCommonCpu(guest.hvparams)) return guest;
  const group = state.get('nodes', node)?.group;
  const hosts = state.list('nodes').filter((other) => other.group === group && other.vm_capable);
  return {
    ...guest,
    group_cpus: hosts.flatMap(({ cpu_support = [] }): readonly CpuSupport[] => cpu_support),
  };
}
