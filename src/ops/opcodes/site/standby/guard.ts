/**
 * Keeps jobs from writing to the disks of an instance whose primary is in a paired cluster. Such an instance
 * is either a standby (a stopped copy) or diverged (a former original whose standby has taken over by force).
 * Any opcode that is not listed here is refused for it, and so is any opcode with `skein_if_primary`.
 */

import type { StateView } from '../../../../config/api.ts';
import { jobKey } from '../../../../config/keys.ts';
import type { OpInput } from '../../../../config/model.ts';
import type { SiteReplica } from '../../../../config/sites/replica.ts';
import { inactiveReason } from '../../../../config/sites/standby.ts';
import type { RunContext } from '../../../engine/op-context.ts';
import { flag } from '../../../params.ts';
import { OpError } from '../../../types.ts';
import { findInstance } from '../../common/lookup.ts';

type Rule = (input: OpInput, replica: SiteReplica) => boolean;

/**
 * These opcodes do not change the data, move it intact, or remove the whole instance at a person's request.
 */
const harmless = `
  INSTANCE_SHUTDOWN INSTANCE_REMOVE INSTANCE_CREATE INSTANCE_CONSOLE INSTANCE_EJECT INSTANCE_SET_PROJECT
  INSTANCE_FAILOVER INSTANCE_MIGRATE INSTANCE_MOVE INSTANCE_CHANGE_GROUP INSTANCE_REPLACE_DISKS
  INSTANCE_AWAIT_SYNC INSTANCE_VERIFY_DISKS INSTANCE_DEACTIVATE_DISKS INSTANCE_CLONE SNAPSHOT_REMOVE
  BACKUP_CREATE BACKUP_VERIFY BACKUP_DELETE BACKUP_PRUNE BACKUP_PREPARE BACKUP_REMOVE
  REPLICA_RECEIVE REPLICA_PROMOTE REPLICA_COPY REPLICA_VERIFY INSTANCE_MOVE_DISK`
  .trim()
  .split(/\s+/)
  .map((name) => `OP_${name}`);

const isEmpty = (list: unknown): boolean => list == null || (Array.isArray(list) && list.length === 0);

const conditional: Readonly<Record<string, Rule>> = {
  OP_BACKUP_RESTORE: ({ new_name }) => Boolean(new_name),
  OP_BACKUP_EXPORT: ({ zero_free_space }) => !zero_free_space,
  // An instance that is marked offline could not be started when it has to take over.
  OP_INSTANCE_SET_PARAMS: ({ disks, offline, skein_enroll_certificates }) =>
    isEmpty(disks) && !offline && !skein_enroll_certificates,
  // A standby cannot have snapshots taken, because the backups that it receives from the other cluster
  // already serve as its history.
  OP_SNAPSHOT_CREATE: (_input, { role }) => role === 'diverged',
};

/**
 * Call it after the job has its locks.
 * @throws OpError if the opcode is not allowed for a standby or diverged instance.
 */
export function guardStandby(state: StateView, input: OpInput): void {
  const needs_primary = flag.read(input['skein_if_primary']) === true;
  if (state.count('site_replicas') === 0 || (!needs_primary && harmless.includes(input.OP_ID))) return;
  const tagged = needs_primary && input['kind'] === 'instance' ? input['name'] : undefined;
  for (const ref of [input['instance_uuid'], input['instance_name'], tagged]) {
    const instance = typeof ref === 'string' ? findInstance(state, ref) : undefined;
    const reason = instance && inactiveReason(state, instance);
    if (
      reason &&
      (needs_primary || !conditional[input.OP_ID]?.(input, state.get('site_replicas', instance.uuid)!))
    )
      throw new OpError('OpPrereqError', reason, 'wrong_state');
  }
}

/**
 * Repeats the check before a step that cannot be undone, unless that step is already recorded. No lock keeps
 * an instance from diverging, because the other cluster decides that.
 */
export function guardStandbyAgain({ state, job, op, upcoming }: RunContext): void {
  const input = state.get('jobs', jobKey(job))?.ops[op]?.input;
  if (input && upcoming() === null) guardStandby(state, input);
}
