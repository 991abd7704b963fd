/**
 * Exports this cluster's configuration in the format of Ganeti's `config.data`. Anything that Ganeti does not
 * support is left out or mapped to its nearest equivalent, and reported to the user in a note. In the names
 * in this file, "there" means "in Ganeti".
 */

import { ganetiParameters } from '../config/cluster/cluster-parameters.ts';
import { ganetiCollectors } from '../config/cluster/data-collectors.ts';
import { fillIPolicy } from '../config/cluster/ipolicy.ts';
import { default_ndparams } from '../config/defaults.ts';
import {
  detachedTemplate,
  isPoolEnabled,
  templateOf,
  usesDiskGate,
  usesDrbd,
  volumeTemplate,
} from '../config/disk-templates.ts';
import { isLimitName } from '../config/disks/disk-limits.ts';
import { dataDisks, stateDisks } from '../config/disks/state-disks.ts';
import { namesFilters, withoutTraffic } from '../config/firewall/filter-params.ts';
import { hypervisorTraits } from '../config/hypervisors/index.ts';
import type {
  Disk,
  GroupIPolicy,
  Instance,
  JobFilter,
  Network,
  Node,
  NodeGroup,
  Params,
} from '../config/model.ts';
import { countOf, parseRange, prefixRange, type Range } from '../config/networks/addresses.ts';
import { overlay_mode } from '../config/networks/network-schemas.ts';
import { ratesIn, withoutRates } from '../config/networks/nic-rates.ts';
import { addressesInUse, prefixesOf, reservedRanges } from '../config/networks/pool.ts';
import { servicesIn } from '../config/networks/services.ts';
import { withoutBallooning } from '../config/nodes/balloon-parameters.ts';
import { fillBeParams, fillHvParams, fillNicParams } from '../config/params.ts';
import { createNotes, type Note, type Notes } from './notes.ts';
import { stateThere } from './static-state.ts';
import type { Present } from './trial.ts';

export const releases = { '2.16': 2_160_000, '3.0': 3_000_000, '3.1': 3_010_000 } as const;
export type Release = keyof typeof releases;

export interface Export {
  readonly document: { readonly [key: string]: unknown };
  readonly notes: readonly Note[];
}

const templates: readonly string[] = [
  'diskless',
  'file',
  'sharedfile',
  'plain',
  'ext',
  'blockdev',
  'gluster',
  'rbd',
];
/**
 * Returns Ganeti's disk template for one of Skein's. A mirrored disk is exported as its replica on the
 * primary node.
 */
const templateThere = (ours: string): string =>
  templates.find((theirs) => theirs === detachedTemplate(ours)) ?? 'file';

type Table = { readonly [uuid: string]: object };

function table<T extends { readonly uuid: string }>(
  objects: readonly T[],
  make: (object: T) => object,
): Table {
  return Object.fromEntries(objects.map((object) => [object.uuid, make(object)]));
}

const aged = ({ uuid, serial_no, ctime, mtime }: Pick<Node, 'uuid' | 'serial_no' | 'ctime' | 'mtime'>) => ({
  uuid,
  serial_no,
  ctime,
  mtime,
});

/**
 * @param master The name of the node that becomes Ganeti's master, or null for the first master candidate.
 * @throws Error if there is no such node.
 */
export function exportDocument(present: Present, release: Release, master: string | null): Export {
  const notes = createNotes();
  const nodes = [...present.nodes].sort((a, b) => (a.name < b.name ? -1 : 1));
  const leading = nodes.find(({ name, master_candidate }) =>
    master === null ? master_candidate : name === master,
  );
  if (leading === undefined)
    throw new Error(
      `cannot choose Ganeti's master: there is no node ${master ?? 'that is a master candidate'}`,
    );
  const networks = present.networks.filter((network) => isKnownThere(network, notes));
  for (const network of present.networks) {
    const lost = servicesIn(network).join(', ');
    if (lost !== '' && network.vni === undefined)
      notes.add(
        `network ${network.name}`,
        `these settings are not exported, because Ganeti lacks them: ${lost}`,
      );
  }
  const known = new Set(networks.map(({ uuid }) => uuid));
  const newest = Math.max(...present.nodes.map(({ mtime }) => mtime), present.cluster.mtime);
  return {
    document: {
      version: releases[release],
      serial_no: present.cluster.serial_no,
      ctime: present.cluster.ctime,
      mtime: newest,
      cluster: clusterThere(present, leading, notes),
      nodegroups: table(present.groups, (group) => groupThere(present, group, known, notes)),
      nodes: table(present.nodes, (node) => nodeThere(node, notes)),
      instances: table(present.instances, (instance) => instanceThere(present, instance, known, notes)),
      disks: table(dataDisks(present.disks), (disk) => diskThere(present, disk)),
      networks: table(networks, (network) => networkThere(network, present.instances)),
      filters: table(present.filters, (filter) => filterThere(filter, notes)),
    },
    notes: notes.list(),
  };
}

