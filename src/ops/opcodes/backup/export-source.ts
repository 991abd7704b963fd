/** Checks, stops and restarts an instance whose disks are copied to an export or to another cluster. */

import type { JobCommand } from '../../../config/copies/permitted.ts';
import { unfitSource } from '../../../config/ha/good-replica.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { toPower, toRemove } from '../../preview/intentions.ts';
import type { Intention } from '../../preview/preview-types.ts';
import { OpError } from '../../types.ts';
import { type InstanceFacts, instanceFacts, needInstance } from '../common/lookup.ts';
import { checkPrimaryReplicas } from '../disk/check-primary.ts';
import { needRecordedSizes } from '../disk/whole-volumes.ts';
import { setAdminState, startGuest, stopGuest } from '../instance/instance-steps.ts';
import { awaitDown } from '../instance/need-down.ts';
import { checkRestart } from '../move/target-check.ts';
import { planZeroing, type Zeroing, zeroFreeSpace } from './zero-free-space.ts';

export interface ExportSource extends Zeroing {
  readonly instance: string;
  readonly shutdown: boolean;
  /** How long the guest may take to shut down, in seconds. */
  readonly shutdown_timeout: number;
  readonly compress: boolean;
  readonly remove_instance: boolean;
  readonly ignore_remove_failures: boolean;
}

/**
 * Collects the facts about the instance to export. Call it inside `ctx.learn`.
 * @throws OpError if the instance's disks cannot be read now.
 */
export function exportFacts({ state }: RunContext, { instance }: ExportSource): InstanceFacts {
  const facts = instanceFacts(state, instance);
  if (facts.node_offline)
    throw new OpError('OpPrereqError', `node ${facts.node_name} is marked offline`, 'wrong_state');
  const unfit = unfitSource(state, needInstance(state, facts.uuid));
  if (unfit !== null) throw new OpError('OpPrereqError', unfit, 'wrong_state');
  if (facts.admin_state === 'up' && facts.node_boot !== facts.owner.boot)
    throw new OpError(
      'OpPrereqError',
      `node ${facts.node_name} was restarted, and instance ${facts.name} has not been started again yet`,
      'wrong_state',
    );
  return facts;
}

/**
 * Stops the guest, and zeroes its free space if requested. Returns the facts about the instance after these
 * steps.
 * @param prepare Runs after the checks and before the guest is stopped.
 */
export async function readyForExport(
  ctx: RunContext,
  facts: InstanceFacts,
  given: ExportSource,
  prepare?: () => Promise<unknown>,
): Promise<InstanceFacts> {
  await needRecordedSizes(ctx, facts);
  await checkPrimaryReplicas(ctx, facts.uuid);
  const zeroing = given.zero_free_space && (await ctx.learn('zeroing', () => planZeroing(ctx, facts, given)));
  if (facts.admin_state === 'up' && !given.remove_instance) await checkRestart(ctx, facts);
  await prepare?.();
  await stopForExport(ctx, facts, given.shutdown_timeout);
  if (!zeroing) return facts;
  await zeroFreeSpace(ctx, facts, zeroing, given.shutdown_timeout);
  // The facts are read again: the instance's ownership counter (epoch) may have changed, and a replica of a
  // mirrored disk may have failed while the temporary guest zeroed the free space.
  return await ctx.learn('zeroed', () => exportFacts(ctx, { ...given, instance: facts.uuid }));
}

/** @param text The export itself, worded to follow "would". */
export const toExport =
  (
    { uuid, name, admin_state }: InstanceFacts,
    given: ExportSource,
    stops: boolean,
    text: string,
  ): Intention =>
  async (preview) => {
    if (stops) await toPower(uuid, 'stop')(preview);
    preview.add({ kind: 'create', instance: name, text });
    if (given.remove_instance) await toRemove(uuid)(preview);
    else if (stops && admin_state === 'up') await toPower(uuid, 'start')(preview);
  };

/** Stops the guest. If the opcode is rolled back, the guest is started again. */
async function stopForExport(ctx: RunContext, facts: InstanceFacts, timeout_s: number): Promise<void> {
  if (facts.admin_state !== 'up') return awaitDown(ctx, facts);
  if (await stopGuest(ctx, facts, timeout_s, facts.owner.epoch)) return;
  throw new OpError(
    'OpExecError',
    `node ${facts.node_name} went down while instance ${facts.name} was being stopped on it`,
    'environment_error',
  );
}

/**
 * Returns the commands to commit together with the end of the copy. An instance that will be removed is
 * marked as down in the same Raft log entry, so it cannot run again once the copy counts as complete.
 */
export function staysDown(ctx: RunContext, facts: InstanceFacts, given: ExportSource): readonly JobCommand[] {
  return given.remove_instance && facts.admin_state === 'up'
    ? [setAdminState(ctx, facts.uuid, 'down', 'admin')]
    : [];
}

export async function startAfterExport(ctx: RunContext, facts: InstanceFacts): Promise<void> {
  if (facts.admin_state !== 'up') return;
  const { node, epoch } = facts.owner;
  await startGuest(ctx, facts, node, epoch, { hvparams: {}, paused: false, undo: false });
}
