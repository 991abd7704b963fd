/**
 * Oracle O15: nothing destroys the last good copy of a disk. last-copy.ts judges that by the data. This file
 * adds two rules that hold even if another copy exists, judged by the latest state that any host has applied:
 * no host deletes a volume that is in use there, and a replica that was replaced is kept until its successor
 * is in sync. The oracle works out for itself which replicas those are, and does not read the state's list.
 */

import type { StateView } from '../../../src/config/api.ts';
import { isShared } from '../../../src/config/disk-templates.ts';
import { cluster_key } from '../../../src/config/keys.ts';
import type { Disk } from '../../../src/config/model.ts';
import type { Member } from '../../../src/node/base/member-types.ts';
import type { Destruction } from '../host/volume-data.ts';
import { type LastCopyDeps, LastCopyOracle } from './last-copy.ts';
import { opsOn, RequestedLosses } from './requested-losses.ts';

export interface DeletionOracleDeps extends Omit<LastCopyDeps, 'requests'> {
  /**
   * Called when the administrator has returned to an earlier copy, and has thereby discarded the later
   * writes.
   */
  writesGivenUp(disk: string): void;
  generationOf(host: string): number | undefined;
  hostOf(member: number): string | undefined;
}

/** Below this feature level, a replaced replica is deleted at once. */
const keeping_level = 4;

export class DeletionOracle {
  readonly #deps: DeletionOracleDeps;
  #latest: { readonly state: StateView; readonly generation: number; readonly index: number } | null = null;
  /**
   * By disk UUID: the disk's nodes when it was last seen, and the nodes that it has left since two replicas
   * were last in sync.
   */
  readonly #replicas = new Map<
    string,
    { readonly nodes: readonly string[]; readonly replaced: Set<string> }
  >();
  readonly #requests: RequestedLosses;
  readonly #last_copies: LastCopyOracle;

  constructor(deps: DeletionOracleDeps) {
    this.#deps = deps;
    this.#requests = new RequestedLosses(deps.data, deps.writesGivenUp);
    this.#last_copies = new LastCopyOracle({ ...deps, requests: this.#requests });
  }

  applied({ state, file: { generation } }: Member): void {
    const before = this.#latest;
    if (before && (generation - before.generation || state.index - before.index) <= 0) return;
    if (generation !== before?.generation) {
      this.#replicas.clear();
      this.#requests.recovered();
    }
    this.#latest = { state, generation, index: state.index };
    this.#requests.follow(state);
    for (const disk of state.list('disks')) if (disk.mirror) this.#follow(state, disk);
  }

  #follow(state: StateView, { uuid, instance, mirror }: Disk): void {
    const { nodes, in_sync } = mirror!;
    const { nodes: before, replaced } = this.#replicas.get(uuid) ?? { nodes, replaced: new Set<string>() };
    this.#replicas.set(uuid, { nodes, replaced });
    if (in_sync.length > 1) replaced.clear();
    if (String(before) === String(nodes)) return;
    const ops = opsOn(state, instance);
    const is_rebuild =
      nodes.length === 1 &&
      ops.some(({ mode }) => mode === 'replace_on_secondary' || mode === 'replace_auto');
    for (const node of is_rebuild ? [] : before) replaced.add(node);
    for (const node of nodes) replaced.delete(node);
    const level = state.get('cluster', cluster_key)!.feature_level;
    if (level < keeping_level || ops.some((op) => op['early_release'])) replaced.clear();
  }

  /** Called when a host is asked whether it has a copy of the disk. */
  answered(host: string, disk: string, asking_member: number): void {
    this.#last_copies.answered(host, disk, this.#deps.hostOf(asking_member) ?? '');
  }

  /** Called before a host overwrites a disk with a backup, a snapshot or another disk. */
  restores(host: string, disk: string): void {
    if (this.#isFollowed(host) && !this.#requests.restores(disk))
      this.#deps.fail(`O15: ${host} overwrites ${disk} with other data, which no user has asked for`);
  }

  destroyed(destruction: Destruction): void {
    if (!this.#isFollowed(destruction.by)) return;
    this.#last_copies.destroyed(destruction);
    if (destruction.how === 'deletes') this.#checkUse(destruction.by, destruction.volume.disk);
  }

  /** The requests to a host are unknown while the cluster has been recovered without it. */
  #isFollowed(host: string): boolean {
    const generation = this.#deps.generationOf(host) ?? this.#latest?.generation;
    return this.#latest !== null && generation === this.#latest.generation;
  }

  #checkUse(host: string, uuid: string): void {
    const { state } = this.#latest!;
    const disk = state.get('disks', uuid);
    const instance = state.get('instances', disk?.instance ?? '');
    if (!disk || !instance || this.#requests.isGivenUp(this.#deps.data.historyOf(uuid))) return;
    const node = state.list('nodes').find(({ name }) => name === host)?.uuid ?? '';
    const what = `O15: ${host} deletes ${disk.iv_name} of ${instance.name}`;
    if (isShared(disk.dev_type) || (disk.mirror?.nodes ?? [instance.owner.node]).includes(node))
      this.#deps.fail(`${what}, which is in use there`);
    else if (this.#replicas.get(uuid)?.replaced.has(node))
      this.#deps.fail(`${what} before its successor is in sync`);
  }
}