function filterThere(filter: JobFilter, notes: Notes): object {
  if (filter.predicates.some(([kind]) => kind === 'jobid'))
    notes.add(
      `job filter ${filter.uuid}`,
      'its watermark and job IDs refer to the job queue of this cluster',
    );
  return filter;
}

function notePrivate(sets: readonly Params[], about: string, notes: Notes): void {
  if (sets.some((set) => Object.keys(set).length > 0))
    notes.add(about, 'its private OS parameters are not exported: no command reveals them');
}

function policyThere({ 'memory-ratio': _, ...policy }: GroupIPolicy, enabled: readonly string[]): object {
  const allowed = policy['disk-templates'];
  if (allowed === undefined) return policy;
  // Skein lets a policy name a template such as `plain` that is not enabled. Ganeti does not accept that, so
  // such a template is replaced with `file`.
  const there = allowed.map((each) =>
    templateOf(each).level > 1 && !enabled.includes(each) ? 'file' : templateThere(each),
  );
  return { ...policy, 'disk-templates': [...new Set(there)] };
}

/**
 * Converts hypervisor parameters for Ganeti. Ganeti refuses the parameters and values that Skein added at a
 * later feature level, so they are dropped.
 */
function hvParamsThere(hypervisor: string, params: Params, about: string, notes: Notes): Params {
  const table = hypervisorTraits(hypervisor)?.params ?? {};
  const left_out = Object.keys(params).filter((name) => table[name]?.level !== undefined);
  for (const name of left_out)
    notes.add(about, `hypervisor parameter ${name} is not exported: Ganeti has no such parameter`);
  const kept = Object.fromEntries(Object.entries(params).filter(([name]) => !left_out.includes(name)));
  for (const [name, value] of Object.entries(kept)) {
    // Ganeti needs a value where a hardware profile leaves the choice to the host.
    if (value === null) kept[name] = table[name]?.default ?? null;
    if (!table[name]?.choice_levels?.has(value)) continue;
    kept[name] = table[name].default;
    notes.add(
      about,
      `hypervisor parameter ${name}=${value} becomes "${kept[name]}": Ganeti has no such device`,
    );
  }
  return hypervisorTraits(hypervisor)?.toGaneti?.(kept) ?? kept;
}

function clusterThere({ cluster }: Present, master: Node, notes: Notes): object {
  notes.add(
    'the cluster',
    'settings that only Skein has are not exported: HA, admission, balancing, disk parameters, memory-ratio, tokens, users',
  );
  notePrivate(Object.values(cluster.osparams_private_cluster ?? {}), 'the cluster', notes);
  const hvparams = cluster.enabled_hypervisors.map((hypervisor) => [
    hypervisor,
    hvParamsThere(
      hypervisor,
      fillHvParams(cluster, { hypervisor, os: '', hvparams: {} }),
      'the cluster',
      notes,
    ),
  ]);
  return {
    ...aged(cluster),
    tags: cluster.tags,
    cluster_name: cluster.cluster_name,
    master_node: master.uuid,
    master_ip: cluster.master_ip,
    ...ganetiParameters(cluster),
    primary_ip_family: cluster.primary_ip_family,
    enabled_disk_templates: [...new Set(cluster.enabled_disk_templates.map(templateThere))],
    hvparams: Object.fromEntries(hvparams),
    beparams: { default: fillBeParams(cluster, { beparams: {} }) },
    nicparams: { default: withoutRates({ ...fillNicParams(cluster, { nicparams: {} }) }) },
    ndparams: { ...default_ndparams, ...withoutBallooning(cluster.ndparams) },
    diskparams: {},
    ipolicy: policyThere(fillIPolicy(cluster, null), cluster.enabled_disk_templates),
    osparams_private_cluster: {},
    ...stateThere(cluster, 'the cluster', notes),
    volume_group_name: cluster.volume_group_name ?? null,
    ...fixed_settings,
    data_collectors: ganetiCollectors(cluster, (setting) => setting),
    ...(isPoolEnabled(cluster, 'gluster-volume') && {
      gluster_storage_dir: '/var/run/ganeti/gluster',
    }),
  };
}

