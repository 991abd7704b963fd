/**
 * Pure functions that tell how a running job affects the guests of the instances that it has locked.
 * Automatic repair uses them to decide whether to wait for the job or to interrupt it.
 */

import type { StateView } from '../../config/api.ts';
import { stepKey } from '../../config/keys.ts';
import type { Job, JobOp } from '../../config/model.ts';
import { isPlan } from '../planning/choices.ts';
import type { GuestEffect, Opcode } from '../types.ts';
import type { NodeVerbs } from '../verbs/node-verbs.ts';

type Opcodes = ReadonlyMap<string, Opcode<unknown>>;

const instance_prefix = 'instance/';

export const instanceLock = (name: string): string => `${instance_prefix}${name}`;

/** The names of the instances that a job has locked. */
export const lockedInstances = ({ locks }: Job): readonly string[] =>
  locks.flatMap(({ name }) => (name.startsWith(instance_prefix) ? name.slice(instance_prefix.length) : []));

/**
 * Returns whether a repair may interrupt a job that has this effect on the guest.
 * @param is_lost True if there is evidence that the guest no longer runs on its node.
 */
export const mayInterrupt = (effect: GuestEffect, is_lost: boolean): boolean =>
  effect === 'none' || (effect === 'power' && is_lost);

/**
 * Returns `pre` if the running op is in its pre hooks and has changed nothing yet, `post` if it has done all
 * of its work and is in its post hooks, and null otherwise.
 */
export function hookPhase(state: Pick<StateView, 'get'>, job: Job): 'pre' | 'post' | null {
  const op = job.ops.findLastIndex(hasBegun);
  for (let at = 0; ; at++) {
    const step = state.get('steps', stepKey(job.id, op, at));
    if (step === undefined) return null;
    if (step.name === 'hooks-after') return 'post';
    if (step.status === 'open' && step.name.startsWith('pre-hooks-')) return 'pre';
  }
}

const hasBegun = ({ start_timestamp }: JobOp): boolean => start_timestamp !== null;

function declaredEffect(opcodes: Opcodes, { input }: JobOp, instance_name: string): GuestEffect {
  const opcode = opcodes.get(input.OP_ID);
  try {
    return opcode?.effectOnGuest?.(opcode.parse(input), instance_name) ?? 'power';
  } catch {
    // A job whose parameters cannot be read has not done anything.
    return 'none';
  }
}

/**
 * Returns whether the job may have changed the guest's state, which would make a node's report from before
 * the job outdated.
 */
export const mayHaveStarted = (opcodes: Opcodes, job: Job, instance_name: string): boolean =>
  job.ops.some((op) => hasBegun(op) && declaredEffect(opcodes, op, instance_name) !== 'none');

/** Returns whether no op of the job affects the guest, including the ops that have not begun. */
export const leavesGuestAlone = (opcodes: Opcodes, job: Job, instance_name: string): boolean =>
  job.ops.every((op) => declaredEffect(opcodes, op, instance_name) === 'none');

/**
 * Returns whether the job holds this instance's lock although its current op does not need it. An example is
 * a scheduled backup while it prunes old backups.
 */
export function holdsForOtherOps(
  opcodes: Opcodes,
  state: StateView,
  job: Job,
  instance_name: string,
): boolean {
  const input = job.ops.findLast(hasBegun)?.input;
  if (input === undefined || job.ops.length === 1 || !lockedInstances(job).includes(instance_name))
    return false;
  const opcode = opcodes.get(input.OP_ID);
  try {
    return (
      opcode?.locks(opcode.parse(input), state).every(({ name }) => name !== instanceLock(instance_name)) ??
      false
    );
  } catch {
    // It is safe to assume that the op needs the lock.
    return false;
  }
}

/**
 * Only a shutdown with `no_remember` keeps a guest stopped against its configured state. Every other finished
 * op leaves the guest in the configured state.
 */
const keepsStopped = ({ input }: JobOp): boolean =>
  input.OP_ID === 'OP_INSTANCE_SHUTDOWN' && Boolean(input['no_remember']);

/** An export with a shutdown usually starts the guest again before it copies the disks. */
function exportsRestartedGuest(state: StateView, job: Job): boolean {
  const op = job.ops.findLastIndex(hasBegun);
  for (let at = 0; ; at++) {
    const step = state.get('steps', stepKey(job.id, op, at));
    if (step === undefined) return false;
    if (step.verb === 'export.send')
      return (step.args as NodeVerbs['export.send']['args']).paused_epoch !== null;
  }
}

/** A migration leaves the guest alone while it fills a new replica, which may take hours. */
function fillsReplica(state: StateView, job: Job): boolean {
  const op = job.ops.findLastIndex(hasBegun);
  if (job.ops[op]?.input['allow_new_replica'] !== true) return false;
  for (let at = 0, has_begun = false; ; at++) {
    const step = state.get('steps', stepKey(job.id, op, at));
    if (step === undefined) return has_begun;
    if (has_begun && isPlan(step)) return false;
    has_begun ||= step.verb === 'disk.may-mirror';
  }
}

/**
 * The effect of a job at this moment. An earlier op of the job may have stopped the guest for the later ones.
 */
export function effectOf(opcodes: Opcodes, state: StateView, job: Job, instance_name: string): GuestEffect {
  const begun = job.ops.filter(hasBegun);
  const effects = begun.map((op) => declaredEffect(opcodes, op, instance_name));
  if (effects.every((effect) => effect === 'none')) return 'none';
  const phase = hookPhase(state, job);
  if (phase === 'post' && begun.length === job.ops.length) return 'none';
  const is_acting =
    phase === null &&
    !holdsForOtherOps(opcodes, state, job, instance_name) &&
    !exportsRestartedGuest(state, job) &&
    !fillsReplica(state, job);
  if (is_acting && effects.at(-1) !== 'none') return effects.at(-1)!;
  return (phase === 'pre' ? begun.slice(0, -1) : begun).some(keepsStopped) ? 'power' : 'none';
}
