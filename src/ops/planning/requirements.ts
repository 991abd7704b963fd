/**
 * Pure functions that list what a guest requires of a host, as separate requirements that many guests share.
 * Each host checks the requirements in the background, and reports the keys of those that it does not meet.
 * From these keys any node can tell which guests are affected.
 */

import type { StateView } from '../../config/api.ts';
import { hasDisks } from '../../config/disk-templates.ts';
import { nicLink } from '../../config/firewall/nic-link.ts';
import { hypervisorHas } from '../../config/hypervisors/index.ts';
import { isSandboxed } from '../../config/hypervisors/kvm-values.ts';
import { usesCloudInit } from '../../config/instances/os-parameters.ts';
import { cluster_key } from '../../config/keys.ts';
import { type Kept, keep } from '../../config/memoize.ts';
import type { Instance, NodeGroup, Params } from '../../config/model.ts';
import { checkedBridges } from '../../config/networks/bridge-checks.ts';
import { ratesIn } from '../../config/networks/nic-rates.ts';
import { fillHvParams } from '../../config/params.ts';
import { poolOfDisk } from '../../config/storage/pools.ts';
import { communication_link } from '../../drivers/network/types.ts';
import { argsHash } from '../engine/args-hash.ts';

type Link = ReturnType<typeof nicLink>;

export type Requirement = {
  /** Hosts of different releases compare these keys, so their format must not change. */
  readonly key: string;
  /** If this requirement is not met, the guest starts but is cut off from its network. */
  readonly is_for_traffic?: true;
} & (
  | { readonly type: 'hypervisor'; readonly hypervisor: string }
  | { readonly type: 'parameters'; readonly hypervisor: string }
  | { readonly type: 'program'; readonly program: string }
  | { readonly type: 'link'; readonly hypervisor: string; readonly nic: Link }
  | { readonly type: 'uplink'; readonly bridge: string }
  /**
   * A requirement that another background check of the host reports, and not the check of whether guests
   * could start.
   */
  | { readonly type: 'probed'; readonly bridge?: string }
  | { readonly type: 'storage'; readonly template: string }
  /** `storage` is the key of the requirement for the storage that holds the disk. */
  | { readonly type: 'disk'; readonly template: string; readonly disk: string; readonly storage: string }
);

export const run_directory_key = 'run-directory';
export const hypervisorKey = (name: string): string => `hypervisor/${name}`;
export const forwardingKey = (family: 4 | 6): string => `forwarding/${family}`;
export const networkKey = (uuid: string): string => `network/${uuid}`;
export const storageKey = (template: string): string => `storage/${template}`;
export const uplinkKey = (bridge: string): string => `uplink/${bridge}`;

/**
 * Returns the key of each disk's storage. A named pool has its own, so its failure affects no other guests.
 */
export function storageKeys(state: StateView, { disk_template, disks }: Instance): readonly string[] {
  const key = storageKey(disk_template);
  if (disks.length === 0) return hasDisks(disk_template) ? [key] : [];
  const cluster = state.get('cluster', cluster_key)!;
  return disks.map((uuid) => {
    const disk = cluster.storage_pools && state.get('disks', uuid);
    const pool = disk && poolOfDisk(cluster, disk);
    return pool?.origin === 'named' ? `${key}/${pool.name}` : key;
  });
}

const program = (name: string): Requirement => ({ type: 'program', key: `program/${name}`, program: name });

function ofLink(hypervisor: string, { dhcp, ...nic }: Link, ip: string | null): readonly Requirement[] {
  const { mode, link, vlan, filtered } = nic;
  const has_rates = ratesIn(nic) !== undefined;
  const features = [vlan && 'vlan', filtered && 'filter', ...Object.keys(ratesIn(nic) ?? {})].filter(Boolean);
  const key = ['link', hypervisor, mode, link, ...features].join('/');
  const found: Requirement[] = [{ type: 'link', key, hypervisor, nic }];
  if (!hypervisorHas(hypervisor, 'network')) return found;
  if (filtered) found.push(program('nft'), program('nsenter'));
  if (has_rates) found.push(program('tc'));
  if (dhcp) found.push({ ...program('dnsmasq'), is_for_traffic: true });
  if (mode === 'routed' && ip && link !== communication_link)
    found.push({ type: 'probed', key: forwardingKey(ip.includes(':') ? 6 : 4), is_for_traffic: true });
  for (const bridge of checkedBridges(nic)) {
    const type = bridge === link ? 'uplink' : 'probed';
    found.push({ type, key: uplinkKey(bridge), bridge, is_for_traffic: true });
  }
  return found;
}

/** The programs that the start of a guest runs, besides its hypervisor and those for its NICs. */
export function startPrograms({ hypervisor, osparams }: Instance, hvparams: Params): readonly string[] {
  if (!hypervisorHas(hypervisor, 'qemu')) return [];
  return [
    ...(isSandboxed(hvparams) ? ['unshare', 'setpriv'] : []),
    ...(usesCloudInit(osparams) && !hvparams['cdrom2_image_path'] ? ['genisoimage'] : []),
    ...(hvparams['tpm'] ? ['qemu-img'] : []),
  ];
}

function list(state: StateView, instance: Instance, group: NodeGroup | null): readonly Requirement[] {
  const { hypervisor, disk_template: template, nics, disks } = instance;
  const hvparams = fillHvParams(state.get('cluster', cluster_key)!, instance);
  // Defaults may differ between releases, so the key is derived only from the instance's own settings.
  const chipset = instance.machine?.chipset === 'q35' && { chipset: 'q35' };
  const hash = argsHash(hypervisor, instance.os, { ...instance.hvparams, ...chipset }).slice(0, 16);
  const storages = storageKeys(state, instance);
  return [
    { type: 'probed', key: run_directory_key },
    { type: 'hypervisor', key: hypervisorKey(hypervisor), hypervisor },
    { type: 'parameters', key: `parameters/${hash}`, hypervisor },
    ...startPrograms(instance, hvparams).map(program),
    ...nics.flatMap((nic) => ofLink(hypervisor, nicLink(state, nic, group), nic.ip)),
    ...nics.flatMap(({ network }): Requirement[] =>
      network === null ? [] : [{ type: 'probed', key: networkKey(network), is_for_traffic: true }],
    ),
    ...[...new Set(storages)].map((key): Requirement => ({ type: 'storage', key, template })),
    ...disks.map(
      (disk, at): Requirement => ({
        type: 'disk',
        key: `disk/${disk}`,
        template,
        disk,
        storage: storages[at]!,
      }),
    ),
  ];
}

const known = new WeakMap<Instance, Kept<readonly Requirement[]>>();

/** Returns the requirements of an instance. They are the same on every node of its group. */
export function requirementsOf(state: StateView, instance: Instance): readonly Requirement[] {
  const group = state.get('groups', state.get('nodes', instance.owner.node)?.group ?? '') ?? null;
  const networks = instance.nics.map(({ network }) => network && state.get('networks', network));
  const made_of = [state.get('cluster', cluster_key), group, ...networks];
  const kept = keep(known.get(instance), made_of, () => list(state, instance, group));
  known.set(instance, kept);
  return kept.value;
}
