/**
 * Asks a node whether it could start a guest, before the guest is stopped or assigned to it, and finds
 * another node if it could not. It uses only node RPCs that every release of Skein supports.
 */

import type { StateView } from '../../../config/api.ts';
import { essentialLink } from '../../../config/firewall/nic-link.ts';
import { fillHvParams } from '../../../config/params.ts';
import { because, infoOf, type Remark, reasonsOf, remarkText } from '../../../errors/error-info.ts';
import { releasedInfo } from '../../../errors/released-messages.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { leastMemory } from '../../planning/ballooning.ts';
import { replanStep } from '../../planning/choices.ts';
import { startPrograms } from '../../planning/requirements.ts';
import { OpError } from '../../types.ts';
import type { NodeVerbs } from '../../verbs/node-verbs.ts';
import { clusterOf, groupOfNode, type InstanceFacts, needInstance } from '../common/lookup.ts';

export interface Target {
  readonly uuid: string;
  readonly name: string;
  readonly boot: number;
}

/** What a guest needs of a node. Plain data: it is recorded with the plan. */
export interface Needs {
  readonly check: NodeVerbs['node.check']['args'];
  /** The UUIDs of the disks that must exist on the node, in order. */
  readonly disks: readonly string[];
  /**
   * Makes the node test writing to the disks. If the guest has not written for a while, a replica that counts
   * as in sync may be on storage that hangs.
   */
  readonly test_writes?: boolean;
  /**
   * Makes the node's hypervisor try the guest's settings. This is used after a failed start, which those
   * settings may have caused.
   */
  readonly dry_start?: NodeVerbs['takeover.dry-start']['args'];
}

/**
 * Nodes that must not be chosen, as pairs of a UUID and a reason. The reason is worded to follow the node's
 * name in a message.
 */
export type PassedOver = readonly (readonly [string, string])[];

/** One job asks no more nodes than this. */
export const most_targets = 20;

/**
 * Returns what the guest needs on this node. Call it inside `ctx.learn`.
 * @param held_mib Memory that does not have to be free on the node, because the guest already has it or
 * placement has accounted for it.
 */
export function needsOn(state: StateView, instance_uuid: string, node: string, held_mib = 0): Needs {
  const cluster = clusterOf(state);
  const instance = needInstance(state, instance_uuid);
  const { hypervisor, disk_template, disks } = instance;
  const hvparams = fillHvParams(cluster, instance);
  const memory_mib = Math.max(0, leastMemory(state, instance, node) - held_mib);
  const nics = instance.nics.map((nic) => essentialLink(state, nic, groupOfNode(state, node)));
  const programs = startPrograms(instance, hvparams);
  return {
    check: {
      hypervisor,
      disk_template,
      os: '',
      memory_mib,
      hvparams,
      paths_of: hvparams,
      nics,
      ...(programs.length > 0 && { programs }),
      ...(instance.devices && { devices: { instance: instance_uuid, wanted: instance.devices } }),
    },
    disks,
  };
}

/**
 * Returns the reasons why the node could not start the guest, or an empty list if it could. A node's failure
 * to answer is a reason too.
 */
export async function problemsOn(
  ctx: RunContext,
  step: string,
  node: string,
  { check, disks, test_writes, dry_start }: Needs,
): Promise<readonly Remark[]> {
  const answers = [
    ctx.step(step, node, 'node.check', check).then(checkRemarks),
    ...disks.map((disk, index) =>
      ctx
        .step(`${step}-disk-${index}`, node, 'disk.info', { disk, ...(test_writes && { test_writes }) })
        .then(({ exists, path, outdated }): readonly Remark[] =>
          exists
            ? outdated
              ? [{ text: outdated, reason: 'replica-outdated' }]
              : []
            : [`disk ${index} is missing: ${path}`],
        ),
    ),
  ];
  const problems = (await Promise.all(answers.map((answer) => answer.catch(asProblem)))).flat();
  if (problems.length > 0 || dry_start === undefined) return problems;
  return await ctx
    .step(`${step}-start`, node, 'takeover.dry-start', dry_start)
    .then(({ problem }) => (problem === null ? [] : [problem]), asProblem);
}

