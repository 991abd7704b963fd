/**
 * The context that all rows of one query share: the state and the node reports, and lookup tables over them
 * that are built on first use.
 */

import { profile_inputs } from '../../../config/hypervisors/kvm-profile.ts';
import type { Cluster, Instance, Node, Params } from '../../../config/model.ts';
import { fillHvParams } from '../../../config/params.ts';
import type { LiveNode } from '../../../ops/types.ts';
import { type InstanceJobs, instanceJobs } from '../../cluster/ha/job-watch.ts';
import { type ProtectionCause, protectionJudge } from '../../cluster/ha/protection.ts';
import type { QueryWorld } from './types.ts';

export type LiveGuest = LiveNode['guests'][number];

/** A node report that is older than this is ignored. */
const stale_live_ms = 5_000;

export interface QueryContext extends QueryWorld {
  readonly cluster: Cluster;
  /** Returns a node's report, or undefined if there is no recent one or the node is lost. */
  heard(node: Node | undefined): LiveNode | undefined;
  /** Returns the nodes that report a guest with this UUID, each with its entry. */
  guestsOf(uuid: string): readonly { readonly node: string; readonly guest: LiveGuest }[];
  /** Returns the instances whose primary node is this node. */
  primariesOf(node: string): readonly Instance[];
  /** Returns the instances that have their secondary replica on this node. */
  secondariesOf(node: string): readonly Instance[];
  nodesOf(group: string): readonly Node[];
  readonly instanceJobs: () => InstanceJobs;
  protectionOf(instance: Instance): ProtectionCause;
  /**
   * Returns an instance's effective hypervisor parameters, without those that can only be set for the whole
   * cluster.
   */
  hvparamsOf(instance: Instance): Params;
}

/** The hypervisor parameters that Ganeti allows only for the whole cluster. */
const global_hvparams = ['migration_bandwidth', 'migration_mode', 'migration_port', 'xen_cmd'] as const;

/** Returns a function that calls `make` on first use and caches the result. */
function once<T extends object>(make: () => T): () => T {
  let made: T | undefined;
  return () => {
    made ??= make();
    return made;
  };
}

function grouped<T>(pairs: Iterable<readonly [string, T]>): ReadonlyMap<string, readonly T[]> {
  const groups = new Map<string, T[]>();
  for (const [key, value] of pairs) {
    const group = groups.get(key);
    if (group) group.push(value);
    else groups.set(key, [value]);
  }
  return groups;
}

/** Returns the UUIDs of the nodes that have the secondary replica of an instance's mirrored disks. */
export function secondNodes({ state }: QueryWorld, instance: Instance): readonly string[] {
  const [first] = instance.disks;
  const nodes = (first === undefined ? undefined : state.get('disks', first)?.mirror?.nodes) ?? [];
  return nodes.filter((uuid) => uuid !== instance.primary_node);
}

export function createContext(world: QueryWorld): QueryContext {
  const { state, live } = world;
  const heard: QueryContext['heard'] = (node) => {
    if (node === undefined || node.health === 'lost' || node.health === 'fenced') return undefined;
    const report = live.get(node.uuid);
    return report && report.age_ms <= stale_live_ms ? report : undefined;
  };
  const guests = once(() =>
    grouped(
      // Use only current reports, because the last report of a lost node still lists the guests that ran
      // there.
      [...live.keys()].flatMap((node) =>
        (heard(state.get('nodes', node))?.guests ?? []).map(
          (guest) => [guest.uuid, { node, guest }] as const,
        ),
      ),
    ),
  );
  /**
   * Caches the inherited parameters by hypervisor and OS, because most instances have no parameters of their
   * own.
   */
  const inherited = new Map<string, Params>();
  const members = once(() => grouped(state.list('nodes').map((node) => [node.group, node] as const)));
  const judge = once(() => protectionJudge(world, world.takeoverOf));
  return {
    ...world,
    get cluster() {
      return state.get('cluster', 'cluster')!;
    },
    heard,
    guestsOf: (uuid) => guests().get(uuid) ?? [],
    primariesOf: (node) => state.find('instances', `owner ${node}`),
    secondariesOf: (node) =>
      state
        .find('disks', `copy ${node}`)
        .flatMap((disk) => {
          const instance = state.get('instances', disk.instance);
          return instance?.disks[0] === disk.uuid && instance.primary_node !== node ? [instance] : [];
        })
        .sort((a, b) => (a.uuid < b.uuid ? -1 : 1)),
    nodesOf: (group) => members().get(group) ?? [],
    instanceJobs: once(() => instanceJobs(state)),
    protectionOf: (instance) => (world.stale ? 'unknown' : judge()(instance)),
    hvparamsOf(instance) {
      const { hypervisor, os, hvparams, machine } = instance;
      const inputs = Object.entries(hvparams).filter(([name]) => profile_inputs.includes(name));
      const key = JSON.stringify([hypervisor, os, inputs, machine?.chipset, machine?.is_chipset_named]);
      let filled = inherited.get(key);
      if (filled === undefined) {
        const all: Record<string, Params[string]> = {
          ...fillHvParams(this.cluster, { ...instance, hvparams: Object.fromEntries(inputs) }),
        };
        for (const name of global_hvparams) delete all[name];
        filled = all;
        inherited.set(key, filled);
      }
      if (Object.keys(hvparams).length === 0) return filled;
      const { machine_version } = filled;
      return { ...filled, ...hvparams, ...(machine_version !== undefined && { machine_version }) };
    },
  };
}