/** Settings that Ganeti requires and Skein does not have. They get Ganeti's default values. */
const fixed_settings = {
  drbd_usermode_helper: null,
  gluster_storage_dir: '',
  max_tracked_jobs: 25,
  default_iallocator: 'hail',
  default_iallocator_params: {},
  highest_used_port: 10_999,
  tcpudp_port_pool: [],
  modify_etc_hosts: true,
  modify_ssh_setup: true,
  ssh_key_type: 'rsa',
  ssh_key_bits: 2048,
  maintain_node_health: false,
  prealloc_wipe_disks: false,
  candidate_certs: {},
  compression_tools: ['gzip', 'gzip-fast', 'gzip-slow'],
  rsahostkeypub: '',
};

function groupThere(
  { cluster }: Present,
  group: NodeGroup,
  networks: ReadonlySet<string>,
  notes: Notes,
): object {
  const connections = Object.entries(group.networks ?? {}).filter(([uuid]) => networks.has(uuid));
  return {
    ...aged(group),
    tags: group.tags,
    name: group.name,
    alloc_policy: group.alloc_policy,
    ndparams: withoutBallooning(group.ndparams),
    diskparams: {},
    ipolicy: policyThere(group.ipolicy ?? {}, cluster.enabled_disk_templates),
    ...stateThere(group, `node group ${group.name}`, notes),
    networks: Object.fromEntries(connections.map(([uuid, set]) => [uuid, withoutRates(set)])),
  };
}

function nodeThere(node: Node, notes: Notes): object {
  return {
    ...aged(node),
    tags: node.tags,
    name: node.name,
    primary_ip: node.primary_ip,
    secondary_ip: node.secondary_ip,
    group: node.group,
    offline: node.offline,
    drained: node.drained,
    master_candidate: node.master_candidate,
    master_capable: node.master_capable,
    vm_capable: node.vm_capable,
    ndparams: withoutBallooning(node.ndparams),
    powered: node.powered ?? true,
    ...stateThere(node, `node ${node.name}`, notes),
  };
}

function instanceThere(
  { cluster, groups, nodes, disks }: Present,
  instance: Instance,
  networks: ReadonlySet<string>,
  notes: Notes,
): object {
  const about = `instance ${instance.name}`;
  notePrivate([instance.osparams_private ?? {}], about, notes);
  if (instance.project !== undefined)
    notes.add(about, `its project ${instance.project} is not exported: Ganeti has no projects or quotas`);
  const state = stateDisks(disks).filter((disk) => disk.instance === instance.uuid);
  const { uefi: _uefi, secure_boot: _secure_boot, tpm: _tpm, ...hvparams } = instance.hvparams;
  if (state.length > 0)
    notes.add(
      about,
      'it is exported without its UEFI variables and TPM, and Ganeti will boot it with a BIOS',
    );
  if (usesDiskGate(instance.disk_template))
    notes.add(about, 'its mirrored disks are exported as file or plain disks, without the secondary replica');
  if (templateOf(instance.disk_template).pool === 'ceph-pool')
    notes.add(about, 'Ganeti needs the pool of its images: gnt-cluster modify -D rbd:pool=POOL');
  if (usesDrbd(instance.disk_template))
    notes.add(
      about,
      'its DRBD disks are exported as plain disks, without the secondary replica; take their devices down before Ganeti uses them',
    );
  const node = nodes.find(({ uuid }) => uuid === instance.primary_node);
  const group = groups.find(({ uuid }) => uuid === node?.group) ?? null;
  return {
    ...aged(instance),
    tags: instance.tags,
    name: instance.name,
    primary_node: instance.primary_node,
    os: instance.os,
    hypervisor: instance.hypervisor,
    hvparams: hvParamsThere(instance.hypervisor, hvparams, about, notes),
    beparams: instance.beparams,
    osparams: instance.osparams,
    osparams_private: {},
    admin_state: instance.admin_state,
    admin_state_source: instance.admin_state_source,
    disks: instance.disks.filter((uuid) => !state.some((disk) => disk.uuid === uuid)),
    ...(instance.forthcoming && { forthcoming: true }),
    disks_active: instance.admin_state === 'up',
    nics: instance.nics.map(({ uuid, name, mac, ip, network, nicparams, more_ips = [] }) => {
      if (more_ips.length > 0)
        notes.add(about, `its NIC is exported with only the address ${ip}: a NIC in Ganeti has one address`);
      if (ratesIn(fillNicParams(cluster, { network, nicparams }, group)))
        notes.add(about, 'the rate limits of its NIC are not exported: Ganeti has none');
      if (namesFilters(nicparams))
        notes.add(
          about,
          'the security groups and source checks of its NIC are not exported: Ganeti has none',
        );
      const there = network !== null && networks.has(network);
      // A NIC in a network gets explicit parameters. Ganeti copies them from the network when it creates the
      // NIC, and never reads the network's parameters again.
      const own: Params =
        network === null ? nicparams : { ...fillNicParams(cluster, { network, nicparams }, group) };
      return {
        uuid,
        mac,
        // A NIC in one of Skein's isolated (VXLAN) networks gets a separate bridge, because the default
        // bridge would expose its guest.
        nicparams:
          own['mode'] === overlay_mode
            ? { mode: 'bridged', link: privateBridge(own['link']), vlan: '' }
            : withoutTraffic(own),
        ...(name === null ? {} : { name }),
        ...(ip === null ? {} : { ip }),
        ...(there ? { network } : {}),
      };
    }),
  };
}