/** Returns the problem messages in an answer to `node.check`, each with its machine-readable reason. */
export function checkRemarks({ problems, reasons }: NodeVerbs['node.check']['result']): readonly Remark[] {
  return problems.map((text, at) => ({ text, reason: reasons?.[at] ?? releasedInfo(text).reason }));
}

export const joinProblems = (problems: readonly Remark[]): string => problems.map(remarkText).join('; ');

export function asProblem(error: unknown): readonly Remark[] {
  if (error instanceof OpError) return [{ text: error.message, reason: infoOf(error).reason }];
  throw error;
}

export function cannotTake(node: string, instance: string, problems: readonly Remark[]): OpError {
  const text = `node ${node} cannot take instance ${instance}: ${joinProblems(problems)}`;
  return new OpError(
    'OpPrereqError',
    text,
    'environment_error',
    because('node-unsuitable', { node, instance, causes: reasonsOf(problems) }),
  );
}

/** Combines the last node's refusal with the error that placement gave when it was asked for another node. */
export const noOtherNode = (refusal: OpError, { message }: OpError): OpError =>
  new OpError(refusal.kind, `${refusal.message}; ${message}`, refusal.ecode, infoOf(refusal));

/**
 * Checks a guest that is about to be stopped and started again on the same node.
 * @throws OpError if it would not start again.
 */
export async function checkRestart(ctx: RunContext, facts: InstanceFacts): Promise<void> {
  const { uuid, name, owner, node_name } = facts;
  const needs = await ctx.learn('restart-needs', () => {
    const guest = ctx.ports.live(owner.node)?.guests.find((one) => one.uuid === uuid);
    // The guest's own memory must not be counted twice. If the node's report is too old to include the guest,
    // memory is not checked.
    return needsOn(ctx.state, uuid, owner.node, guest?.memory_mib || Number.POSITIVE_INFINITY);
  });
  const problems = await problemsOn(ctx, 'restart-check', owner.node, needs);
  if (problems.length === 0) return;
  throw new OpError(
    'OpPrereqError',
    `instance ${name} was not stopped, because node ${node_name} could not start it again: ${joinProblems(problems)}`,
    'environment_error',
  );
}

/**
 * Returns the first plan whose target has no problems, and the nodes that were rejected before it.
 * @param replan Plans again without the rejected nodes. It runs inside `ctx.learn`, and throws when no node
 * is left. Null means that no other node may be tried.
 */
export async function firstAble<
  P extends { readonly facts: Pick<InstanceFacts, 'name'>; readonly target: Target },
>(
  ctx: RunContext,
  first: P,
  problemsOf: (plan: P, step: string) => Promise<readonly Remark[]>,
  replan: ((passed: PassedOver) => Promise<P>) | null,
): Promise<{ readonly plan: P; readonly passed: PassedOver }> {
  let plan = first;
  let passed: PassedOver = [];
  for (;;) {
    const problems = await problemsOf(plan, passed.length === 0 ? 'check' : `check-${passed.length}`);
    if (problems.length === 0) return { plan, passed };
    const refusal = cannotTake(plan.target.name, plan.facts.name, problems);
    if (replan === null || passed.length + 1 >= most_targets) throw refusal;
    passed = [...passed, [plan.target.uuid, `cannot take it: ${joinProblems(problems)}`]];
    plan = await ctx.learn(replanStep(passed.length), () =>
      replan(passed).catch((error: unknown) => {
        throw error instanceof OpError ? noOtherNode(refusal, error) : error;
      }),
    );
    await ctx.log(`${refusal.message}; trying node ${plan.target.name}`, 'warning');
  }
}
