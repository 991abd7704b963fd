/** What a fake node remembers and reports, and what its verbs act on. */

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
  /** What every check finds. */
  problems?: readonly string[];
  /** It does not see the shared disks of other nodes. */
  unmounted?: boolean;
  /** Its copies of mirrored disks have answered errors. */
  disks_failed?: boolean;
  /** Part of the memory of guests that went on here never comes. */
  torn?: boolean;
  /** How large the files of its disks are. Absent: as recorded. */
  files_mib?: number;
  /** Why no guest goes on here before all of its memory is there. */
  no_postcopy?: string;
  /** name -> epoch */
  readonly guests: Map<string, number>;
  readonly disks: Set<string>;
  /** uuids of disks and NICs that guests have. */
  readonly plugged: Set<string>;
  /** The feature level in its durable state. */
  flushed?: number;
  /** The guests that send their flushes to the disk gate. */
  forwarding?: readonly string[];
  /** Those of the disks that have what another node had. */
  readonly copied: Set<string>;
  readonly backups: Map<string, InstanceBackup>;
  /** uuid -> epoch: copies that wait for their state, and guests whose state was sent. */
  readonly copies: Map<string, number>;
  readonly sent: Map<string, number>;
  /** The disks whose volumes Skein did not create, or has released. */
  readonly foreign_volumes: Set<string>;
  /** What differs from an instance that Ganeti has offline. */
  ganeti?: object;
  /** Calls acted upon, by key: a second call with the same key gets the first one's result. */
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
  /** Hook scripts that fail, as `instance-add-pre`; nodes have those that the state says. */
  readonly failing_hooks: Set<string>;
  /** What the verbs on backup targets answer in place of fake-backups.ts, by verb. */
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

/** Hosts that are up remove by themselves what the log calls of no use. */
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
  /** As with a real leader, the same guests are the same array. */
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
    return {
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
