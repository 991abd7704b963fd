/**
 * Places the instances of an import together, and measures the storage that their disks would pass through
 * (docs/internals/import.md). The client adds up the needs, because only it knows its own temporary files.
 */

import { projectUsage } from '../../../../config/projects/usage.ts';
import type { ImportSurvey, Store, SurveyedInstance } from '../../../../config/storage/import-stores.ts';
import { pool_kinds } from '../../../../config/storage/pool-kinds.ts';
import { isOnNode, type Pool, poolOnNode } from '../../../../config/storage/pools.ts';
import type { RunContext } from '../../../engine/op-context.ts';
import { recordedChoices } from '../../../planning/choices.ts';
import { noCapacity } from '../../../planning/no-capacity.ts';
import { knownPoolsOn } from '../../../planning/node-pools.ts';
import { allClaims, claimedMib } from '../../../planning/pool-claims.ts';
import { poolNeedsOn } from '../../../planning/pool-needs.ts';
import { needNode } from '../../common/lookup.ts';
import { planAndCheck } from './create-checks.ts';
import type { CreateParams } from './create-params.ts';
import type { Plan } from './create-plan.ts';

const nothing = (): void => undefined;

/**
 * Lets one opcode plan several creations. No step is then named as a plan, so the capacity that placement has
 * given to each instance stays taken for the next ones.
 */
function partOf(ctx: RunContext, at: number): RunContext {
  const step = (name: string, ...rest: unknown[]) => Reflect.apply(ctx.step, ctx, [`${at}-${name}`, ...rest]);
  return {
    ...ctx,
    step: step as RunContext['step'],
    learn: (name, make) => ctx.learn(`${at}-${name}`, make),
    log: async () => undefined,
    intend: nothing,
    foretell: nothing,
    answerIfDry: nothing,
  };
}

/** Plans each instance with the checks of its creation, and with the earlier ones in place. */
export async function planTogether(ctx: RunContext, all: readonly CreateParams[]): Promise<readonly Plan[]> {
  const plans: Plan[] = [];
  for (const [at, given] of all.entries())
    plans.push((await planAndCheck(partOf(ctx, at), given, null)).plan);
  return plans;
}

class Stores {
  readonly #ctx: RunContext;
  readonly #entry: string;
  readonly #measured = new Map<string, Store>();
  #steps = 0;

  constructor(ctx: RunContext, entry: string) {
    this.#ctx = ctx;
    this.#entry = entry;
  }

  #claimedMib(node: string, name: string): number {
    const { state, ports } = this.#ctx;
    const known = knownPoolsOn(state, node, ports.live(node));
    const pool = known.get(name);
    return pool ? claimedMib(known, pool, node, allClaims(state, recordedChoices(state))) : 0;
  }

  async #ask(node: string, pool: Pool | null) {
    const found = await this.#ctx.step(`space-${this.#steps++}`, node, 'space.measure', { pool });
    return { ...needNode(this.#ctx.state, node), found };
  }

  /** @param pool Null for the image catalog. */
  async measure(holder: string, pool: Pool | null): Promise<Store> {
    const { state } = this.#ctx;
    const is_shared = pool !== null && pool_kinds[pool.kind].shared;
    const key = `${is_shared ? 'shared' : holder} ${pool?.name ?? ''}`;
    const earlier = this.#measured.get(key);
    if (earlier) return earlier;
    // Only the client's own node can tell whether a shared directory also holds the client's temporary files.
    const asks_entry = is_shared && isOnNode(pool, this.#entry) && needNode(state, this.#entry).vm_capable;
    const first = asks_entry ? await this.#ask(this.#entry, pool) : null;
    const { uuid, name, found } = first && !first.found.problem ? first : await this.#ask(holder, pool);
    if (found.problem)
      throw noCapacity(`node ${name} cannot use ${found.location}: ${found.problem}`, 'disk');
    const store = {
      space: found.file_system ?? key,
      label: is_shared ? found.location : `${found.location} on node ${name}`,
      free_mib: Math.max(0, found.free_mib - (pool ? this.#claimedMib(uuid, pool.name) : 0)),
      total_mib: found.total_mib,
      reserve_mib: found.reserve_mib ?? 0,
    };
    this.#measured.set(key, store);
    return store;
  }

  /** Returns storage that is no pool, such as a Gluster volume, from the node's report if that has it. */
  reported(node: string, disk: Plan['disks'][number]): Store | null {
    const { state, ports } = this.#ctx;
    const [need] = poolNeedsOn(state, disk.dev_type, [disk], node);
    const pool = need && knownPoolsOn(state, node, ports.live(node)).get(need.pool);
    if (!pool?.report) return null;
    const { free_disk_mib, total_disk_mib: total_mib } = pool.report;
    const free_mib = Math.max(0, free_disk_mib - this.#claimedMib(node, pool.name));
    return { space: pool.space, label: pool.label, free_mib, total_mib, reserve_mib: 0 };
  }
}

function quotaOf({ state }: RunContext, { instance: { project }, disks }: Plan): SurveyedInstance['quota'] {
  const total_mib = project && state.get('projects', project)?.quota.disk;
  if (typeof total_mib !== 'number') return null;
  const label = `the disk quota of project ${project}`;
  const free_mib = Math.max(0, total_mib - projectUsage(state, project!).disk);
  return {
    store: { space: `project ${project}`, label, free_mib, total_mib, reserve_mib: 0 },
    size_mib: disks.reduce((sum, { size }) => sum + size, 0),
  };
}

/** @param entry_name The node at which the disks enter the cluster. */
export async function surveyImport(
  ctx: RunContext,
  plans: readonly Plan[],
  entry_name: string,
): Promise<ImportSurvey> {
  const { state } = ctx;
  const entry = needNode(state, entry_name).uuid;
  const stores = new Stores(ctx, entry);
  const instances: SurveyedInstance[] = [];
  for (const plan of plans) {
    const { primary_node, disk_template } = plan.instance;
    const nodes = plan.disks[0]?.mirror?.nodes ?? [primary_node];
    const disks: SurveyedInstance['disks'][number][] = [];
    for (const node of nodes)
      for (const disk of plan.disks) {
        const pool = poolOnNode(state, disk, node);
        const store = pool?.location ? await stores.measure(node, pool) : stores.reported(node, disk);
        if (store) disks.push({ store, size_mib: disk.size, overcommits: pool?.kind === 'thin' });
      }
    instances.push({
      disk_template,
      nodes: nodes.map((node) => needNode(state, node).name),
      disks,
      catalog: await stores.measure(primary_node, null),
      quota: quotaOf(ctx, plan),
    });
  }
  return { instances, catalog: await stores.measure(entry, null) };
}
