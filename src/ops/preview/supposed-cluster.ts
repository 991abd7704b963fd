/**
 * The cluster as it would be after the steps that a preview has gone through so far. It lays those changes
 * over the real state and the nodes' real reports, and changes neither.
 */

import type { StateView } from '../../config/api.ts';
import { type Kept, keep } from '../../config/memoize.ts';
import type { Disk, Instance, Node, TableName, Tables } from '../../config/model.ts';
import { fillBeParams } from '../../config/params.ts';
import { type ByTable, type Indexed, type Term, terms_of } from '../../config/store/index-keys.ts';
import { clusterOf, guardWouldChange, needInstance, needNode } from '../opcodes/common/lookup.ts';
import type { LiveNode } from '../types.ts';

type Live = (node_uuid: string) => LiveNode | undefined;
type Changed = Instance | Disk | Node;
type Guest = LiveNode['guests'][number];

const known_terms = new WeakMap<object, readonly Term[]>();

/** The terms of every changed object are needed again after each step. */
function termsOf<T extends TableName>(table: T, object: Tables[T]): readonly Term[] {
  const by_table: ByTable<readonly Term[]> = terms_of;
  const terms = known_terms.get(object) ?? by_table[table]?.(object) ?? [];
  known_terms.set(object, terms);
  return terms;
}

export class SupposedCluster {
  readonly state: StateView;
  readonly #real: StateView;
  readonly #realLive: Live;
  readonly #wall_s: number;
  readonly #changed = new Map<TableName, Map<string, Changed>>();
  /** The results of `list` and `find`, by table and term. */
  readonly #found = new Map<string, Kept<readonly unknown[]>>();
  readonly #reports = new Map<string, LiveNode>();

