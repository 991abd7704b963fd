/**
 * Decides one pass of the leader: the changes of the nodes' health, and which of the planner's steps begin
 * now. The same input always gives the same actions.
 */

import { instancePriority } from '../../../config/ha/start-order.ts';
import type { Evidence, Instance, Node } from '../../../config/model.ts';
import { eachInSteps, runAtOnce, type Steps } from '../../base/api/paced.ts';
import { durationText } from './duration-text.ts';
import { evidenceFor, isSuspect } from './evidence.ts';
import type { HaAction } from './ha-types.ts';
import { type HaMemory, no_memory, observe, probationMs } from './observe.ts';
import { subjectOf, symptomsOf } from './planner/diagnose.ts';
import { step_texts } from './planner/explain.ts';
import { needlessJob, type Plan, planRepair } from './planner/plan-repair.ts';
import { createSlots } from './planner/slots.ts';
import type { Subject } from './planner/symptom.ts';
import type { HaWorld } from './world.ts';

export { evidenceFor, evidenceOn, isHealthy, isSuspect } from './evidence.ts';
export { calmMs, type HaMemory, no_memory, observe, stormThreshold } from './observe.ts';
export { retryDelayMs } from './repair/attempts.ts';
export type { HaWorld } from './world.ts';

/** Sorts by priority, then by name. */
export function inRepairOrder(a: Instance, b: Instance): number {
  return instancePriority(b) - instancePriority(a) || (a.name < b.name ? -1 : a.name > b.name ? 1 : 0);
}

type Observed = HaWorld & { readonly memory: HaMemory };

/** Decides a whole pass at once. The leader itself pauses between the steps of {@link decideRepairs}. */
export function decide(world: HaWorld): readonly HaAction[] {
  const observed = { ...world, memory: world.memory ?? observe(no_memory, world) };
  const repairs = runAtOnce(decideRepairs(observed));
  const holds = repairs.filter(({ type }) => type === 'hold');
  return [...holds, ...decideHealth(observed), ...repairs.slice(holds.length)];
}

export function decideHealth(world: Observed): readonly HaAction[] {
  const { storm, calm_since_ms } = world.memory;
  return world.nodes.flatMap((node) => nodeHealth(world, node, storm.on, calm_since_ms.get(node.uuid)) ?? []);
}

/** During a mass failure, the first action says that failovers are on hold. */
export function* decideRepairs(world: Observed): Steps<readonly HaAction[]> {
  const { memory } = world;
  const held: string[] = [];
  const repairs = yield* repair(world, held);
  if (!memory.storm.on) return repairs;
  const silent = memory.suspect_since_ms.size;
  const waiting =
    held.length === 0 ? '' : ` for ${held.length} ${held.length === 1 ? 'instance' : 'instances'}`;
  const reason = `${silent} of ${world.nodes.length} nodes became unreachable together; automatic failover is on hold${waiting} until nodes return or an operator resumes it`;
  return [{ type: 'hold', reason }, ...repairs];
}

/**
 * Returns the node's next change of health, or null for no change. The order is `member` (healthy), `lost`,
 * possibly `fenced`, `returning`, and `member` again.
 */
function nodeHealth(
  world: HaWorld,
  node: Node,
  storm: boolean,
  calm_since_ms: number | undefined,
): HaAction | null {
  const heard = world.heard.get(node.uuid);
  // The node has rebooted. Its new boot number must be in the Raft log first, because each change is
  // conditional on it.
  if (heard !== undefined && heard.boot > node.boot) return null;
  const become = (health: Node['health'], reason: string): HaAction => ({
    type: 'node-health',
    node: node.uuid,
    health,
    reason,
    if_boot: node.boot,
  });
  switch (node.health) {
    case 'member':
    case 'returning': {
      const evidence = evidenceFor(world, node.uuid);
      if (evidence !== null)
        return storm && evidence.kind !== 'power' && evidence.kind !== 'word'
          ? null
          : become(lossOf(node, evidence), evidence.text);
      if (node.health === 'member') return null;
      return isCalm(world, node, calm_since_ms)
        ? become('member', `heartbeats were stable for ${durationText(probationMs(world.ha))}`)
        : null;
    }
    case 'lost':
    case 'fenced': {
      const evidence = node.health === 'lost' ? evidenceFor(world, node.uuid) : null;
      if (evidence !== null && lossOf(node, evidence) === 'fenced') return become('fenced', evidence.text);
      return heard !== undefined && !isSuspect(world, node.uuid)
        ? become(
            'returning',
            `reachable again; it accepts instances after ${durationText(probationMs(world.ha))} of stable heartbeats`,
          )
        : null;
    }
  }
}

/** A node is `fenced`, and not merely `lost`, if it has no power and this cluster switched it off. */
function lossOf({ boot, power_off }: Node, { kind }: Evidence): 'lost' | 'fenced' {
  return kind === 'power' && power_off?.boot === boot ? 'fenced' : 'lost';
}

/**
 * Whether a returning node has been reachable for its whole probation. Each new leader starts counting again
 * on its own clock, because the wall clocks of two leaders may be hours apart.
 */
function isCalm(world: HaWorld, node: Node, calm_since_ms: number | undefined): boolean {
  if (!world.heard.has(node.uuid) || isSuspect(world, node.uuid)) return false;
  return calm_since_ms !== undefined && world.now_ms - calm_since_ms >= probationMs(world.ha);
}

/**
 * Returns the steps to take now, within the limits per node. Guests that do not work come first, and then
 * those with a higher priority.
 * @param held Receives the instances that mass-failure protection holds back.
 */
function* repair(world: HaWorld, held: string[]): Steps<readonly HaAction[]> {
  const subjects: Subject[] = [];
  const actions: HaAction[] = [];
  const due: (Extract<Plan, { type: 'act' }> & { readonly subject: Subject })[] = [];
  yield* eachInSteps(world.instances, (instance) => {
    const subject = subjectOf(world, instance);
    if (subject === null) return;
    subjects.push(subject);
    const { uuid, name } = instance;
    if (world.busy.has(uuid)) return;
    const symptoms = symptomsOf(subject);
    const needless = needlessJob(subject, symptoms);
    const plan = needless ? null : planRepair(subject, symptoms);
    if (needless)
      actions.push({ type: 'stop-job', job: needless.id, reason: `instance ${name} no longer needs it` });
    if (plan?.type === 'none' && plan.hindrance?.cause === 'held') held.push(uuid);
    if (plan?.type === 'act') due.push({ ...plan, subject });
    if (plan?.type !== 'stop-job') return;
    const reason = `instance ${name} needs ${step_texts[plan.remedy.step]}: ${plan.symptom.text}`;
    actions.push({ type: 'stop-job', job: plan.job.id, reason });
  });
  if (due.length === 0) return actions;
  const works = ({ symptom }: Plan): number => Number(symptom.harm === 'at-risk');
  due.sort((a, b) => works(a) - works(b) || inRepairOrder(a.subject.instance, b.subject.instance));
  yield 0;
  const takeSlot = createSlots(world, subjects);
  yield* eachInSteps(due, ({ subject, symptom, remedy }) => {
    if (takeSlot(subject, remedy))
      actions.push({
        type: 'repair',
        instance: subject.instance.uuid,
        cause: symptom.cause,
        op: { ...remedy.op, ...(remedy.target && { target_node: remedy.target.name }) },
        reason: remedy.reason ?? symptom.text,
        is_urgent: symptom.harm !== 'at-risk',
      });
  });
  return actions;
}
