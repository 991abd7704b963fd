/** The code that the verification opcodes share: collecting the nodes' reports, and logging the findings. */

import { because, reasonsOf } from '../../../errors/error-info.ts';
import { named } from '../../../text/names.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { storesReasons } from '../../engine/op-result.ts';
import { flag, listOf, oneOf, only, optional, text } from '../../params.ts';
import { awaitNodeReports } from '../../planning/await-node-reports.ts';
import { NodeCallError, OpError } from '../../types.ts';
import type { NodeVerifyReport } from '../../verbs/host-verbs.ts';
import { clusterOf } from '../common/lookup.ts';
import { type Finding, isFinding, type NodeReport, type Notice, type Verdict } from './finding.ts';

/** The parameters of every opcode that reports findings. */
export const finding_params = {
  debug_simulate_errors: only(false),
  error_codes: optional(flag, false),
  /** Error codes that are reported as warnings. */
  ignore_errors: optional(listOf(text, 100), []),
  verbose: { ...optional(flag, false), unused: true },
} as const;

export const node_check_params = {
  skip_checks: optional(listOf(oneOf('nplusone_mem', 'hvparam_assessment'), 2), []),
  verify_clutter: { ...optional(flag, false), unused: true },
} as const;

/**
 * From this cluster feature level on, every node can return its report directly. Below it, the job must ask
 * in a step that is recorded in the Raft log.
 */
const stepless_level = 3;
/**
 * Hundreds of checks at once would compete with lease renewals on the leader, and with guests on shared
 * storage.
 */
const nodes_at_once = 16;

/**
 * Prepares to collect the reports of all nodes, or of the nodes in one group. Call the returned function
 * inside `ctx.learn`, or after the job's last step. The reports are not recorded in the Raft log, because
 * every node would have to store all of them. Only below `stepless_level` does each node need a recorded
 * step.
 */
export async function askNodes(
  ctx: RunContext,
  groupOf: () => string | null,
): Promise<() => Promise<readonly NodeReport[]>> {
  await awaitNodeReports(ctx, () =>
    ctx.state.list('nodes').flatMap((node) => (node.offline || node.health !== 'member' ? [] : [node.uuid])),
  );
  const nodes = await ctx.learn('nodes', () => {
    const group = groupOf();
    return ctx.state
      .list('nodes')
      .filter((node) => group === null || node.group === group)
      .map((node) => ({
        uuid: node.uuid,
        name: node.name,
        ask: !node.offline && ctx.ports.live(node.uuid) !== undefined,
        ...(clusterOf(ctx.state).feature_level >= stepless_level && { stepless: true }),
      }));
  });
  async function askOne({ uuid, name, ask, stepless }: (typeof nodes)[number]): Promise<NodeReport> {
    if (!ask) return { uuid, name, report: null, problem: 'no recent heartbeat' };
    return { uuid, name, ...(await (stepless ? askWithoutStep(ctx, uuid) : askNode(ctx, name, uuid))) };
  }
  if (nodes.some(({ stepless }) => stepless)) return () => askInTurns(ctx, nodes, askOne);
  const reports = await Promise.all(nodes.map(askOne));
  return () => Promise.resolve(reports);
}

async function askInTurns<T extends { readonly name: string }>(
  ctx: RunContext,
  nodes: readonly T[],
  ask: (node: T) => Promise<NodeReport>,
): Promise<readonly NodeReport[]> {
  const reports: NodeReport[] = [];
  const left = nodes.entries();
  const waiting = new Set(nodes);
  async function work(): Promise<void> {
    for (const [at, node] of left) {
      reports[at] = await ask(node);
      waiting.delete(node);
      // A node whose storage hangs needs half a minute, so say who is still being checked.
      const text = `checking ${named([...waiting])}`;
      if (waiting.size > 0)
        ctx.progress({ text, done: nodes.length - waiting.size, total: nodes.length, unit: '', eta_s: null });
    }
  }
  await Promise.all(Array.from({ length: nodes_at_once }, work));
  return reports;
}

