/**
 * Runs an opcode with its hooks (docs/reference/hooks.md): pre hooks before its first act, where one that
 * fails ends it; post hooks after its end, where failures are only told.
 *
 * Where no node has a script for it, nothing is recorded and nothing waits. A repair waits for no script, nor
 * does what leaves a host that is shut down: they have no pre hooks, and their post hooks are a job of their
 * own.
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

/** Recorded before the first act: what is true of the object then. */
interface Plan {
  readonly object: string | null;
  readonly nodes: readonly string[];
  readonly env: Environment;
  readonly pre: readonly string[];
  /** Nodes whose post hooks run before the first act. */
  readonly leaving?: readonly string[];
  /** No guest may wait for a script. */
  readonly urgent: boolean;
}

const recorded_as = 'hooks';

/**
 * @param context what the opcode is given: that of `run`, or one that ends where it would act
 * @returns its result
 */
export function runHooked(
  spec: HookSpec | undefined,
  run: OpRun,
  context: RunContext,
  input: OpInput,
  opcode: (context: RunContext) => Promise<unknown>,
): Promise<unknown> {
  // Those that an earlier leader began with may be gone since.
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
    // An earlier leader acted without.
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
  // Set by `before`, if there are any.
  const begun = plan as Plan | null;
  if (begun === null || spec.ends_cluster || input['dry_run'] === true) return result;

  ctx.pointOfNoReturn();
  const after = await ctx.learn('hooks-after', () => {
    const now = scene(begun.object);
    const subject = spec.subject(now);
    const nodes = [...begun.nodes, ...(subject === null ? [] : placesOf(spec, 'post', now, subject))];
    // Without pre hooks the plan only wishes for addresses from a pool, and scripts for DNS read them without
    // `POST_`.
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

/** Whether any node has a script for it. */
function hasHooks(state: StateView, hook: string): boolean {
  return state
    .list('nodes')
    .some(({ hooks = [] }) => hooks.includes(`${hook}-pre`) || hooks.includes(`${hook}-post`));
}

/** uuids of those that have a script for it and are not marked offline, each once. */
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
    urgent: input['skein_repair'] === true || (spec.type === 'INSTANCE' && goesDown(state, subject)),
  };
}

/** Whether the host of an instance is being shut down, in a time that is limited. */
function goesDown(state: StateView, { nodes: [primary = ''] }: Subject): boolean {
  return state.get('nodes', primary)?.returns !== undefined;
}

/**
 * @throws OpError when a script fails anywhere. A node that cannot run them is passed over with a warning.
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

/** Failures are told in the job's log, and answered. */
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

/** On all nodes at once. Answers for each script that failed what people should know of it. */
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
