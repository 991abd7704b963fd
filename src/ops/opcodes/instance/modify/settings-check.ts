/**
 * Checks an instance's new settings on its node. A change is refused now if it would make the next start
 * fail. Problems that existed before the change only cause a warning.
 */

import { nicLink } from '../../../../config/firewall/nic-link.ts';
import type { Instance, Params } from '../../../../config/model.ts';
import { fillBeParams, fillHvParams } from '../../../../config/params.ts';
import { inactiveReason } from '../../../../config/sites/standby.ts';
import { because, type ErrorInfo } from '../../../../errors/error-info.ts';
import type { RunContext } from '../../../engine/op-context.ts';
import { leastMemory } from '../../../planning/ballooning.ts';
import { OpError } from '../../../types.ts';
import type { NodeVerbs } from '../../../verbs/node-verbs.ts';
import { clusterOf, groupOfNode, isLost, needNode } from '../../common/lookup.ts';
import { needsOn } from '../../move/target-check.ts';
import { type DryStartArgs, dryStartArgs, exceedsHost, mayTrySettings } from '../start-check.ts';

type Question = NodeVerbs['node.check']['args'];
type NewSettings = { readonly node: string } & Omit<Question, 'memory_mib'>;

/**
 * The inputs of the check, which are recorded with the plan. A plan of an earlier release has none of these
 * fields.
 */
interface Trial {
  readonly is_standby?: boolean;
  readonly too_large?: string | null;
  /** The reason why the node cannot be asked, such as that it is down. */
  readonly unknown?: string;
  /** The `node.check` request for the settings before the change. */
  readonly former?: Question;
  readonly devices?: Question['devices'];
  readonly dry_start?: Readonly<Record<'before' | 'after', DryStartArgs>>;
}

interface Findings {
  readonly introduced: readonly string[];
  readonly earlier: readonly string[];
  /** The machine-readable reason for one of the problems that the change introduces, if it is known. */
  readonly info?: ErrorInfo;
}

/**
 * The hypervisor parameters that get another value, including those that are inherited from the cluster or
 * the OS.
 */
export function changedHvParams({ state }: RunContext, before: Instance, after: Instance): Params {
  const old = fillHvParams(clusterOf(state), before);
  const now = Object.entries(fillHvParams(clusterOf(state), after));
  return Object.fromEntries(now.filter(([name, value]) => value !== old[name]));
}

/** Plans the checks of the new settings. Call it inside `ctx.learn`. */
export function planTrial(ctx: RunContext, before: Instance, after: Instance): Trial {
  const { state } = ctx;
  const cluster = clusterOf(state);
  const node = needNode(state, before.owner.node);
  const grows = leastMemory(state, after, node.uuid) > leastMemory(state, before, node.uuid);
  const known = {
    is_standby: Boolean(inactiveReason(state, before)),
    too_large: grows ? exceedsHost(ctx, after, node.uuid) : null,
  };
  if (!mayTrySettings(state)) return known;
  const { vcpus } = fillBeParams(cluster, after);
  // A hypervisor always accepts as many vCPUs as its host has CPUs, unless the number contradicts a fixed
  // topology.
  const may_not_fit =
    vcpus > (ctx.ports.live(node.uuid)?.cpus ?? 0) ||
    ['cpu_sockets', 'cpu_cores', 'cpu_threads'].some((name) => fillHvParams(cluster, after)[name]);
  const is_other_machine =
    Object.keys(changedHvParams(ctx, before, after)).length > 0 ||
    (may_not_fit && vcpus !== fillBeParams(cluster, before).vcpus);
  const wanted = after.devices?.some((device) => !before.devices?.includes(device)) && after.devices;
  if ((grows || is_other_machine || wanted) && (node.offline || isLost(node)))
    return { ...known, unknown: `node ${node.name} is ${node.offline ? 'marked offline' : 'down'}` };
  const { check } = needsOn(state, before.uuid, node.uuid, Number.POSITIVE_INFINITY);
  const nics = before.nics.map((nic) => nicLink(state, nic, groupOfNode(state, node.uuid)));
  return {
    ...known,
    // No paths are checked for the old settings. Only changed paths matter, and a file that was already
    // missing would hide the other problems.
    former: { ...check, nics, paths_of: {} },
    ...(wanted && { devices: { instance: after.uuid, wanted } }),
    ...(is_other_machine &&
      !before.forthcoming && { dry_start: { before: dryStartArgs(before), after: dryStartArgs(after) } }),
  };
}