async function askWithoutStep(
  ctx: RunContext,
  uuid: string,
): Promise<Pick<NodeReport, 'report' | 'problem'>> {
  try {
    return { report: await ctx.verifyNode(uuid), problem: '' };
  } catch (error) {
    if (!(error instanceof NodeCallError)) throw error;
    return { report: null, problem: error.code === 'node-lost' ? 'the node is down' : error.message };
  }
}

/**
 * Asks an older agent for its report in a recorded step. A node that cannot answer causes a finding, and does
 * not end the verification.
 */
async function askNode(
  ctx: RunContext,
  node_name: string,
  uuid: string,
): Promise<{ report: NodeVerifyReport | null; problem: string }> {
  try {
    const report: NodeVerifyReport | null = await ctx.step(
      `verify-${node_name}`,
      uuid,
      'node.verify',
      {},
      { tolerate_lost: true },
    );
    return { report, problem: report === null ? 'the node is down' : '' };
  } catch (error) {
    if (!(error instanceof OpError)) throw error;
    return { report: null, problem: error.message };
  }
}

/** Gives each finding the index of the first finding of its cause, and puts the notices last. */
function toFindings(verdicts: readonly Verdict[], ignored: readonly string[]): (Finding | Notice)[] {
  const faults = verdicts.filter(({ line }) => line[0] !== 'NOTICE');
  const first_of = new Map(faults.map(({ problem }, at) => [problem, at] as const).reverse());
  const findings = faults.map(({ line: [type, ...rest], cause }, at): Finding => {
    const weight = type === 'ERROR' && !ignored.includes(rest[0]) ? 'ERROR' : 'WARNING';
    const index = cause === undefined ? at : (first_of.get(cause) ?? at);
    // An error is not listed below a mere warning, where it would be overlooked.
    const is_first =
      faults[index]!.problem === faults[at]!.problem ||
      (type === 'ERROR' && faults[index]!.line[0] !== 'ERROR');
    return is_first ? [weight, ...rest] : [weight, ...rest, index];
  });
  const notices = verdicts.filter(({ line }) => line[0] === 'NOTICE');
  return [...findings, ...notices.map(({ line: [, ...rest] }): Notice => ['NOTICE', ...rest])];
}

/** Records the findings that `find` returns, and writes them to the job log. */
export async function reportFindings(
  ctx: RunContext,
  given: { readonly error_codes: boolean; readonly ignore_errors: readonly string[] },
  find: () => Promise<readonly Verdict[]>,
): Promise<{
  readonly good: boolean;
  readonly findings: readonly Finding[];
}> {
  const recorded = await ctx.learn('findings', async () => {
    const found = await find();
    const all = toFindings(found, given.ignore_errors);
    const faults = found.filter(({ line }) => line[0] !== 'NOTICE');
    const reasons = reasonsOf(faults.map(({ line, reason = 'other' }) => ({ text: line[4], reason })));
    return storesReasons(ctx.state) ? { all, reasons } : all;
  });
  const all = Array.isArray(recorded) ? recorded : recorded.all;
  const findings = all.filter(isFinding);
  if (findings.length > 0 && !Array.isArray(recorded))
    ctx.reportProblems(because('problems-found', { causes: recorded.reasons }));
  // Notices are left out with `error_codes`, because programs that parse this format know only errors and
  // warnings.
  for (const finding of given.error_codes ? findings : all)
    await ctx.log(lineOf(finding, given.error_codes), finding[0] === 'ERROR' ? 'warning' : 'message');
  return { good: findings.every(([type]) => type !== 'ERROR'), findings };
}

/**
 * Formats a finding in one of Ganeti's two formats: with error codes for programs, or without them for
 * people.
 */
function lineOf([type, code, object, object_name, what]: Finding | Notice, error_codes: boolean): string {
  return error_codes
    ? `${type}:${code}:${object}:${object_name}:${what}`
    : `${type}: ${object} ${object_name}: ${what}`;
}
