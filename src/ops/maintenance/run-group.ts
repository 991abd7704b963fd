/**
 * Runs a maintenance for one group of nodes. It moves or stops their guests, reboots and verifies the nodes,
 * and then restores the previous state. Before each move or reboot it waits while the job is on hold or the
 * cluster is unhealthy.
 *
 * Each move, stop or start of an instance is a child job with its own locks and checks. A failed step puts
 * the maintenance on hold, and is retried when an operator resumes it. If the maintenance is canceled before
 * the reboot, it reverts its changes.
 */

import type { OpInput } from '../../config/model.ts';
import type { MaintenanceAction, MaintenanceStep } from '../../placement/maintenance/maintenance-plan.ts';
import { runChild } from '../engine/child-jobs.ts';
import type { RunContext } from '../engine/op-context.ts';
import { awaitSecondCopy } from '../opcodes/disk/secondary-replica.ts';
import { moveOp, runPlannedMove } from '../planning/move-op.ts';
import { previewMove } from '../preview/child-moves.ts';
import { toPower } from '../preview/intentions.ts';
import type { Preview } from '../preview/preview-types.ts';
import { OpError } from '../types.ts';
import { cancelWanted, holdJob, whileHeld } from './hold.ts';
import { type RebootRules, rebootAll, rebootBatches } from './reboots.ts';
import { lastingTrouble } from './trouble.ts';

export interface GroupRules extends RebootRules {
  /** How long a guest may take to shut down. */
  readonly shutdown_timeout_s: number;
  /** Whether moved instances return to their original nodes after the reboot. */
  readonly move_back: boolean;
}

type Outcome = 'done' | 'canceled';

/** @param nth The number of the group, starting at 1. It is part of the step names. */
export async function runGroup(
  ctx: RunContext,
  nth: number,
  steps: readonly MaintenanceStep[],
  rules: GroupRules,
): Promise<Outcome> {
  const { reboot_at, back_at } = phasesOf(steps);
  const nodes = steps.flatMap(({ action }) => (action.kind === 'reboot' ? [action.node] : []));
  const work = new GroupWork(ctx, nth, rules);

  for (const step of steps.slice(0, reboot_at)) {
    if (await work.forward(step)) continue;
    await work.putBack(steps.slice(back_at));
    return 'canceled';
  }
  for (const { action, why } of steps)
    if (action.kind === 'reboot' && why !== null) await ctx.log(`${described(action)}: ${why}`, 'warning');
  const members = await ctx.learn(`members-${nth}`, () =>
    nodes.flatMap(({ uuid }) => {
      const node = ctx.state.get('nodes', uuid);
      return node === undefined ? [] : [{ uuid, member: node.member }];
    }),
  );
  const batches = await ctx.learn(`batches-${nth}`, () => rebootBatches(members, ctx.ports.voters()));
  let stopped = false;
  for (const [at, batch] of batches.entries()) {
    stopped = !(await gate(ctx, `${nth}-reboot-${at}`));
    if (stopped) break;
    stopped = (await rebootAll(ctx, `${nth}-${at}`, batch, rules)) === 'canceled';
    if (stopped) break;
    await work.verifyNodes(batch, `${nth}-look-${at}`);
  }
  await work.putBack(steps.slice(back_at));
  return stopped ? 'canceled' : 'done';
}

function phasesOf(steps: readonly MaintenanceStep[]): { reboot_at: number; back_at: number } {
  const reboot_at = steps.findIndex(({ action }) => action.kind === 'reboot');
  const back_at = steps.findLastIndex(({ action }) => action.kind === 'check') + 1;
  return { reboot_at, back_at };
}

/** No instance can move back to a drained node. */
function undrainsFirst(steps: readonly MaintenanceStep[]): readonly MaintenanceStep[] {
  const last = (step: MaintenanceStep): number => (step.action.kind === 'undrain' ? 0 : 1);
  return steps.toSorted((a, b) => last(a) - last(b));
}

/** Previews {@link runGroup}. */
export async function previewGroup(
  preview: Preview,
  steps: readonly MaintenanceStep[],
  rules: GroupRules,
): Promise<void> {
  const { reboot_at, back_at } = phasesOf(steps);
  const touched = new Set<string>();
  async function act(action: MaintenanceAction, may_choose: boolean): Promise<void> {
    const planned = opOf(action, rules);
    const op = planned && whatIsLeft(preview.context, action, planned);
    if (op === null) return;
    if (isMove(action)) await previewMove(preview, action.instance, op, may_choose);
    else if (action.kind === 'stop' || action.kind === 'start')
      await toPower(action.instance.uuid, action.kind)(preview);
    else preview.cluster.setDrained(subjectOf(action), action.kind === 'drain');
  }
  for (const { action } of steps.slice(0, reboot_at)) {
    if (opOf(action, rules) === null || isAlreadyDone(preview.context, action)) continue;
    touched.add(subjectOf(action));
    await act(action, true);
  }
  for (const { action } of steps)
    if (action.kind === 'reboot')
      preview.add({ kind: 'reboot', instance: null, text: `reboot node ${action.node.name}` });
  for (const { action } of undrainsFirst(steps.slice(back_at)))
    if (touched.has(subjectOf(action)) && (rules.move_back || !isMove(action))) await act(action, false);
}

