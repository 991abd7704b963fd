/**
 * Reboots the nodes of one maintenance group and waits for them to come back. Voters reboot one at a time, so
 * that the cluster keeps its quorum. All other nodes reboot together.
 */
import type { Params } from '../../config/model.ts';
import { fillNdParams, oobProgram } from '../../config/params.ts';
import type { RunContext } from '../engine/op-context.ts';
import { clusterOf, needGroup, needNode } from '../opcodes/common/lookup.ts';
import { awaitNodeReports } from '../planning/await-node-reports.ts';
import { OpError } from '../types.ts';
import { cancelWanted, holdJob } from './hold.ts';

/**
 * How a node is rebooted: `program` runs the operator's reboot program on the node itself, `oob` power-cycles
 * it with Ganeti's out-of-band program, and `hand` waits for a person to reboot it.
 */
export type RebootBy = 'program' | 'oob' | 'hand';

export interface RebootRules {
  readonly by: RebootBy;
  /** How long a node may take to come back before the job is put on hold for an operator. */
  readonly patience_s: number;
}

interface Target {
  readonly uuid: string;
  readonly name: string;
  readonly boot: number;
}

/** The same timeout as in Ganeti. */
const cycle_timeout_ms = 60_000;
const max_named = 5;

/**
 * Checks that all nodes can be rebooted with the chosen method. Call it before any node is drained, and
 * inside `ctx.learn`, so that a leader that resumes the job does not repeat it.
 * @throws OpError if a node lacks the necessary program.
 */
export async function needRebootPrograms(
  ctx: RunContext,
  uuids: readonly string[],
  by: RebootBy,
): Promise<void> {
  if (by === 'program') await awaitNodeReports(ctx, () => uuids);
  const { state, ports } = ctx;
  const lacking = uuids.flatMap((uuid) => {
    const node = needNode(state, uuid);
    const path = ports.live(uuid)?.no_reboot_program;
    if (by === 'program' && path !== undefined) return `node ${node.name} has no executable ${path}`;
    const program = oobProgram(fillNdParams(clusterOf(state), needGroup(state, node.group), node), node);
    return by === 'oob' && program === '' ? `node ${node.name} has no out-of-band script` : [];
  });
  if (lacking.length === 0) return;
  const more = lacking.length > max_named ? `, and ${lacking.length - max_named} more` : '';
  const hint =
    by === 'program'
      ? 'create it with the two lines "#!/bin/sh" and "exec systemctl reboot"'
      : 'set one with skein node modify NODE --node-parameters oob_program=/path';
  const text = `${lacking.slice(0, max_named).join(', ')}${more}; ${hint}, or use --reboot-by manual`;
  throw new OpError('OpPrereqError', text, 'environment_error');
}

/**
 * Splits the nodes into batches that reboot together. The first batch has all nodes that do not vote in Raft,
 * and then each voter gets a batch of its own.
 */
export function rebootBatches(
  nodes: readonly { readonly uuid: string; readonly member: number }[],
  voters: readonly number[],
): readonly (readonly string[])[] {
  const votes = new Set(voters);
  const others = nodes.filter(({ member }) => !votes.has(member)).map(({ uuid }) => uuid);
  const one_by_one = nodes.filter(({ member }) => votes.has(member)).map(({ uuid }) => [uuid]);
  return others.length === 0 ? one_by_one : [others, ...one_by_one];
}

/**
 * Reboots the nodes and resolves when all are healthy again. Once a reboot has been ordered, a cancellation
 * does not end the wait for the node. It only ends a wait for a person: while the job is on hold, or during a
 * manual reboot.
 * @param name Must be unique within the op.
 */
