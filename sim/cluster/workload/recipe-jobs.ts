/**
 * The part of the workload that submits jobs of every opcode, and makes their steps slow. The jobs come from
 * recipes (recipes/), each of which generates a random job around one opcode.
 */

import type { Instance, OpInput } from '../../../src/config/model.ts';
import { opcodes } from '../../../src/ops/opcodes/registry.ts';
import { Knobs } from '../../kit/knobs.ts';
import type { Acts } from '../acts.ts';
import type { SimCluster } from '../cluster.ts';
import { slow_verbs } from '../host/slow-steps.ts';
import { data_recipes, target } from '../recipes/data.ts';
import { recipe_templates, smallInstance } from '../recipes/instances.ts';
import { op, type Recipe } from '../recipes/recipe.ts';
import { general_recipes } from '../recipes/table.ts';

const recipe_salt = 0x4ec1;
const new_names = ['copy1', 'copy2', 'copy3'];
/**
 * The recipes for drills, which time the repair after a single fault. A disconnected node would be a second
 * fault.
 */
const drill_recipes = general_recipes.filter(({ id }) => id !== 'OP_BURNIN_DISCONNECT');
/** The jobs that can hold an instance or a node for long, and leave the guest running. */
const long_recipes = general_recipes.filter(({ id }) =>
  /^OP_(BACKUP_(CREATE|EXPORT)|SNAPSHOT_CREATE|TEST_DELAY|INSTANCE_(CLONE|MIGRATE|MOVE_DISK|(REPLACE|VERIFY)_DISKS))$/.test(
    id,
  ),
);
const stock_size = 5;
const hooks = ['start', 'stop', 'reboot', 'migrate', 'failover', 'modify', 'export', 'add'].flatMap(
  (name) => [`instance-${name}-pre`, `instance-${name}-post`],
);
/** A step that is delayed by this much hangs until the delay is lifted. */
export const hang_ms = 3_600_000;

export class RecipeJobs {
  readonly #cluster: SimCluster;
  readonly #acts: Acts;
  readonly #knobs: Knobs;
  #requests = 0;
  #on = false;

  constructor(cluster: SimCluster, acts: Acts) {
    this.#cluster = cluster;
    this.#acts = acts;
    this.#knobs = new Knobs(cluster.options.seed ^ recipe_salt);
  }

  /** Provides a backup target and a few running instances, as far as they are missing. */
  restock(): void {
    const state = this.#cluster.leader()?.member.state;
    if (state === undefined) return;
    if (state.get('backup_targets', target) === undefined)
      this.submit([op('BACKUP_TARGET_ADD', { target, kind: 'shared', location: '/vault' })]);
    for (let nth = 0; nth < stock_size; nth += 1) {
      const instance_name = `stock${nth + 1}`;
      const [instance] = state.find('instances', `name ${instance_name}`);
      const template = recipe_templates[nth % recipe_templates.length]!;
      if (instance === undefined)
        this.submit([op('INSTANCE_CREATE', smallInstance(instance_name, template))]);
      else if (instance.admin_state !== 'up') this.submit([op('INSTANCE_STARTUP', { instance_name })]);
    }
  }

  installHooks(): void {
    this.#acts.perform({ do: 'hooks', hooks: hooks.filter(() => this.#knobs.chance(0.25)).sort() });
  }

  /** Makes about this share of the long-running node operations (verbs) slow, or has them hang. */
  slowDown(share: number): void {
    const verbs = slow_verbs.filter(() => this.#knobs.chance(share));
    this.#acts.perform({ do: 'slow-steps', verbs, ms: this.#knobs.pick([5_000, 30_000, hang_ms, hang_ms]) });
  }

  /**
   * The ops of a job for this instance or for any. There are none while there is no leader or no instance.
   */
  draw(recipe: Recipe, given?: Instance): readonly OpInput[] {
    const knobs = this.#knobs;
    const state = this.#cluster.leader()?.member.state;
    if (state === undefined || state.count('instances') === 0) return [];
    const instance = given ?? knobs.pick(state.list('instances'));
    const backups = [...this.#cluster.backups].filter(({ entry }) => entry.instance_uuid === instance.uuid);
    return recipe.draw({
      state,
      knobs,
      instance,
      instance_name: instance.name,
      node_name: knobs.pick(state.list('nodes')).name,
      new_name: knobs.pick(new_names),
      backup_ids: backups.map(({ entry }) => entry.id),
    });
  }

  /**
   * Submits a random job. Jobs on data (backups, snapshots and the like) are preferred because they lock an
   * instance longest. Some jobs consist of two recipes.
   */
  submitAny(instance?: Instance): void {
    const knobs = this.#knobs;
    const all = this.#on ? general_recipes : drill_recipes;
    const any = (): readonly OpInput[] =>
      this.draw(knobs.pick(knobs.chance(0.3) ? data_recipes : all), instance);
    const first = any();
    const both = [...first, ...(knobs.chance(0.15) ? any() : [])];
    // An op that waits for its own child jobs is not combined with another recipe, whose locks would block
    // those jobs.
    this.submit(both.some(({ OP_ID }) => opcodes.get(OP_ID)?.waits_for_jobs) ? first : both);
  }

  submitLong(instance: Instance): void {
    const ops = this.draw(this.#knobs.pick(long_recipes), instance);
    if (ops.some(({ OP_ID, shutdown }) => OP_ID === 'OP_INSTANCE_SHUTDOWN' || shutdown))
      this.submitLong(instance);
    else this.submit(ops);
  }

  /** Returns the ID of the request. */
  submit(ops: readonly OpInput[]): string {
    this.#requests += 1;
    const request = `client-recipe-${this.#requests}`;
    if (ops.length > 0) this.#acts.perform({ do: 'submit', request, ops });
    if (ops.some(({ OP_ID }) => OP_ID === 'OP_MAINTENANCE_RUN')) this.#cancelIfHeld(request);
    return request;
  }

  /**
   * Cancels a maintenance job if it is on hold. After a failure it would otherwise wait for an administrator
   * forever.
   */
  #cancelIfHeld(request: string): void {
    this.#acts.after(30_000, () => {
      const leader = this.#cluster.leader();
      const job = leader?.member.state.list('jobs').find(({ request_id }) => request_id === request);
      if (job?.end_timestamp) return;
      if (job?.hold) this.#acts.perform({ do: 'cancel', request, host: leader!.host.name });
      this.#cancelIfHeld(request);
    });
  }

  /** Submits jobs until {@link stop}, with this mean time between them. */
  start(every_ms: number): void {
    this.#on = true;
    this.#repeat(every_ms, () => this.submitAny());
    this.#repeat(30_000, () => this.slowDown(this.#knobs.pick([0, 0, 0.3])));
    this.#repeat(15 * every_ms, () =>
      this.submit([
        op('INSTANCE_REMOVE', { instance_name: this.#knobs.pick(new_names), shutdown_timeout: 2 }),
      ]),
    );
  }

  stop(): void {
    this.#on = false;
  }

  #repeat(mean_ms: number, act: () => void): void {
    this.#acts.after(this.#knobs.exponential(mean_ms), () => {
      if (!this.#on) return;
      act();
      this.#repeat(mean_ms, act);
    });
  }
}
