/**
 * Generates clusters for measurements and comparisons. The same request gives the same cluster on every
 * machine.
 *
 * The clusters are unbalanced on purpose: the first nodes hold more instances. They are still valid. No node
 * is overfull or fails N+1 at the start, unless the request makes that unavoidable. The benchmarks, the
 * comparison with Ganeti's htools and the property tests of `src/placement` use them. As a program, it prints
 * Ganeti's text format:
 *
 *     node bench/placement/generate.ts '{"nodes":80,"instances":800}' > FILE
 */
import { pathToFileURL } from 'node:url';
import { formatTextCluster } from '../../src/placement/formats/text-format-write.ts';
import type {
  DiskTemplate,
  PlacementCluster,
  PlacementGroup,
  PlacementInstance,
  PlacementNode,
  RunStatus,
} from '../../src/placement/model/cluster.ts';
import { default_policy } from '../../src/placement/model/default-policy.ts';
import { randomFrom } from '../../src/placement/model/random.ts';

export interface ClusterRequest {
  readonly nodes: number;
  readonly instances: number;
  readonly seed?: number;
  readonly groups?: number;
  /** The disk templates, from which each instance gets one at random. */
  readonly templates?: readonly DiskTemplate[];
  /** The fraction of the nodes that are offline. They are the last nodes of each group. */
  readonly offline?: number;
  /** If true, the nodes have three different sizes and two different speeds. */
  readonly mixed_nodes?: boolean;
  /** If true, the sizes of the instances vary by small amounts, so that they are rarely equal. */
  readonly odd_sizes?: boolean;
  /**
   * The fractions of the instances that are stopped (`down`), excluded from balancing (`unbalanced`) and
   * reservations (`forthcoming`).
   */
  readonly down?: number;
  readonly unbalanced?: number;
  readonly forthcoming?: number;
  /** If true, some instances get exclusion tags. Instances with the same tag should not share a node. */
  readonly exclusion?: boolean;
  /**
   * `locations` puts the nodes into racks. `desired` does too, and also gives some instances a preferred
   * rack.
   */
  readonly locations?: boolean;
  readonly desired?: boolean;
  /** If true, migration tags mark half of the nodes as having a newer hypervisor. */
  readonly migration?: boolean;
  /** The fraction of all nodes' memory that the instances use, from 0 to 1. */
  readonly fill?: number;
}

const cpus_per_node = 32;
const largest_mib = 65536;
const sizes_mib = [1024, 2048, 2048, 4096, 4096, 8192];

/** The free memory and disk space of each node while instances are placed. */
interface FreeCapacity {
  readonly memory: number[];
  readonly disk: number[];
}

export function generateCluster(request: ClusterRequest): PlacementCluster {
  const random = randomFrom(request.seed ?? 1);
  const group_count = request.groups ?? 1;
  const groups = Array.from(
    { length: group_count },
    (_, at): PlacementGroup => ({
      name: `group-${pad(at + 1, 2)}`,
      uuid: `fake-uuid-${pad(at + 1, 2)}`,
      alloc_policy: 'preferred',
      tags: [],
      networks: [],
      policy: default_policy,
    }),
  );
  const nodes = Array.from({ length: request.nodes }, (_, at) => generateNode(request, at, group_count));
  const memory = nodes.reduce((sum, node) => sum + node.total_memory_mib - node.node_memory_mib, 0);
  const mean_mib = (memory * (request.fill ?? 0.4)) / Math.max(1, request.instances);
  const free: FreeCapacity = {
    memory: nodes.map((node) => node.total_memory_mib - node.node_memory_mib),
    disk: nodes.map((node) => node.total_disk_mib),
  };
  const instances: PlacementInstance[] = [];
  for (let at = 0; at < request.instances; at++) {
    instances.push(generateInstance(request, random, nodes, free, at, mean_mib));
  }
  return {
    groups,
    nodes: nodes.map((node, at) => ({
      ...node,
      free_memory_mib: Math.max(0, free.memory[at]!),
      free_disk_mib: free.disk[at]!,
    })),
    instances,
    tags: clusterTags(request),
    policy: default_policy,
  };
}

function clusterTags(request: ClusterRequest): readonly string[] {
  const tags: string[] = [];
  if (request.exclusion === true) tags.push('htools:iextags:service');
  if (request.locations === true || request.desired === true) tags.push('htools:nlocation:rack');
  if (request.desired === true) tags.push('htools:desiredlocation:rack');
  if (request.migration === true) tags.push('htools:migration:hv', 'htools:allowmigration:hv:old::hv:new');
  return tags;
}

