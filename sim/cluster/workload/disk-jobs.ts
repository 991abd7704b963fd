/**
 * The jobs that give up copies of disks: moves, conversions, restores and replacements. Every random run has
 * a few instances for them, and most of the jobs are struck by a fault at one of their steps. Now and then a
 * replica is silently damaged and compared first, and the guest or its host then crashes.
 */
import type { StateView } from '../../../src/config/api.ts';
import { recordedDifference } from '../../../src/config/disks/comparisons.ts';
import type { Instance, OpInput } from '../../../src/config/model.ts';
import { Knobs } from '../../kit/knobs.ts';
import type { FaultScene } from '../faults/fault-scene.ts';
import { StepFaults } from '../faults/step-faults.ts';
import { data_recipes, target } from '../recipes/data.ts';
import { instance_recipes, smallInstance } from '../recipes/instances.ts';
import { onInstance, op, type Recipe, whileStopped } from '../recipes/recipe.ts';
import { CopyOperator } from './copy-operator.ts';

const salt = 0xd15c;
const templates: Readonly<Record<string, string>> = { data1: 'mirror', data2: 'file', data3: 'mirror' };
const every_ms = 3_000;

const recipeOf = (name: string): Recipe =>
  [...instance_recipes, ...data_recipes].find(({ id }) => id === `OP_${name}`)!;

const conversion = onInstance(
  'INSTANCE_SET_PARAMS',
  ({ knobs, instance }) => ({
    disk_template: knobs.pick(
      ['file', 'file', 'mirror', 'mirror', 'sharedfile'].filter((each) => each !== instance.disk_template),
    ),
  }),
  whileStopped,
);
const for_all = [conversion, ...['INSTANCE_MOVE_DISK', 'BACKUP_RESTORE', 'SNAPSHOT_ROLLBACK'].map(recipeOf)];
const recipes_by_template: Readonly<Record<string, readonly Recipe[]>> = {
  file: [
    conversion,
    ...['INSTANCE_MOVE', 'INSTANCE_MOVE', 'INSTANCE_MOVE', 'INSTANCE_MIGRATE'].map(recipeOf),
  ],
  mirror: [
    conversion,
    ...['INSTANCE_REPLACE_DISKS', 'INSTANCE_REPLACE_DISKS', 'INSTANCE_MIGRATE'].map(recipeOf),
  ],
};

export class DiskJobs {
  readonly #scene: FaultScene;
  readonly #knobs: Knobs;
  readonly #faults: StepFaults;
  readonly #calm: number;
  /** The last request for each instance, and when it was made. */
  readonly #last = new Map<string, { readonly request: string; readonly at_ms: number }>();
  /** The instances whose guest or host has crashed since their difference was recorded. */
  readonly #crashed = new Set<string>();
  #requests = 0;

  /** @param calm The factor for the time between two jobs. */
  constructor(scene: FaultScene, calm: number) {
    this.#scene = scene;
    this.#calm = calm;
    this.#knobs = new Knobs(scene.cluster.options.seed ^ salt);
    this.#faults = new StepFaults(scene, this.#knobs);
  }

  /** The jobs end with the faults. The operator stays until the run has converged. */
  start(): void {
    new CopyOperator(this.#scene, this.#knobs.fork()).start();
    // Adding a pool needs every node, so it would often fail later.
    for (const kind of ['dir', 'shared-dir'])
      this.#submit(kind, [op('POOL_ADD', { pool_name: kind, kind, location: `/moved/${kind}` })]);
    for (const name of Object.keys(templates)) this.#repeat(name, 0);
  }

  #repeat(name: string, delay_ms: number): void {
    this.#scene.acts.after(delay_ms, () => {
      if (!this.#scene.on) return;
      const state = this.#scene.cluster.leader()?.member.state;
      if (state !== undefined && !this.#isBusy(state, name)) this.#next(state, name);
      this.#repeat(name, this.#calm * this.#knobs.exponential(every_ms));
    });
  }

