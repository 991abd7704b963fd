/**
 * Works out for oracle O15 which data the users have given up. It reads what their jobs ask for and which
 * disks the cluster has, but no permit and no list of kept or former copies. It also notes the differences
 * that comparisons have recorded, and remembers them until a user chooses a replica.
 */
import type { StateView } from '../../../src/config/api.ts';
import { jobKey } from '../../../src/config/keys.ts';
import type { Disk, Instance, OpInput } from '../../../src/config/model.ts';
import { findInstance } from '../../../src/ops/opcodes/common/lookup.ts';
import type { History, VolumeData } from '../host/volume-data.ts';
import { createdName } from './jobs.ts';

/** An op that is being canceled still runs its rollback. */
const runningOps = (state: StateView): readonly OpInput[] =>
  state
    .find('jobs', 'open')
    .flatMap(({ ops }) => ops.filter(({ status }) => status === 'running' || status === 'canceling'))
    .map(({ input }) => input);

export function opsOn(state: StateView, instance: string): readonly OpInput[] {
  const name = state.get('instances', instance)?.name;
  return runningOps(state).filter((op) => op['instance_name'] === name || op['instance_uuid'] === instance);
}

/** Whether a running job creates the instance or its disks, so that its rollback may delete them. */
function isBeingCreated(state: StateView, { uuid, name }: Instance): boolean {
  const creators = ['OP_INSTANCE_CREATE', 'OP_INSTANCE_RECREATE_DISKS'];
  if (opsOn(state, uuid).some(({ OP_ID }) => creators.includes(OP_ID))) return true;
  if (runningOps(state).some((op) => op.OP_ID !== 'OP_INSTANCE_RENAME' && createdName(op) === name))
    return true;
  // A standby is created from a recovery point, which is a backup received from another cluster.
  return state
    .list('steps')
    .some(
      ({ name: step, job, op }) =>
        step === 'creation' && state.get('jobs', jobKey(job))!.ops[op]!.input['instance_uuid'] === uuid,
    );
}

const removesDisks = ({ OP_ID, disks }: OpInput): boolean =>
  ['OP_DISK_REMOVE', 'OP_INSTANCE_REMAKE'].includes(OP_ID) ||
  (OP_ID === 'OP_INSTANCE_SET_PARAMS' && Array.isArray(disks) && disks.flat().includes('remove'));

const choosesPrimary = ({ OP_ID, mode, early_release }: OpInput): boolean =>
  OP_ID === 'OP_INSTANCE_REPLACE_DISKS' && (mode === 'replace_on_secondary' || early_release === true);

const choosesTarget = (op: OpInput): boolean =>
  op.OP_ID === 'OP_INSTANCE_FAILOVER' && Boolean(op['skein_from_kept'] || op['ignore_consistency']);

interface Seen {
  readonly disk: Disk;
  readonly instance: Instance | undefined;
}

export class RequestedLosses {
  readonly #data: VolumeData;
  readonly #onReturn: (disk: string) => void;
  #state: StateView | null = null;
  #seen = new Map<History, Seen>();
  readonly #names = new WeakMap<History, string>();
  /** A host that was frozen in a removal may finish it after the job has failed, so this never shrinks. */
  readonly #given_up = new WeakSet<History>();
  #good_damage = new WeakMap<History, number>();
  readonly #disks = new Set<string>();
  readonly #comparisons = new Set<string>();

  /**
   * @param onReturn Called when a user has returned to an earlier copy, and so has discarded later writes.
   */
  constructor(data: VolumeData, onReturn: (disk: string) => void) {
    this.#data = data;
    this.#onReturn = onReturn;
  }

  /** Whether a user has asked to remove the disk, or it belongs to a creation that may be rolled back. */
  isGivenUp(history: History): boolean {
    const { instance } = this.#seen.get(history) ?? {};
    return this.#given_up.has(history) || (instance !== undefined && isBeingCreated(this.#state!, instance));
  }

  /**
   * Whether the cluster has ever had this disk. Until then, the target of a conversion or of a move to
   * another pool is unfinished for all that the cluster knows, and no command could start a guest from it.
   */
  isDisk(uuid: string): boolean {
    return this.#disks.has(uuid);
  }