function generateNode(request: ClusterRequest, at: number, group_count: number): PlacementNode {
  const per_group = Math.ceil(request.nodes / group_count);
  const group = Math.min(group_count - 1, Math.floor(at / per_group));
  const in_group = Math.min(per_group, request.nodes - group * per_group);
  const offline = at - group * per_group >= in_group - Math.round(in_group * (request.offline ?? 0));
  const scale = request.mixed_nodes === true ? [1, 1.5, 2][at % 3]! : 1;
  const tags: string[] = [];
  if (request.locations === true || request.desired === true) tags.push(`rack:${at % 4}`);
  if (request.migration === true) tags.push(at % 2 === 0 ? 'hv:new' : 'hv:old');
  return {
    name: `node-${pad(group + 1, 2)}-${pad(at + 1, 3)}`,
    uuid: `node-${at}`,
    group,
    total_memory_mib: 131072 * scale,
    node_memory_mib: 2048,
    free_memory_mib: 0,
    total_disk_mib: 4194304 * scale,
    free_disk_mib: 0,
    total_cpus: cpus_per_node * scale,
    node_cpus: 1,
    cpu_speed: request.mixed_nodes === true && at % 2 === 1 ? 1.5 : 1,
    offline,
    drained: false,
    vm_capable: true,
    master: at === 0,
    exclusive_storage: false,
    spindles: 12,
    free_spindles: 0,
    tags,
    failure_domains: [],
  };
}

function generateInstance(
  request: ClusterRequest,
  random: () => number,
  nodes: readonly PlacementNode[],
  free: FreeCapacity,
  at: number,
  mean_mib: number,
): PlacementInstance {
  const templates = request.templates ?? ['drbd'];
  const template = templates[Math.floor(random() * templates.length)] ?? 'drbd';
  const drawn = sizes_mib[Math.floor(random() * sizes_mib.length)]! / 3584;
  const odd = request.odd_sizes === true ? at % 97 : 0;
  // No instance is larger than half a node, so a small number of instances may not reach `fill`.
  const wanted_mib = Math.max(128, Math.round((drawn * mean_mib) / 128) * 128);
  const drawn_mib = Math.min(largest_mib, wanted_mib) + odd;
  const disk_mib = 10240 * (1 + Math.floor(random() * 4)) + odd;
  const status: RunStatus = random() < (request.down ?? 0) ? 'ADMIN_down' : 'running';
  const auto_balance = random() >= (request.unbalanced ?? 0);
  const forthcoming = random() < (request.forthcoming ?? 0);
  const local = template === 'drbd' || template === 'plain';
  const primary = choose(random, nodes, free, drawn_mib, local ? disk_mib : 0, -1);
  // An instance that fits nowhere is made smaller, unless the request overfills the cluster on purpose.
  const fits = free.memory[primary]! > drawn_mib || (request.fill ?? 0) > 1;
  const memory_mib = fits ? drawn_mib : Math.max(128, Math.floor(free.memory[primary]! / 2));
  const secondary = template === 'drbd' ? choose(random, nodes, free, 0, disk_mib, primary) : -1;
  if (status === 'running' && !forthcoming) free.memory[primary]! -= memory_mib;
  if (local && !forthcoming) free.disk[primary]! -= disk_mib;
  if (secondary >= 0 && !forthcoming) free.disk[secondary]! -= disk_mib;
  const tags: string[] = [];
  if (request.exclusion === true && at % 3 === 0) tags.push(`service:${Math.floor(at / 24)}`);
  if (request.desired === true && at % 5 === 0) tags.push(`rack:${at % 4}`);
  return {
    name: `inst-${pad(at + 1, 4)}`,
    uuid: `inst-${at}`,
    memory_mib,
    disk_mib,
    disks: [{ size_mib: disk_mib, spindles: null }],
    vcpus: 1 + Math.floor(random() * 4),
    status,
    auto_balance,
    primary,
    secondary,
    template,
    tags,
    spindle_use: 1,
    forthcoming,
    nic_count: 0,
    networks: [],
    utilisation: { cpu: 1, memory: 1, disk: 1, net: 1 },
  };
}

/**
 * Picks a random node with enough capacity, preferring the first nodes. A secondary node must be in the group
 * of `primary`. If the random attempts fail, it picks the node with the most free memory.
 */
function choose(
  random: () => number,
  nodes: readonly PlacementNode[],
  free: FreeCapacity,
  memory_mib: number,
  disk_mib: number,
  primary: number,
): number {
  const fits = (at: number): boolean =>
    at !== primary &&
    (primary === -1 || nodes[at]!.group === nodes[primary]!.group) &&
    free.memory[at]! > memory_mib &&
    free.disk[at]! > disk_mib;
  for (let tries = 0; tries < 20; tries++) {
    const at = Math.floor(random() ** 1.3 * nodes.length);
    if (fits(at)) return at;
  }
  const others = nodes.map((_, at) => at).filter(fits);
  const candidates = others.length > 0 ? others : nodes.map((_, at) => at).filter((at) => at !== primary);
  return candidates.reduce((best, at) => (free.memory[at]! > free.memory[best]! ? at : best));
}

function pad(value: number, width: number): string {
  return String(value).padStart(width, '0');
}

if (process.argv[1] !== undefined && import.meta.url === pathToFileURL(process.argv[1]).href) {
  const request = JSON.parse(process.argv[2] ?? '{"nodes":20,"instances":200}') as ClusterRequest;
  process.stdout.write(formatTextCluster(generateCluster(request)));
}