function providerParams({ params = {} }: Disk): object {
  return Object.fromEntries(
    Object.entries(params).filter(([key]) => key !== 'script-timeout' && !isLimitName(key)),
  );
}

function diskThere({ instances }: Present, disk: Disk): object {
  const instance = instances.find(({ uuid }) => uuid === disk.instance);
  const node = disk.detached?.node ?? instance?.primary_node;
  return {
    ...aged(disk),
    ...(instance?.forthcoming && { forthcoming: true }),
    dev_type: templateThere(volumeTemplate(disk.dev_type, disk.logical_id)),
    size: disk.size,
    mode: disk.mode,
    // DRBD's metadata is in a volume of its own, so the data volume is a plain disk.
    logical_id: usesDrbd(disk.dev_type)
      ? [disk.params?.['vg'], `${disk.params?.['volume']}_data`]
      : disk.logical_id,
    iv_name: disk.iv_name,
    nodes: node === undefined ? [] : [node],
    children: [],
    // Ganeti stores only the parameters of an external storage provider with the disk.
    params: templateOf(disk.dev_type).providers ? providerParams(disk) : {},
    ...(disk.name === null ? {} : { name: disk.name }),
  };
}

const privateBridge = (vni: Params[string] | undefined): string => `private${vni}`;

/**
 * Returns whether Ganeti can represent the network, and adds a note if not. Ganeti's address pools need an
 * IPv4 prefix from /16 to /30.
 */
function isKnownThere({ name, network, vni }: Network, notes: Notes): boolean {
  if (vni !== undefined) {
    notes.add(
      `network ${name}`,
      `not exported: Ganeti has no private networks; NICs in it lose their filters and use the bridge ${privateBridge(vni)}, which you must create`,
    );
    return false;
  }
  const length = Number(network?.split('/')[1] ?? 0);
  if (length >= 16 && length <= 30) return true;
  notes.add(
    `network ${name}`,
    'not exported: Ganeti only supports networks with an IPv4 prefix from /16 to /30; NICs in it keep their addresses',
  );
  return false;
}

function networkThere(network: Network, instances: readonly Instance[]): object {
  const prefix = prefixRange(network.network!)!;
  const used = [...addressesInUse(instances, network.uuid).keys()].flatMap((text) => parseRange(text) ?? []);
  const others = [...reservedRanges(network), ...prefixesOf(network).flatMap(ends)];
  const { gateway, network6, gateway6, mac_prefix } = network;
  const optional = { gateway, network6, gateway6, mac_prefix };
  return {
    ...aged(network),
    tags: network.tags,
    name: network.name,
    network: network.network,
    ...Object.fromEntries(Object.entries(optional).filter(([, value]) => value !== null)),
    reservations: bitsOf(prefix, used),
    ext_reservations: bitsOf(prefix, others),
  };
}

const ends = ({ first, last }: Range): readonly Range[] => [
  { first, last: first },
  { first: last, last },
];

function bitsOf(prefix: Range, ranges: readonly Range[]): string {
  const bits = new Array<string>(Number(countOf([prefix]))).fill('0');
  for (const { first, last } of ranges) {
    // IPv6 ranges lie outside the prefix, and have no bits in Ganeti's address pool.
    if (first < prefix.first || last > prefix.last) continue;
    bits.fill('1', Number(first - prefix.first), Number(last - prefix.first) + 1);
  }
  return bits.join('');
}
