/**
 * Runs an opcode with its hooks (docs/reference/hooks.md). Pre hooks run before the opcode's first change,
 * and abort it if one of them fails. Post hooks run after it has ended, and their failures are only reported.
 *
 * If no node has a script for the hook, no step is recorded and there is no delay. Repairs never wait for
 * scripts, and neither do operations on the instances of a host that is shutting down. They skip the pre
 * hooks, and their post hooks run as a separate job.
 */
import type { StateView } from '../../config/api.ts';
import type { OpInput } from '../../config/model.ts';
import { isWish } from '../../config/networks/pool.ts';
import { submitChildren } from '../engine/child-jobs.ts';
import type { OpRun, RunContext } from '../engine/op-context.ts';
import { OpError } from '../types.ts';
import { keepAddresses } from './early-addresses.ts';
import { gatedContext } from './gated-context.ts';
import { type Environment, named } from './hook-environment.ts';
import type { Foretold, HookSpec, Scene, Subject } from './hook-spec.ts';

export type Phase = 'pre' | 'post';

/** The subject of the hooks as it was before the opcode's first change. This is recorded as a step. */
interface Plan {
  readonly object: string | null;
  readonly nodes: readonly string[];
  readonly env: Environment;
  readonly pre: readonly string[];
  /** The nodes whose post hooks run before the first change, because they leave the cluster. */
  readonly leaving?: readonly string[];
  /**
   * If true, the pre hooks are skipped and the post hooks run as a separate job, so that no guest waits for a
   * script.
   */
  readonly urgent: boolean;
}

const recorded_as = 'hooks';

/**
 * @param context The context for the opcode: either that of `run`, or a dry-run context.
 * @returns The result of the opcode.
 */
export function runHooked(
  spec: HookSpec | undefined,
  run: OpRun,
  context: RunContext,
  input: OpInput,
  opcode: (context: RunContext) => Promise<unknown>,
): Promise<unknown> {
  // A new leader resumes a job by replaying its recorded steps. An earlier leader may have recorded steps for
  // hook scripts that have since been removed, and these steps must still be replayed.
  const are_recorded = [...run.records.values()].some(({ name }) => name === recorded_as);
  if (spec === undefined || !(are_recorded || hasHooks(run.context.state, spec.hook))) return opcode(context);
  return withHooks(spec, run, context, input, opcode);
}

async function withHooks(
  spec: HookSpec,
  run: OpRun,
  context: RunContext,
  input: OpInput,
  opcode: (context: RunContext) => Promise<unknown>,
): Promise<unknown> {
  const ctx = run.context;
  let foretold: Foretold = {};
  let plan: Plan | null = null;

  const scene = (object: string | null): Scene => {
    return { state: ctx.state, input, leader: ctx.ports.leader(), foretold, object };
  };

  function before(): Promise<void> | null {
    const next = run.upcoming();
    // An earlier leader ran this op without hooks, so the replay must skip them too.
    if (next !== null && next !== recorded_as) return null;
    return (async () => {
      plan = await ctx.learn(recorded_as, () => makePlan(spec, scene(null)));
      if (!plan.urgent) await runPre(ctx, spec.hook, plan.env, plan.pre);
      if (input['dry_run'] === true) return;
      if (plan.leaving?.length) {
        ctx.checkCanceled();
        ctx.pointOfNoReturn();
        await runPost(ctx, spec.hook, plan.env, plan.leaving);
      }
      if (spec.ends_cluster)
        await runPost(ctx, spec.hook, plan.env, nodesWith(ctx.state, spec, 'post', plan.nodes));
    })();
  }

  const foretell = (told: Foretold): void => {
    foretold = told;
    keepAddresses(ctx, (told.instance ?? told.changed)?.nics ?? []);
  };
  const gate = gatedContext({ ...context, foretell }, before);
  const result = await opcode(gate.context);
  await gate.passed();
  // `before` has set the plan, unless it skipped the hooks.
  const begun = plan as Plan | null;
  if (begun === null || spec.ends_cluster || input['dry_run'] === true) return result;

  ctx.pointOfNoReturn();
  const after = await ctx.learn('hooks-after', () => {
    const now = scene(begun.object);
    const subject = spec.subject(now);
    const nodes = [...begun.nodes, ...(subject === null ? [] : placesOf(spec, 'post', now, subject))];
    // Without pre hooks, the plan has only placeholders for addresses from a pool. Replace them with the
    // allocated addresses, because DNS scripts read the variables without `POST_`.
    const drawn = Object.entries(subject?.env ?? {}).filter(
      ([name]) => /_NIC\d+_IPS?$/.test(name) && begun.env[name]?.split(' ').some(isWish),
    );
    return {
      env: { ...Object.fromEntries(drawn), ...named('POST_', subject?.env ?? {}) },
      nodes: nodesWith(ctx.state, spec, 'post', nodes),
    };
  });
  const env = { ...begun.env, ...after.env };
  if (after.nodes.length === 0) return result;
  if (begun.urgent) {
    const op = { OP_ID: 'OP_HOOKS_RUN', hook: spec.hook, nodes: after.nodes, env };
    await submitChildren(ctx, recorded_as, [op], `hooks after job ${ctx.job}`);
    return result;
  }
  const failures = await runPost(ctx, spec.hook, env, after.nodes);
  return failures.length > 0 && spec.failed ? spec.failed(result, failures) : result;
}