  constructor(real: StateView, live: Live, wall_s: number) {
    this.#real = real;
    this.#realLive = live;
    this.#wall_s = wall_s;
    this.state = {
      index: real.index,
      get: <T extends TableName>(table: T, key: string) =>
        (this.#changed.get(table)?.get(key) as Tables[T] | undefined) ?? real.get(table, key),
      list: (table) => this.#kept(table, '', real.list(table), () => true),
      find: <T extends Indexed>(table: T, term: Term) =>
        this.#kept(table, term, real.find(table, term), (object) => termsOf(table, object).includes(term)),
      count: (table) => real.count(table),
      foresee: (command) => real.foresee(command),
    };
  }

  readonly live: Live = (node) => this.#reports.get(node) ?? this.#realLive(node);

  /** Returns a cluster with the same changes. Later changes of either do not affect the other. */
  copy(): SupposedCluster {
    const copy = new SupposedCluster(this.#real, this.#realLive, this.#wall_s);
    for (const [table, objects] of this.#changed) copy.#changed.set(table, new Map(objects));
    for (const [node, report] of this.#reports) copy.#reports.set(node, report);
    return copy;
  }

  /** Returns how much more memory the node would have free than it has now. */
  freedMib(node: string): number {
    return (this.live(node)?.free_memory_mib ?? 0) - (this.#realLive(node)?.free_memory_mib ?? 0);
  }

  setDrained(node: string, drained: boolean): void {
    const { returns: _returns, ...found } = needNode(this.state, node);
    this.#put('nodes', { ...found, drained });
  }

  /** Gives the instance to the node, and runs its guest there if it is meant to run. */
  assign(uuid: string, node: string): void {
    const before = needInstance(this.state, uuid);
    const guest = this.#takeGuest(before);
    const owner = { ...before.owner, node, boot: needNode(this.state, node).boot };
    this.#changeMirrors(uuid, (mirror) => ({
      ...mirror,
      nodes: [node, ...mirror.nodes.filter((other) => other !== node)].slice(0, mirror.nodes.length),
    }));
    const after = { ...before, owner, primary_node: node };
    this.#put('instances', after);
    if (guardWouldChange(this.state, uuid, this.#wall_s))
      this.#put('instances', { ...after, guarded: !after.guarded });
    if (after.admin_state !== 'up') return;
    const { maxmem: memory_mib, vcpus } = fillBeParams(clusterOf(this.state), after);
    const started = { uuid, name: after.name, epoch: owner.epoch, state: 'running', memory_mib, vcpus };
    this.#changeGuests(node, (guests) => [...guests, guest ?? started]);
  }

  setRunning(uuid: string, runs: boolean): void {
    const instance = needInstance(this.state, uuid);
    this.#put('instances', { ...instance, admin_state: runs ? 'up' : 'down' });
    if (runs) this.assign(uuid, instance.owner.node);
    else this.#takeGuest(instance);
  }

  replaceDisks(
    uuid: string,
    disk_template: string,
    disks: readonly Omit<Disk, 'serial_no' | 'ctime' | 'mtime'>[],
  ): void {
    for (const disk of disks) this.#put('disks', { ...disk, serial_no: 1, ctime: 0, mtime: 0 });
    const instance = needInstance(this.state, uuid);
    this.#put('instances', { ...instance, disk_template, disks: disks.map((disk) => disk.uuid) });
  }

  /** Puts empty secondary replicas on the node. */
  setSecondary(uuid: string, node: string): void {
    const primary = needInstance(this.state, uuid).owner.node;
    this.#changeMirrors(uuid, (mirror) => ({ ...mirror, nodes: [primary, node], in_sync: [primary] }));
  }

  setInSync(uuid: string): void {
    this.#changeMirrors(uuid, (mirror) => ({ ...mirror, in_sync: mirror.nodes }));
  }

  #changeMirrors(uuid: string, change: (mirror: Mirror) => Mirror): void {
    const instance = needInstance(this.state, uuid);
    for (const disk of instance.disks.flatMap((id) => this.state.get('disks', id) ?? []))
      if (disk.mirror) this.#put('disks', { ...disk, mirror: change(disk.mirror) });
    // Caches take an unchanged list of instances as proof that their disks are unchanged too.
    this.#put('instances', instance);
  }

  #takeGuest({ uuid, owner }: Instance): Guest | undefined {
    const guest = this.live(owner.node)?.guests.find((each) => each.uuid === uuid);
    if (guest) this.#changeGuests(owner.node, (guests) => guests.filter((each) => each !== guest));
    return guest;
  }

  #changeGuests(node: string, change: (guests: readonly Guest[]) => readonly Guest[]): void {
    const report = this.live(node);
    if (report === undefined) return;
    const guests = change(report.guests);
    const free_memory_mib = report.free_memory_mib + memoryOf(report.guests) - memoryOf(guests);
    this.#reports.set(node, { ...report, guests, free_memory_mib });
  }

  #put(table: 'instances' | 'disks' | 'nodes', object: Changed): void {
    const before = this.state.get(table, object.uuid);
    for (const term of ['', ...termsOf(table, object), ...(before ? termsOf(table, before) : [])])
      this.#found.delete(`${table} ${term}`);
    this.#changed.set(table, (this.#changed.get(table) ?? new Map()).set(object.uuid, object));
  }

  /** As in the real state, the same array is returned until one of its objects changes. */
  #kept<T extends TableName>(
    table: T,
    term: string,
    real: readonly Tables[T][],
    belongs: (object: Tables[T]) => boolean,
  ): readonly Tables[T][] {
    if (!this.#changed.has(table)) return real;
    const key = `${table} ${term}`;
    const found = keep(this.#found.get(key), [real], () => this.#withChanges(table, real, belongs));
    this.#found.set(key, found);
    return found.value as readonly Tables[T][];
  }

  /** Returns the real array itself if no change concerns it, so that caches stay valid. */
  #withChanges<T extends TableName>(
    table: T,
    real: readonly Tables[T][],
    belongs: (object: Tables[T]) => boolean,
  ): readonly Tables[T][] {
    const changed = this.#changed.get(table)!;
    const kept = (real as readonly Changed[]).filter(({ uuid }) => !changed.has(uuid));
    const added = [...changed.values()].filter((object) => belongs(object as Tables[T]));
    if (kept.length === real.length && added.length === 0) return real;
    return [...kept, ...added].sort((a, b) => (a.uuid < b.uuid ? -1 : 1)) as Tables[T][];
  }
}

type Mirror = NonNullable<Disk['mirror']>;

const memoryOf = (guests: readonly Guest[]): number =>
  guests.reduce((sum, { memory_mib }) => sum + memory_mib, 0);