  #isBusy(state: StateView, name: string): boolean {
    const last = this.#last.get(name);
    if (last === undefined) return false;
    const job = state.list('jobs').find(({ request_id }) => request_id === last.request);
    return job ? job.end_timestamp === null : this.#scene.acts.now_ms - last.at_ms < 60_000;
  }

  #submit(name: string, ops: readonly OpInput[]): string {
    const request = `client-disks-${++this.#requests}`;
    this.#last.set(name, { request, at_ms: this.#scene.acts.now_ms });
    this.#scene.acts.perform({ do: 'submit', request, ops });
    return request;
  }

  #next(state: StateView, name: string): void {
    const [instance] = state.find('instances', `name ${name}`);
    if (instance === undefined) {
      const { os_type: _none, ...params } = smallInstance(name, templates[name]!);
      this.#submit(name, [op('INSTANCE_CREATE', { ...params, no_install: true })]);
      return;
    }
    const differs = recordedDifference(state, instance) !== null;
    if (!differs) this.#crashed.delete(name);
    if (instance.admin_state !== 'up' && !instance.overwritten_by && this.#knobs.chance(0.7))
      this.#submit(name, [op('INSTANCE_STARTUP', { instance_name: name })]);
    else if (differs && !this.#crashed.has(name)) this.#crash(state, instance);
    else if (differs || !this.#knobs.chance(0.4) || !this.#damage(state, instance)) {
      if (differs) this.#scene.cluster.marks.hit('job on disks after a difference');
      this.#runJob(state, instance);
    }
  }

  /** Returns false unless the instance has two replicas in sync. */
  #damage(state: StateView, { name, disks, disk_template }: Instance): boolean {
    const nodes = state.get('disks', disks[0] ?? '')?.mirror?.in_sync ?? [];
    if (disk_template !== 'mirror' || nodes.length < 2) return false;
    const host = state.get('nodes', this.#knobs.pick(nodes))!.name;
    if (!this.#scene.acts.perform({ do: 'damage-replica', host, instance: name })) return false;
    this.#scene.cluster.marks.hit('fault: replica damaged');
    this.#submit(name, [op('INSTANCE_VERIFY_DISKS', { instance_name: name })]);
    return true;
  }

  #crash(state: StateView, instance: Instance): void {
    const { acts, cluster } = this.#scene;
    const host = state.get('nodes', instance.owner.node)!.name;
    this.#crashed.add(instance.name);
    cluster.marks.hit('difference recorded');
    const how = this.#knobs.pick(['end-guest', 'kill-keeper', 'power-off', 'none'] as const);
    if (how === 'none') this.#runJob(state, instance);
    else acts.perform({ do: how, host });
    if (how === 'power-off') this.#scene.later(this.#knobs.range(1_000, 60_000), { do: 'power-on', host });
  }

  #runJob(state: StateView, instance: Instance): void {
    const knobs = this.#knobs;
    const { name, uuid, owner, disk_template } = instance;
    const recipe = instance.overwritten_by
      ? recipeOf('BACKUP_RESTORE')
      : knobs.pick([...for_all, ...(recipes_by_template[disk_template] ?? [conversion, conversion])]);
    const backups = [...this.#scene.cluster.backups].filter(({ entry }) => entry.instance_uuid === uuid);
    const nodes = state.list('nodes').filter((node) => node.uuid !== owner.node);
    if (nodes.length === 0) return;
    const drawn = recipe.draw({
      state,
      knobs,
      instance,
      instance_name: name,
      node_name: knobs.pick(nodes).name,
      new_name: name,
      backup_ids: backups.map(({ entry }) => entry.id),
    });
    const lacks_target = recipe.id === 'OP_BACKUP_RESTORE' && !state.get('backup_targets', target);
    // Snapshots would prevent conversions and moves to another pool.
    const has_snapshot = state.list('snapshots').some((snapshot) => snapshot.instance === uuid);
    const ops = [
      ...(lacks_target ? [op('BACKUP_TARGET_ADD', { target, kind: 'shared', location: '/vault' })] : []),
      ...(has_snapshot && recipe.id !== 'OP_SNAPSHOT_ROLLBACK'
        ? [op('SNAPSHOT_REMOVE', { instance_name: name, snapshot_name: 'before' })]
        : []),
      ...drawn,
    ];
    const request = this.#submit(name, ops);
    const main = ops.findIndex(({ OP_ID }) => OP_ID === recipe.id);
    if (knobs.chance(0.7)) this.#faults.arm(request, name, main, recipe.id);
  }
}