/** Returns whether any node has a pre or post script for the hook. */
function hasHooks(state: StateView, hook: string): boolean {
  return state
    .list('nodes')
    .some(({ hooks = [] }) => hooks.includes(`${hook}-pre`) || hooks.includes(`${hook}-post`));
}

/**
 * Returns the UUIDs of the given nodes that have a script for this hook and phase and are not marked offline,
 * without duplicates.
 */
function nodesWith(
  state: StateView,
  { hook }: HookSpec,
  phase: Phase,
  nodes: readonly string[],
): readonly string[] {
  return [...new Set(nodes)].filter((uuid) => {
    const node = state.get('nodes', uuid);
    return node !== undefined && !node.offline && node.hooks?.includes(`${hook}-${phase}`) === true;
  });
}

function placesOf(spec: HookSpec, phase: Phase, { leader }: Scene, { nodes }: Subject): readonly string[] {
  const where = spec[phase];
  if (where === 'nobody') return [];
  if (where === 'leader') return [leader];
  return where === 'nodes' ? nodes : [leader, ...nodes];
}

function makePlan(spec: HookSpec, scene: Scene): Plan {
  const { state, input, leader } = scene;
  const subject = spec.subject(scene);
  const general = named('', {
    HOOKS_PATH: spec.hook,
    OP_CODE: input.OP_ID,
    OBJECT_TYPE: spec.type,
    OP_TARGET: subject?.name ?? '',
    CLUSTER: state.list('cluster')[0]?.cluster_name ?? '',
    MASTER: state.get('nodes', leader)?.name ?? '',
  });
  if (subject === null) return { object: null, nodes: [], env: general, pre: [], urgent: false };
  return {
    object: subject.uuid === '' ? null : subject.uuid,
    nodes: placesOf(spec, 'post', scene, subject),
    env: { ...general, ...subject.env, ...spec.env?.(scene, subject) },
    pre: nodesWith(state, spec, 'pre', placesOf(spec, 'pre', scene, subject)),
    ...(spec.ends_node && { leaving: nodesWith(state, spec, 'post', [subject.uuid]) }),
    urgent:
      input['skein_repair'] === true || (spec.type === 'INSTANCE' && isHostShuttingDown(state, subject)),
  };
}

/** Returns whether the instance's host is shutting down, which leaves only limited time for its guests. */
function isHostShuttingDown(state: StateView, { nodes: [primary = ''] }: Subject): boolean {
  return state.get('nodes', primary)?.returns !== undefined;
}

/**
 * Runs the pre hooks. A node that cannot run them is skipped with a warning.
 * @throws OpError if a script fails on any node.
 */
export async function runPre(
  ctx: RunContext,
  hook: string,
  env: Environment,
  nodes: readonly string[],
): Promise<void> {
  const failed = await runOn(ctx, hook, 'pre', env, nodes);
  if (failed.length === 0) return;
  throw new OpError('HooksAbort', `aborted by a pre hook: ${failed.join('; ')}`);
}

/** Runs the post hooks. Writes their failures to the job's log, and returns them. */
export async function runPost(
  ctx: RunContext,
  hook: string,
  env: Environment,
  nodes: readonly string[],
): Promise<readonly string[]> {
  const failures = await runOn(ctx, hook, 'post', env, nodes);
  for (const text of failures) await ctx.log(text, 'warning');
  return failures;
}

/** Runs the hooks of one phase on all nodes in parallel. Returns a message for each script that failed. */
async function runOn(
  ctx: RunContext,
  hook: string,
  phase: Phase,
  env: Environment,
  nodes: readonly string[],
): Promise<readonly string[]> {
  const reports = await Promise.all(
    nodes.map(async (uuid) => {
      const name = ctx.state.get('nodes', uuid)?.name ?? uuid;
      try {
        const args = { hook, phase, env };
        const done = await ctx.step(`${phase}-hooks-${uuid}`, uuid, 'node.hooks', args, {
          tolerate_lost: true,
        });
        return { name, problem: done === null ? 'the node is down' : '', scripts: done?.scripts ?? [] };
      } catch (error) {
        if (!(error instanceof OpError)) throw error;
        return { name, problem: error.message, scripts: [] };
      }
    }),
  );
  for (const { name, problem } of reports)
    if (problem !== '') await ctx.log(`skipped the ${phase} hooks on node ${name}: ${problem}`, 'warning');
  return reports.flatMap(({ name, scripts }) =>
    scripts
      .filter(({ problem }) => problem !== '')
      .map(({ script, problem }) => `${hook}-${phase}.d/${script} on node ${name}: ${problem}`),
  );
}