/**
 * Waits before a step while the job is on hold or the cluster is unhealthy. Returns false if the job was
 * canceled.
 * @param name Must be unique within the op.
 */
export async function gate(ctx: RunContext, name: string): Promise<boolean> {
  for (let turn = 0; ; turn += 1) {
    await whileHeld(ctx);
    const found = await ctx.learn(`gate-${name}-${turn}`, async () => {
      const trouble = await lastingTrouble(ctx);
      return cancelWanted(ctx) ? 'canceled' : trouble;
    });
    if (found === null) return true;
    if (found === 'canceled') return false;
    await holdJob(ctx, `gate-${name}-${turn}`, found);
  }
}

class GroupWork {
  readonly #ctx: RunContext;
  readonly #nth: number;
  readonly #rules: GroupRules;
  /** The UUIDs of the nodes and instances that this group has changed, or tried to change. */
  readonly #touched = new Set<string>();
  #steps = 0;

  constructor(ctx: RunContext, nth: number, rules: GroupRules) {
    this.#ctx = ctx;
    this.#nth = nth;
    this.#rules = rules;
  }

  /** Runs one step before the reboot. Returns false if the job was canceled before the step was done. */
  async forward({ action, why }: MaintenanceStep): Promise<boolean> {
    const name = this.#next();
    if (!(await gate(this.#ctx, name))) return false;
    const op = opOf(action, this.#rules);
    if (op === null) return true;
    // Skip an action whose result is already in place, so that `putBack` does not revert it.
    if (await this.#ctx.learn(`is-so-${name}`, () => isAlreadyDone(this.#ctx, action))) return true;
    if (why !== null) await this.#ctx.log(`${described(action)}: ${why}`);
    // Note this before the attempt, because a job that fails may have done half of its work.
    this.#touched.add(subjectOf(action));
    // The nodes of this group are drained by now, so placement chooses none of them if the planned target
    // refuses the guest.
    return this.#once(name, action, op, isMove(action) ? runPlannedMove : runChild);
  }

  /**
   * Reverts the changes of {@link forward} as far as possible. A step that is given up is logged as a
   * warning.
   */
  async putBack(steps: readonly MaintenanceStep[]): Promise<void> {
    for (const { action } of undrainsFirst(steps)) {
      const name = this.#next();
      const op = opOf(action, this.#rules);
      if (op === null || !this.#touched.has(subjectOf(action))) continue;
      if (isMove(action) && !this.#rules.move_back) continue;
      if (!(await this.#once(name, action, op)))
        await this.#ctx.log(`skipped ${described(action)}: the job was canceled`, 'warning');
    }
  }

  /**
   * Verifies that the enabled hypervisors work on the rebooted nodes. Puts the job on hold while there are
   * problems.
   */
  async verifyNodes(nodes: readonly string[], name: string): Promise<void> {
    const ctx = this.#ctx;
    for (let turn = 0; ; turn += 1) {
      const problems: string[] = [];
      for (const [at, uuid] of nodes.entries()) {
        const found = await ctx.learn(
          `known-${name}-${turn}-${at}`,
          () => ctx.state.get('nodes', uuid)?.name ?? null,
        );
        if (found === null) continue;
        try {
          const report = await ctx.step(`verify-${name}-${turn}-${at}`, uuid, 'node.verify', {});
          const enabled = await ctx.learn(
            `enabled-${name}-${turn}-${at}`,
            () => ctx.state.get('cluster', 'cluster')?.enabled_hypervisors ?? [],
          );
          for (const hypervisor of enabled) {
            const able = report.hypervisors[hypervisor];
            if (!able?.available)
              problems.push(
                `node ${found}: hypervisor ${hypervisor}: ${able?.reason ?? 'is not known there'}`,
              );
          }
        } catch (error) {
          if (!(error instanceof OpError)) throw error;
          problems.push(error.message);
        }
      }
      if (problems.length === 0) return;
      await holdJob(ctx, `look-${name}-${turn}`, problems.join('; '));
      const given_up = await ctx.learn(`given-up-${name}-${turn}`, () => cancelWanted(ctx));
      if (given_up) return;
    }
  }

  /**
   * Runs an action as a child job until it succeeds. After each failure the maintenance is on hold until an
   * operator resumes it. Returns false if it is canceled instead.
   */
  async #once(
    name: string,
    action: MaintenanceAction,
    op: OpInput,
    run: typeof runPlannedMove = runChild,
  ): Promise<boolean> {
    const ctx = this.#ctx;
    for (let attempt = 0; ; attempt += 1) {
      const again = await ctx.learn(`op-${name}-${attempt}`, () => whatIsLeft(ctx, action, op));
      if (again === null) return true;
      // Moves back are not preceded by a `gate`, and the replicas on a host that has just rebooted are still
      // out of sync. If the resync does not finish, the move fails and reports the reason.
      if (isMove(action)) await awaitSecondCopy(ctx, `${name}-${attempt}`, action.instance.uuid);
      const { job, problem } = await run(ctx, `${name}-${attempt}`, again, `maintenance ${ctx.job}`);
      if (problem === null) return true;
      await holdJob(ctx, `${name}-${attempt}`, `${described(action)} failed (job ${job}): ${problem}`);
      const given_up = await ctx.learn(`given-up-${name}-${attempt}`, () => cancelWanted(ctx));
      if (given_up) return false;
    }
  }

  #next(): string {
    this.#steps += 1;
    return `${this.#nth}-${this.#steps}`;
  }
}

/** Returns the UUID of the instance or node that the action changes. */
function subjectOf(action: MaintenanceAction): string {
  return 'instance' in action ? action.instance.uuid : action.node.uuid;
}

/** Returns the opcode that performs the action, or null if the action needs no child job. */
function opOf(action: MaintenanceAction, rules: GroupRules): OpInput | null {
  switch (action.kind) {
    case 'drain':
    case 'undrain':
      return {
        OP_ID: 'OP_NODE_SET_PARAMS',
        node_name: action.node.name,
        node_uuid: action.node.uuid,
        drained: action.kind === 'drain',
      };
    case 'migrate':
      // A maintenance may restart a guest that it cannot move in any other way.
      return moveOp(action.instance, action.to, 'migrates', true);
    case 'failover':
      return {
        ...moveOp(action.instance, action.to, 'restarts', true),
        shutdown_timeout: rules.shutdown_timeout_s,
      };
    case 'stop':
      return {
        OP_ID: 'OP_INSTANCE_SHUTDOWN',
        instance_name: action.instance.name,
        instance_uuid: action.instance.uuid,
        timeout: rules.shutdown_timeout_s,
      };
    case 'start':
      return {
        OP_ID: 'OP_INSTANCE_STARTUP',
        instance_name: action.instance.name,
        instance_uuid: action.instance.uuid,
      };
    // A leader hands over its leadership by itself when it shuts down, so no job is needed.
    case 'hand-over':
    case 'reboot':
    case 'check':
      return null;
    case 'copy':
    case 'replace-secondary':
      throw new OpError(
        'OpExecError',
        `${described(action)}: this release does not support that step in a maintenance`,
        'internal_error',
      );
    default:
      return action satisfies never;
  }
}

function isMove(
  action: MaintenanceAction,
): action is Extract<MaintenanceAction, { kind: 'migrate' | 'failover' | 'copy' }> {
  return action.kind === 'migrate' || action.kind === 'failover';
}

/**
 * Returns whether there is nothing to do, and so nothing to revert: the node is already drained, or the
 * instance is already configured to be down.
 */
function isAlreadyDone({ state }: RunContext, action: MaintenanceAction): boolean {
  if (action.kind === 'drain') return state.get('nodes', action.node.uuid)?.drained ?? true;
  return action.kind === 'stop' && state.get('instances', action.instance.uuid)?.admin_state !== 'up';
}

/**
 * Returns the opcode for the part of an action that is still to be done, or null if nothing is left. An
 * operator or a job that failed halfway may have done some of it.
 */
function whatIsLeft({ state }: RunContext, action: MaintenanceAction, op: OpInput): OpInput | null {
  if (!('instance' in action)) return op;
  const { uuid, name } = action.instance;
  const instance = state.get('instances', uuid);
  if (instance === undefined) return null;
  if (!isMove(action) || instance.owner.node !== action.to.uuid) return op;
  // The instance is already on the target node, so at most its start is missing. Starting a running guest is
  // not an error.
  if (instance.admin_state !== 'up') return null;
  return { OP_ID: 'OP_INSTANCE_STARTUP', instance_name: name, instance_uuid: uuid };
}

export function described(action: MaintenanceAction): string {
  switch (action.kind) {
    case 'migrate':
    case 'failover':
    case 'copy':
    case 'replace-secondary':
      return `${action.kind} of instance ${action.instance.name} from ${action.from.name} to ${action.to.name}`;
    case 'stop':
    case 'start':
      return `${action.kind} of instance ${action.instance.name} on ${action.node.name}`;
    default:
      return `${action.kind} of node ${action.node.name}`;
  }
}
