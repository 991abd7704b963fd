/**
 * Creates several instances. They are placed in order, each taking the earlier ones into account. Then a job
 * with explicit nodes is submitted for each. As with Ganeti's `hail`, the whole request fails if an instance
 * fits nowhere, but an instance that does not fit into its requested group is only skipped.
 */

import type { OpInput } from '../../../../config/model.ts';
import { infoOf } from '../../../../errors/error-info.ts';
import { submitChildren } from '../../../engine/child-jobs.ts';
import type { RunContext } from '../../../engine/op-context.ts';
import { opErrorOfRefusal } from '../../../engine/op-result.ts';
import { projectOfJob } from '../../../members/scope.ts';
import { flag, name, nullable, optional, parser, wrongInput } from '../../../params.ts';
import { plan_step } from '../../../planning/choices.ts';
import { candidateLocks, checkOpportunistic } from '../../../planning/opportunistic.ts';
import { built_in_allocator } from '../../../planning/pick-node.ts';
import { summary } from '../../../summary.ts';
import { type Opcode, OpError } from '../../../types.ts';
import { cluster_shared, findInstance, needNode } from '../../common/lookup.ts';
import { dicts } from '../instance-spec.ts';
import type { CreateParams } from './create-params.ts';
import { makePlan, type Plan } from './create-plan.ts';
import { planTogether, surveyImport } from './import-survey.ts';
import { instanceCreate } from './instance-create.ts';

const id = 'OP_INSTANCE_MULTI_ALLOC';
const max_instances = 200;

const instance_list = dicts(max_instances);
const parse = parser({
  instances: instance_list,
  iallocator: nullable({ ...built_in_allocator }),
  opportunistic_locking: optional(flag, false),
  /** Turns a dry run into the survey of an import whose disks enter the cluster at this node. */
  skein_import_via: nullable(name),
});

interface Wanted {
  readonly op: OpInput;
  readonly given: CreateParams;
}

interface MultiAllocParams {
  readonly instances: readonly Wanted[];
  readonly opportunistic_locking: boolean;
  readonly dry_run: boolean;
  readonly skein_import_via: string | null;
}

/** The parameters to add to an instance's job, or the reason why it gets no job. */
type Place = { readonly params: Readonly<Record<string, unknown>> } | { readonly problem: string };

/**
 * Parses one instance as OP_INSTANCE_CREATE does, except that `OP_ID` is optional. All instances are
 * validated before any is created.
 */
function readInstance(given: Readonly<Record<string, unknown>>, index: number): Wanted {
  const { OP_ID = instanceCreate.id, ...params } = given;
  if (OP_ID !== instanceCreate.id)
    throw wrongInput(`instance ${index}: OP_ID is ${JSON.stringify(OP_ID)}: expected ${instanceCreate.id}`);
  if (params['iallocator'] != null)
    throw wrongInput(`instance ${index}: iallocator must be set for the whole request, not per instance`);
  const op: OpInput = { mode: 'create', ...params, OP_ID: instanceCreate.id };
  try {
    return { op, given: instanceCreate.parse(op) };
  } catch (error) {
    if (!(error instanceof OpError)) throw error;
    throw new OpError(error.kind, `instance ${index}: ${error.message}`, error.ecode, infoOf(error));
  }
}

/**
 * Whether this opcode chooses the instance's nodes. A reserved instance that is now committed already has its
 * nodes, and the size of an import is known only after its own job has read the backup.
 */
const isPlacedHere = ({ pnode, commit, data_source }: CreateParams): boolean =>
  pnode === null && !commit && data_source.kind !== 'import';

/**
 * Refuses instances that exceed a quota together. NICs are left out, because each plan has chosen the same
 * free address.
 */
function checkTotalQuota({ state }: RunContext, plans: readonly Plan[]): void {
  const commands = plans
    .filter(({ instance }) => instance.project)
    .map(
      ({ instance, disks, boot }) =>
        ({ type: 'instance-add', time: 0, instance: { ...instance, nics: [] }, disks, boot }) as const,
    );
  if (commands.length === 0) return;
  const foreseen = state.foresee({ type: 'batch', time: 0, commands });
  if (!foreseen.ok && foreseen.error.code === 'over-quota') throw opErrorOfRefusal(foreseen.error);
}