  /** While a recorded difference is undecided, returns the `damage` of the better replica. */
  goodDamage(history: History): number | undefined {
    return this.#good_damage.get(history);
  }

  nameOf(history: History): string {
    return this.#names.get(history) ?? 'a disk';
  }

  /** A restore is about to overwrite the disk. Returns false if no user has asked for that. */
  restores(disk: string): boolean {
    const history = this.#data.historyOf(disk);
    const { instance } = this.#seen.get(history) ?? {};
    this.#good_damage.delete(history);
    const restorers = ['OP_BACKUP_RESTORE', 'OP_SNAPSHOT_ROLLBACK'];
    return (
      history.acknowledged === 0 ||
      this.isGivenUp(history) ||
      opsOn(this.#state!, instance?.uuid ?? '').some(({ OP_ID }) => restorers.includes(OP_ID))
    );
  }

  /** A recovered cluster may have lost the record of a difference. */
  recovered(): void {
    this.#good_damage = new WeakMap();
    this.#comparisons.clear();
    this.#seen.clear();
  }

  /** Call it with each state that is later than all earlier ones. */
  follow(state: StateView): void {
    this.#state = state;
    const before = this.#seen;
    this.#seen = new Map();
    for (const disk of state.list('disks')) {
      const history = this.#data.historyOf(disk.uuid);
      const now = { disk, instance: state.get('instances', disk.instance) };
      const earlier = before.get(history);
      this.#seen.set(history, now);
      this.#disks.add(disk.uuid);
      if (earlier?.disk !== disk)
        this.#names.set(history, `${disk.iv_name} of ${now.instance?.name ?? 'no instance'}`);
      if (earlier && (earlier.disk !== disk || earlier.instance !== now.instance))
        this.#noteChoice(state, history, earlier, now);
      if (disk.mirror) this.#noteDifference(state, history, now);
    }
    const ops = runningOps(state);
    for (const { OP_ID, instance_name } of ops) {
      const removed = OP_ID === 'OP_INSTANCE_REMOVE' && findInstance(state, String(instance_name));
      for (const disk of removed ? removed.disks : []) this.#given_up.add(this.#data.historyOf(disk));
    }
    for (const [history, { instance }] of before) {
      if (this.#seen.has(history)) continue;
      const asking = instance ? opsOn(state, instance.uuid) : ops;
      if (asking.some(removesDisks) || (instance && isBeingCreated(state, instance)))
        this.#given_up.add(history);
    }
  }

  #noteChoice(state: StateView, history: History, earlier: Seen, { disk, instance }: Seen): void {
    if (instance === undefined) return;
    const ops = opsOn(state, instance.uuid);
    const has_moved = earlier.instance?.owner.epoch !== instance.owner.epoch;
    const is_replaced = String(earlier.disk.mirror?.nodes) !== String(disk.mirror?.nodes);
    const is_return = has_moved && ops.some((op) => op['skein_from_kept']);
    if (!(has_moved && ops.some(choosesTarget)) && !(is_replaced && ops.some(choosesPrimary))) return;
    const chosen = this.#data.find(state.get('nodes', instance.owner.node)!.name, disk.uuid);
    if (is_return) this.#onReturn(disk.uuid);
    if (is_return || is_replaced) this.#good_damage.delete(history);
    const { write } = this.#data.contentOf(chosen);
    if (write > 0) history.acknowledged = Math.min(history.acknowledged, write);
  }

  #noteDifference(state: StateView, history: History, { disk, instance }: Seen): void {
    const found = state.get('replica_comparisons', disk.uuid);
    if (found?.differs_at == null) return;
    const nodes = disk.mirror!.nodes.flatMap((uuid) => state.get('nodes', uuid) ?? []);
    const key = `${disk.uuid} ${found.time}`;
    if (!this.#comparisons.has(key) && found.since === disk.mirror!.since) {
      const replicas = nodes.map(({ name }) => this.#data.contentOf(this.#data.find(name, disk.uuid)));
      this.#good_damage.set(history, Math.min(...replicas.map(({ damage }) => damage)));
    }
    this.#comparisons.add(key);
    // Marking a node offline gives up its secondary replicas.
    if (nodes.some(({ uuid, offline }) => offline && uuid !== instance?.owner.node))
      this.#good_damage.delete(history);
  }
}