export async function rebootAll(
  ctx: RunContext,
  name: string,
  uuids: readonly string[],
  rules: RebootRules,
): Promise<'done' | 'canceled'> {
  const targets = await ctx.learn(`boots-${name}`, () =>
    uuids.flatMap((uuid): Target[] => {
      const node = ctx.state.get('nodes', uuid);
      return node === undefined ? [] : [{ uuid, name: node.name, boot: node.boot }];
    }),
  );
  const names = targets.map((target) => target.name).join(', ');
  for (let attempt = 0; ; attempt += 1) {
    const at = `${name}-${attempt}`;
    await ctx.log(rules.by === 'hand' ? `reboot ${names} manually now` : `rebooting ${names}`);
    const refused = await order(ctx, at, targets, rules.by);
    const found = await ctx.learn(`back-${at}`, () => refused ?? awaitBack(ctx, targets, rules));
    if (found === null) return 'done';
    if (found === canceled) return canceled;
    await holdJob(ctx, `reboot-${at}`, found);
    if (await ctx.learn(`given-up-${at}`, () => cancelWanted(ctx))) return canceled;
  }
}

const canceled = 'canceled';

/** Orders the reboots. Returns null if all were ordered, and otherwise the problems. */
async function order(
  ctx: RunContext,
  at: string,
  targets: readonly Target[],
  by: RebootBy,
): Promise<string | null> {
  if (by === 'hand') return null;
  const helpers = await ctx.learn(`helpers-${at}`, () => helpersOf(ctx, targets, by));
  const asked = targets.map(async ({ uuid, boot }, index): Promise<string | null> => {
    const helper = helpers[index]!;
    try {
      if (by === 'program')
        await ctx.step(`reboot-${at}-${index}`, uuid, 'node.reboot', { boot }, { tolerate_lost: true });
      else if ('problem' in helper) return helper.problem;
      else
        await ctx.step(
          `cycle-${at}-${index}`,
          helper.node,
          'node.oob',
          { program: helper.program, command: 'power-cycle', node: uuid, boot, timeout_ms: cycle_timeout_ms },
          { tolerate_lost: true },
        );
      return null;
    } catch (error) {
      if (error instanceof OpError) return error.message;
      throw error;
    }
  });
  const problems = (await Promise.all(asked)).filter((problem) => problem !== null);
  return problems.length === 0 ? null : problems.join('; ');
}

type Helper = { readonly node: string; readonly program: string } | { readonly problem: string };

/** Chooses, for each target, the node that power-cycles it and the out-of-band program to use. */
function helpersOf(ctx: RunContext, targets: readonly Target[], by: RebootBy): readonly Helper[] {
  if (by !== 'oob') return targets.map(() => ({ problem: 'not asked for' }));
  const down = new Set(targets.map(({ uuid }) => uuid));
  const cluster = clusterOf(ctx.state);
  const healthy = ctx.state
    .list('nodes')
    .find((node) => node.health === 'member' && !node.offline && !down.has(node.uuid));
  return targets.map(({ uuid, name }): Helper => {
    const node = ctx.state.get('nodes', uuid);
    const group = node && ctx.state.get('groups', node.group);
    const filled: Params = node && group ? fillNdParams(cluster, group, node) : {};
    const program = oobProgram(filled, node);
    if (program === '')
      return {
        problem: `node ${name} has no out-of-band script; set one: skein node modify ${name} --node-parameters oob_program=/path`,
      };
    if (healthy === undefined)
      return { problem: `no other healthy node is available to power-cycle ${name}` };
    return { node: healthy.uuid, program };
  });
}

/** Returns whether the node has booted again, is healthy, and has sent a heartbeat since that boot. */
function isBack(ctx: RunContext, { uuid, boot }: Target): boolean {
  const node = ctx.state.get('nodes', uuid);
  if (node === undefined) return true;
  const seen = ctx.ports.live(uuid);
  return node.boot > boot && node.health === 'member' && seen !== undefined && seen.boot === node.boot;
}

async function awaitBack(
  ctx: RunContext,
  targets: readonly Target[],
  { by, patience_s }: RebootRules,
): Promise<string | null> {
  const away = () => targets.filter((target) => !isBack(ctx, target)).map(({ name }) => name);
  const isCanceled = () => by === 'hand' && cancelWanted(ctx);
  await ctx.until(
    () => away().length === 0 || isCanceled(),
    patience_s * 1_000,
    `${away().join(', ')} to come back`,
  );
  if (away().length === 0) return null;
  return isCanceled() ? canceled : `${away().join(', ')} did not come back within ${patience_s} s`;
}