/** Places one instance, and appends its plan to `plans`. */
async function place(
  ctx: RunContext,
  given: CreateParams,
  opportunistic_locking: boolean,
  plans: Plan[],
): Promise<Place> {
  ctx.checkCanceled();
  if (!given.commit && findInstance(ctx.state, given.name) !== undefined)
    throw new OpError('OpPrereqError', `instance ${given.name} already exists`, 'already_exists');
  if (!isPlacedHere(given)) return { params: opportunistic_locking ? { opportunistic_locking } : {} };
  try {
    const plan = await makePlan(ctx, { ...given, opportunistic_locking });
    plans.push(plan);
    const { node_name, disks } = plan;
    const second = disks[0]?.mirror?.nodes[1];
    const snode = second === undefined ? null : needNode(ctx.state, second).name;
    return { params: { pnode: node_name, snode, opportunistic_locking: false } };
  } catch (error) {
    if (!(error instanceof OpError)) throw error;
    const problem = `instance ${given.name}: ${error.message}`;
    // A job of a project (a tenant) gets an error instead, because the warning would reveal the capacity of
    // the nodes.
    if (error.ecode === 'insufficient_resources' && given.group_name !== null && !projectOfJob(ctx))
      return { problem };
    throw new OpError(error.kind, problem, error.ecode, infoOf(error));
  }
}

export const instanceMultiAlloc: Opcode<MultiAllocParams> = {
  id,
  version: 2,
  rights: {
    public: false,
    permit(check, op) {
      const instances = (instance_list.read(op['instances']) ?? []) as readonly OpInput[];
      if (instances.length === 0) check.needAll('instance', 'create', id);
      check.needParams(op, ['instances']);
      // A list that cannot be read is passed on unchanged, so that `parse` says what is wrong with it.
      return instances.length === 0 ? op : { ...op, instances: instances.map(check.permitOp) };
    },
  },
  parse(input) {
    const { instances: listed, opportunistic_locking, skein_import_via } = parse(input);
    const instances = listed.map(readInstance);
    if (instances.length === 0) throw wrongInput('instances is empty: expected at least one instance');
    const names = instances.map(({ given }) => given.name);
    const twice = names.find((name, at) => names.indexOf(name) !== at);
    if (twice !== undefined) throw wrongInput(`instance ${twice} is listed twice`);
    const named = instances.find(({ given }) => given.pnode !== null)?.given;
    const other = instances.find(({ given }) => given.pnode === null)?.given;
    if (named && other)
      throw wrongInput(
        `${named.name} has a pnode but ${other.name} does not; set it for all instances or for none`,
      );
    checkOpportunistic(opportunistic_locking, named?.pnode ?? null);
    const dry_run = input['dry_run'] === true;
    if (skein_import_via !== null && !dry_run)
      throw wrongInput('skein_import_via is only valid in a dry run');
    if (skein_import_via !== null && instances.some(({ given }) => given.data_source.kind !== 'images'))
      throw wrongInput('skein_import_via needs no_install and new disks for every instance');
    return { instances, opportunistic_locking, dry_run, skein_import_via };
  },
  summary: () => summary(id, null),
  locks: ({ instances, opportunistic_locking }, state) => [
    cluster_shared,
    ...(instances.some(({ given }) => isPlacedHere(given))
      ? candidateLocks(state, opportunistic_locking)
      : []),
  ],
  async run(ctx: RunContext, { instances, opportunistic_locking, dry_run, skein_import_via }) {
    if (skein_import_via !== null) {
      const plans = await planTogether(
        ctx,
        instances.map(({ given }) => given),
      );
      checkTotalQuota(ctx, plans);
      return surveyImport(ctx, plans, skein_import_via);
    }
    // The capacity that placement reserved is released when this step ends. The child jobs then request it
    // again.
    const places = await ctx.learn(plan_step, async () => {
      const found: Place[] = [];
      const plans: Plan[] = [];
      for (const { given } of instances) found.push(await place(ctx, given, opportunistic_locking, plans));
      if (dry_run) checkTotalQuota(ctx, plans);
      return found;
    });
    const ops: OpInput[] = [];
    const failed: string[] = [];
    for (const [at, { op, given }] of instances.entries()) {
      const found = places[at]!;
      if ('params' in found) ops.push({ ...op, ...found.params });
      else {
        failed.push(given.name);
        await ctx.log(found.problem, 'warning');
      }
    }
    const allocatable = ops.map(({ instance_name }) => instance_name);
    if (dry_run || ops.length === 0) return { jobs: [], allocatable, failed };
    // Submitted jobs are not rolled back.
    ctx.pointOfNoReturn();
    const jobs = await submitChildren(ctx, 'instances', ops, `instances of job ${ctx.job}`);
    return { jobs: jobs.map((job) => [true, job] as const), allocatable, failed };
  },
};
