/**
 * Finds the capacity that running jobs have chosen but do not use yet, so that no other job takes it. There
 * are two such gaps. A few moments pass between the choice of a node and the entry that makes it the
 * instance's owner. And an instance that is being created only uses its memory when it starts, which may be
 * an hour later. Both are read from the recorded plans of running jobs, so a new leader sees them too.
 */
import type { StateView } from '../../config/api.ts';
import { jobKey, stepKey } from '../../config/keys.ts';
import type { Disk, Instance, JobOp, Step } from '../../config/model.ts';
import type { Choice, ChosenInstance, PoolClaim, SizedDisk } from '../placement-types.ts';

/** The name of the step in which opcodes record the nodes that they chose. */
export const plan_step = 'plan';

/**
 * The name of the step that records a new choice after `nth` nodes were rejected. If an op has several plans,
 * the last one counts.
 */
export const replanStep = (nth: number): string => `plan-target-${nth}`;

export const isPlan = ({ name, verb }: Step): boolean =>
  verb === 'learn' && (name === plan_step || name.startsWith('plan-target-'));

const steps_of_a_plan = 1_000;

/** Returns the choices in the recorded plans of all running jobs. */
export function recordedChoices(state: StateView): readonly Choice[] {
  const choices: Choice[] = [];
  const plans = state.list('steps').filter((step) => isPlan(step) && step.status === 'done');
  for (const step of plans) {
    if (plans.some(({ job, op, step: at }) => job === step.job && op === step.op && at > step.step)) continue;
    const op = state.get('jobs', jobKey(step.job))?.ops[step.op];
    if (op?.status !== 'running' && op?.status !== 'canceling') continue;
    choices.push(...choicesOf(state, step, op));
    const plan = step.result as RecordedPlan | null;
    const claims = plan?.space ?? plan?.devices?.space;
    if (claims) choices.push({ kind: 'space', job: step.job, op: step.op, claims });
  }
  return choices;
}

/**
 * The fields of an opcode's plan that this file reads. The plan comes from the Raft log, and an older release
 * may have written it.
 */
interface RecordedPlan {
  readonly instance?: ChosenInstance & { readonly primary_node: string };
  readonly disks?: readonly (SizedDisk & Pick<Disk, 'mirror'>)[];
  readonly space?: readonly PoolClaim[];
  readonly devices?: Pick<RecordedPlan, 'space'> | null;
  readonly uuid?: string;
  readonly grown?: Pick<Instance, 'beparams' | 'hvparams'>;
  readonly facts?: Pick<Instance, 'uuid' | 'owner'>;
  readonly target?: { readonly uuid: string };
  readonly node?: { readonly uuid: string };
  readonly moves?: readonly {
    readonly instance: { readonly uuid: string };
    readonly to: { readonly uuid: string };
  }[];
}

function choicesOf(state: StateView, step: Step, { input }: JobOp): readonly Choice[] {
  const { job, op } = step;
  const plan = step.result as RecordedPlan;
  switch (input.OP_ID) {
    case 'OP_INSTANCE_CREATE': {
      const { instance, disks } = plan;
      if (instance === undefined) return [];
      const starts = input['start'] !== false && !instance.forthcoming;
      if (state.get('instances', instance.uuid) === undefined) {
        const made = { kind: 'new', job, op, node: instance.primary_node, instance, starts } as const;
        const second = disks?.[0]?.mirror?.nodes[1];
        return [{ ...made, disks: disks ?? [], ...(second === undefined ? {} : { second }) }];
      }
      const unmade = uncreatedDisks(state, step, disks ?? []);
      return [{ kind: 'making', job, op, instance: instance.uuid, starts, unmade }];
    }
    case 'OP_INSTANCE_SET_PARAMS':
    case 'OP_INSTANCE_FAILOVER':
    case 'OP_INSTANCE_MOVE':
    case 'OP_INSTANCE_MIGRATE': {
      const { facts, target, grown, uuid = '' } = plan;
      const growing = grown && state.get('instances', uuid);
      if (growing) return [{ kind: 'grow', job, op, instance: { ...growing, ...grown } }];
      if (facts === undefined || target === undefined) return [];
      const owner = state.get('instances', facts.uuid)?.owner;
      if (owner === undefined || owner.epoch !== facts.owner.epoch) return [];
      return [{ kind: 'move', job, op, node: target.uuid, instance: facts.uuid }];
    }
    case 'OP_NODE_EVACUATE': {
      const { node, moves = [] } = plan;
      // A planned move counts as long as the instance is still on the evacuated node.
      return moves.flatMap(({ instance: { uuid }, to }): readonly Choice[] => {
        const waits = state.get('instances', uuid)?.owner.node === node?.uuid;
        return waits ? [{ kind: 'move', job, op, node: to.uuid, instance: uuid }] : [];
      });
    }
    default:
      return [];
  }
}

/** Returns the disks that have not been created yet. */
function uncreatedDisks(state: StateView, plan: Step, disks: readonly SizedDisk[]): readonly SizedDisk[] {
  const made = new Set<string>();
  for (let at = plan.step + 1; at < plan.step + steps_of_a_plan; at++) {
    const step = state.get('steps', stepKey(plan.job, plan.op, at));
    if (step === undefined) break;
    if (step.status === 'done') made.add(step.name);
  }
  return disks.filter((_, at) => !made.has(`create-disk-${at}`));
}
