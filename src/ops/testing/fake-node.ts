/**
 * The state of a fake node in tests. The remote calls (verbs) that jobs make change it, and the node's
 * reports describe it.
 */

import type { State } from '../../config/api.ts';
import type { Command } from '../../config/commands.ts';
import { known_levels } from '../../config/levels.ts';
import type { Evidence, Instance } from '../../config/model.ts';
import { sameData } from '../../config/store/canonical.ts';
import { type LiveNode, NodeCallError, type OpsPorts } from '../types.ts';
import type { InstanceBackup } from '../verbs/export-verbs.ts';
import type { NodeVerbs, VerbName } from '../verbs/node-verbs.ts';
import type { FakeClock } from './fake-clock.ts';
import { removeStaleSnapshots } from './fake-snapshots.ts';

export interface FakeNode {
  /** The problems that every `node.check` reports. */
  problems?: readonly string[];
  /** If true, the node cannot see the shared disks that other nodes have created. */
  unmounted?: boolean;
  /** If true, the node's replicas of mirrored disks have returned I/O errors. */
  disks_failed?: boolean;
  /** If true, guests that resumed here after a post-copy migration never get the rest of their memory. */
  torn?: boolean;
  /** The actual size of the node's disk files. If undefined, each has its configured size. */
  files_mib?: number;
  /** If set, the reason why the node refuses incoming post-copy migrations. */
  no_postcopy?: string;
  /**
   * Maps the name of each running guest to the epoch (the instance's ownership counter) under which it was
   * started.
   */
  readonly guests: Map<string, number>;
  readonly disks: Set<string>;
  /** The UUIDs of the disks and NICs that are plugged into guests. */
  readonly plugged: Set<string>;
  /** The cluster's feature level at the time when `node.flush` last made the node save its state. */
  flushed?: number;
  /**
   * The names of the guests that send their disk flushes through the host's replication process, as
   * `node.flush` reports them.
   */
  forwarding?: readonly string[];
  /** The UUIDs of the disks into which data has been copied. */
  readonly copied: Set<string>;
  readonly backups: Map<string, InstanceBackup>;
  /**
   * Maps instance UUIDs to epochs for the incoming migrations that wait for the guest's state. `sent` does
   * the same for the guests whose state this node has sent.
   */
  readonly copies: Map<string, number>;
  readonly sent: Map<string, number>;
  /** The disks whose volumes Skein did not create, or has released. */
  readonly foreign_volumes: Set<string>;
  /**
   * Overrides fields of the Ganeti record that `takeover.record` returns. By default it describes an offline
   * instance.
   */
  ganeti?: object;
  /**
   * The results of executed calls, by step key. A second call with the same key gets the first call's result.
   */
  readonly done: Map<string, unknown>;
}

/** What the nodes share with each other and with the test. */
export interface FakeHosts {
  readonly state: State;
  readonly nodes: ReadonlyMap<string, FakeNode>;
  readonly evidence: Map<string, Evidence>;
  readonly silent: Set<string>;
  /** Nodes that do not come back from a reboot. */
  readonly stuck: Set<string>;
  /**
   * The hooks whose scripts fail, such as `instance-add-pre`. The state determines which hooks a node has.
   */
  readonly failing_hooks: Set<string>;
  /** Overrides the answers of fake-backups.ts, by verb. */
  backup_answers?: Readonly<Record<string, unknown>>;
  apply(command: Command): unknown;
}

export interface FakeCall<V extends VerbName> extends FakeHosts {
  readonly clock: FakeClock;
  readonly unpowered: Set<string>;
  /** The node that is called, and its UUID. */
  readonly node: FakeNode;
  readonly uuid: string;
  readonly verb: V;
  readonly args: NodeVerbs[V]['args'] & Readonly<Record<string, unknown>>;
  /** The instance that `args.instance` names. */
  readonly instance: Instance | undefined;
}

export type FakeVerbs = { readonly [V in VerbName]: (call: FakeCall<V>) => unknown };

export function createFakeNode(): FakeNode {
  return {
    guests: new Map(),
    disks: new Set(),
    plugged: new Set(),
    copied: new Set(),
    backups: new Map(),
    copies: new Map(),
    sent: new Map(),
    foreign_volumes: new Set(),
    done: new Map(),
  };
}

export function nodeOf(nodes: FakeHosts['nodes'], uuid: string): FakeNode {
  const node = nodes.get(uuid);
  if (!node) throw new NodeCallError('node-lost', `no node ${uuid}`);
  return node;
}

/** Simulates that hosts which are up remove the replicas and snapshots that the state marks as stale. */
export function removeStaleCopies({ state, nodes, evidence }: FakeHosts): void {
  for (const node of nodes.keys()) {
    if (!evidence.has(node)) removeStaleSnapshots(state, nodes, node);
    for (const { uuid } of state.find('disks', `stale ${node}`)) {
      if (evidence.has(node)) continue;
      nodes.get(node)?.disks.delete(uuid);
      state.apply(state.index + 1, { type: 'mirror-copy-gone', time: 1, disk: uuid, node });
    }
  }
}

export function createReports({ state, nodes, silent, evidence }: FakeHosts): OpsPorts['live'] {
  /** As on a real leader, an unchanged list of guests stays the same array object. */
  const reported = new Map<string, LiveNode['guests']>();
  return (uuid) => {
    const node = nodes.get(uuid);
    if (!node || silent.has(uuid) || evidence.has(uuid)) return undefined;
    const guests = [...node.guests].map(([name, epoch]) => ({
      name,
      uuid: state.find('instances', `name ${name}`)[0]?.uuid ?? name,
      epoch,
      state: 'running',
      memory_mib: 0,
      vcpus: 1,
    }));
    if (!sameData(reported.get(uuid), guests)) reported.set(uuid, guests);
    const members = state.list('device_pools').flatMap((pool) => pool.members);
    const working = members.flatMap((member) => (member.node === uuid ? [[member.uuid, null] as const] : []));
    return {
      ...(working.length > 0 && { devices: Object.fromEntries(working) }),
      boot: state.get('nodes', uuid)?.boot ?? 1,
      total_memory_mib: 8192,
      free_memory_mib: 4096,
      cpus: 4,
      total_disk_mib: 100_000,
      free_disk_mib: 50_000,
      guests: reported.get(uuid)!,
      os: ['noop'],
      levels: known_levels,
      backups: [...node.backups.keys()],
      age_ms: 100,
    };
  };
}
