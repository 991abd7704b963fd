/** The state and the hosts' reports of a large cluster, for the benchmark of the leader's passes. */
import type { Change, State } from '../src/config/api.ts';
import type { Command } from '../src/config/commands.ts';
import type { Disk, Instance, Node } from '../src/config/model.ts';
import { deepFreeze } from '../src/config/store/plain-data.ts';
import { init, stateWith } from '../src/config/testing/fixtures.ts';
import type { HeardNode } from '../src/node/cluster/ha/ha-types.ts';
import { aCluster, aDisk, aNode, anInstance, aReport } from '../src/ops/testing/placement-state.ts';
import type { LiveNode } from '../src/ops/types.ts';
import { nowMs } from './clock.ts';

export const situations = ['healthy', 'one host in 20 is dead', 'all hosts have rebooted'] as const;
export type Situation = (typeof situations)[number];

export interface Scene {
  readonly state: State;
  readonly voters: readonly number[];
  now_ms(): number;
  heard(): ReadonlyMap<string, HeardNode>;
  live(): ReadonlyMap<string, LiveNode>;
  /** Lets a second pass, in which every host sends a new report. Returns a change of an instance. */
  advance(): Command;
}

const cluster = aCluster({ enabled_disk_templates: ['sharedfile', 'mirror'] });
const memory_mib = 1_024;

/** Every other instance is mirrored, and the rest are on shared storage. */
function instanceOn(nodes: readonly Node[], at: number): { instance: Instance; disk: Disk } {
  const [name, turn] = [`vm${at}`, Math.floor(at / nodes.length)];
  const primary = nodes[at % nodes.length]!;
  const pair = [primary.uuid, nodes[(at + 1 + (turn % (nodes.length - 1))) % nodes.length]!.uuid] as const;
  const template = turn % 2 === 0 ? 'mirror' : 'sharedfile';
  const mirror = template === 'mirror' && { mirror: { nodes: pair, in_sync: pair, epoch: 1, since: 1 } };
  const disk: Disk = { ...aDisk(name, name, 1_024), dev_type: template, ...mirror };
  const mac = `aa:00:00:${at.toString(16).padStart(6, '0').match(/../g)!.join(':')}`;
  const nics = [{ uuid: `nic-${at}`, name: null, mac, ip: null, network: null, nicparams: {} }];
  const instance = anInstance(name, primary.name, { disk_template: template, disks: [disk.uuid], nics });
  return { instance, disk };
}

export function sceneOf(node_count: number, per_node: number, situation: Situation): Scene {
  const boot = situation === 'all hosts have rebooted' ? 2 : 1;
  const nodes = Array.from({ length: node_count }, (_, at) => aNode(`n${at}`, { member: at + 1, boot }));
  const guests = Array.from({ length: node_count * per_node }, (_, at) => instanceOn(nodes, at));
  const state = stateWith(init);
  const objects: readonly Change[] = [
    ...[...state.entries()].filter(({ table }) => table === 'meta' || table === 'groups'),
    { table: 'cluster', key: 'cluster', value: cluster },
    ...nodes.map((value) => ({ table: 'nodes', key: value.uuid, value }) as const),
    ...guests.map(({ instance: value }) => ({ table: 'instances', key: value.uuid, value }) as const),
    ...guests.map(({ disk: value }) => ({ table: 'disks', key: value.uuid, value }) as const),
  ];
  state.load(state.index, deepFreeze(objects));
  state.takeChanges();

  const alive = nodes.filter((_, at) => situation !== 'one host in 20 is dead' || at % 20 !== 19);
  const capacity = { cpus: 64, total_memory_mib: 4 * per_node * memory_mib, os: ['noop'] };
  function reportOf({ uuid }: Node): LiveNode {
    const running = boot === 1 ? state.find('instances', `owner ${uuid}`) : [];
    const free_memory_mib = capacity.total_memory_mib - running.length * memory_mib;
    return aReport(
      { ...capacity, boot, free_memory_mib },
      running.map(({ name }) => [name, memory_mib]),
    );
  }
  const { lease_ms, guard_slack_ms, kill_ms } = cluster.ha;
  // The failover timeout of the dead hosts has passed.
  let now_ms = 10 * lease_ms;
  let advanced_ms = nowMs();
  let live: ReadonlyMap<string, LiveNode> = new Map();
  let heard: ReadonlyMap<string, HeardNode> = new Map();
  return {
    state,
    voters: [1, 2, 3, 4, 5],
    now_ms: () => now_ms + nowMs() - advanced_ms,
    heard: () => heard,
    live: () => live,
    advance() {
      now_ms += 1_000;
      advanced_ms = nowMs();
      const lease = { heard_at_ms: now_ms, boot, lease_ms, guard_slack_ms, kill_ms };
      heard = new Map(alive.map(({ uuid }) => [uuid, { uuid, ...lease }]));
      live = new Map(alive.map((node) => [node.uuid, reportOf(node)]));
      const changes = { description: `changed at ${now_ms}` };
      return { type: 'instance-set', time: 1, uuid: guests[0]!.instance.uuid, if_epoch: null, changes };
    },
  };
}