async function askHost(
  ctx: RunContext,
  { node, ...start }: NewSettings,
  { former, devices }: Trial,
): Promise<Findings> {
  if (Object.keys(start.hvparams).length + start.nics.length === 0 && start.os === '' && !devices)
    return { introduced: [], earlier: [] };
  const answer = await ctx.step('check', node, 'node.check', {
    ...start,
    memory_mib: 0,
    ...(devices && { devices }),
  });
  const { problems, os_problem, missing_bridge, secure_boot_warning } = answer;
  // `paths_of` has only the parameters that change.
  if (secure_boot_warning && start.paths_of?.['secure_boot'] === true)
    await ctx.log(secure_boot_warning, 'warning');
  // A changed packet filter of a NIC applies at once, so it is never accepted on a host that cannot enforce
  // it, even if the problem existed before.
  const filters = start.nics.some(({ filtered }) => filtered);
  const before =
    former && !filters && problems.length > 0
      ? await ctx.step('check-before', node, 'node.check', former)
      : null;
  const old = before?.problems ?? [];
  const lacks_bridge = missing_bridge !== undefined && missing_bridge !== before?.missing_bridge;
  return {
    introduced: [...problems.filter((text) => !old.includes(text)), ...(os_problem ? [os_problem] : [])],
    earlier: problems.filter((text) => old.includes(text)),
    ...(lacks_bridge && { info: because('not-found', { kind: 'bridge', name: missing_bridge }) }),
  };
}

async function findProblems(ctx: RunContext, start: NewSettings, trial: Trial): Promise<Findings> {
  const found = await askHost(ctx, start, trial);
  if (!trial.dry_start || trial.too_large || found.introduced.length + found.earlier.length > 0) return found;
  const { problem } = await ctx.step('dry-start', start.node, 'takeover.dry-start', trial.dry_start.after);
  if (problem === null) return found;
  // A hypervisor reports only its first problem. The old settings are tried too, so that a user who corrects
  // one of two mistakes is not refused because of the other.
  const old = await ctx.step('dry-start-before', start.node, 'takeover.dry-start', trial.dry_start.before);
  return old.problem === null
    ? { introduced: [problem], earlier: [] }
    : { introduced: [], earlier: [problem] };
}

/**
 * Resolves to true if the change goes ahead although the guest could not start with it.
 * @throws OpError if the change would prevent a start. With `force`, this is only a warning.
 */
export async function checkSettings(
  ctx: RunContext,
  start: NewSettings,
  trial: Trial,
  force: boolean,
): Promise<boolean> {
  const unchecked = async (why: string): Promise<Findings> => {
    await ctx.log(`could not check the new settings on the node: ${why}`, 'warning');
    return { introduced: [], earlier: [] };
  };
  const found = await (trial.unknown
    ? unchecked(trial.unknown)
    : findProblems(ctx, start, trial).catch((error: unknown) =>
        error instanceof OpError ? unchecked(error.message) : Promise.reject(error),
      ));
  const introduced = [...(trial.too_large ? [trial.too_large] : []), ...found.introduced];
  if (introduced.length > 0 && !force && !trial.is_standby)
    throw new OpError(
      'OpPrereqError',
      `${introduced.join('; ')}; use --force to set it anyway`,
      trial.too_large ? 'insufficient_resources' : 'wrong_input',
      found.info,
    );
  const problems = [...introduced, ...found.earlier];
  if (problems.length === 0) return false;
  await ctx.log(`the instance cannot start on its node: ${problems.join('; ')}`, 'warning');
  return true;
}
