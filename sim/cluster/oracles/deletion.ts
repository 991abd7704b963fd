/**
 * Oracle O15: nothing deletes the last good copy of a disk. Each deletion of a volume is judged when it
 * happens, by the latest state that any host has applied. A replica that was replaced must be kept until its
 * successor is in sync. The oracle works out for itself which replicas those are, and does not read the
 * state's list of them.
 */

import type { StateView } from '../../../src/config/api.ts';
import { isShared } from '../../../src/config/disk-templates.ts';
import { cluster_key, jobKey } from '../../../src/config/keys.ts';
import type { Disk, OpInput } from '../../../src/config/model.ts';
import type { Member } from '../../../src/node/base/member-types.ts';
import { findInstance } from '../../../src/ops/opcodes/common/lookup.ts';
import { createdName } from './jobs.ts';

export interface DeletionOracleDeps {
  /**
   * Called when the administrator has returned to a kept replica, and has thereby discarded the later writes.
   */
  writesGivenUp(disk: string): void;
  generationOf(host: string): number | undefined;
  fail(what: string): void;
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
  /**
   * Instances whose removal has begun. A host that was frozen in it may finish it after the job has failed.
   */
  readonly #condemned = new Set<string>();

  constructor(deps: DeletionOracleDeps) {
    this.#deps = deps;
  }

  applied({ state, file: { generation } }: Member): void {
    const before = this.#latest;
    if (before && (generation - before.generation || state.index - before.index) <= 0) return;
    if (generation !== before?.generation) this.#replicas.clear();
    this.#latest = { state, generation, index: state.index };
    for (const { OP_ID, instance_name } of runningOps(state)) {
      const removed = OP_ID === 'OP_INSTANCE_REMOVE' && findInstance(state, String(instance_name));
      if (removed) this.#condemned.add(removed.uuid);
    }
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
    if (ops.some((op) => op['skein_from_kept'])) this.#deps.writesGivenUp(uuid);
    for (const node of is_rebuild ? [] : before) replaced.add(node);
    for (const node of nodes) replaced.delete(node);
    const level = state.get('cluster', cluster_key)!.feature_level;
    if (level < keeping_level || ops.some((op) => op['early_release'])) replaced.clear();
  }

  /** Checks the deletion of an existing volume by a host. */
  deleted(host: string, uuid: string): void {
    if (this.#latest === null || this.#deps.generationOf(host) !== this.#latest.generation) return;
    const { state } = this.#latest;
    const disk = state.get('disks', uuid);
    const instance = state.get('instances', disk?.instance ?? '');
    if (!disk || !instance || this.#condemned.has(instance.uuid)) return;
    // These opcodes delete what they have created when they are rolled back.
    const creators = ['OP_INSTANCE_CREATE', 'OP_INSTANCE_RECREATE_DISKS'];
    if (opsOn(state, instance.uuid).some(({ OP_ID }) => creators.includes(OP_ID))) return;
    if (
      runningOps(state).some((op) => op.OP_ID !== 'OP_INSTANCE_RENAME' && createdName(op) === instance.name)
    )
      return;
    if (isNewStandby(state, instance.uuid)) return;
    const node = state.list('nodes').find(({ name }) => name === host)?.uuid ?? '';
    const what = `O15: ${host} deletes ${disk.iv_name} of ${instance.name}`;
    if (isShared(disk.dev_type) || (disk.mirror?.nodes ?? [instance.owner.node]).includes(node))
      this.#deps.fail(`${what}, which is in use there`);
    else if (this.#replicas.get(uuid)?.replaced.has(node))
      this.#deps.fail(`${what} before its successor is in sync`);
  }
}

/** An op that is being canceled still runs its rollback. */
const runningOps = (state: StateView): readonly OpInput[] =>
  state
    .find('jobs', 'open')
    .flatMap(({ ops }) => ops.filter(({ status }) => status === 'running' || status === 'canceling'))
    .map(({ input }) => input);

function opsOn(state: StateView, instance: string): readonly OpInput[] {
  const name = state.get('instances', instance)?.name;
  return runningOps(state).filter((op) => op['instance_name'] === name || op['instance_uuid'] === instance);
}

/**
 * Returns whether a running job has created the instance from a recovery point, which is a backup received
 * from another cluster. A rollback of that job removes the instance.
 */
function isNewStandby(state: StateView, instance: string): boolean {
  return state
    .list('steps')
    .some(
      ({ name, job, op }) =>
        name === 'creation' && state.get('jobs', jobKey(job))!.ops[op]!.input['instance_uuid'] === instance,
    );
}
