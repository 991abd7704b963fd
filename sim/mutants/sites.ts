/**
 * Mutants (deliberate bugs) in the replication of instances between two clusters (sites). The receiving site
 * keeps a stopped copy of each instance (a standby), and updates it from backups (recovery points). The
 * comments in the list name the oracle that should detect the mutants that follow.
 */
import type { Mutant } from './mutant.ts';

const mutant = (name: string, danger: string, file: string, find: string, replace: string): Mutant => ({
  name,
  danger,
  simulator: 'sites',
  edits: [{ file: `src/${file}.ts`, find, replace }],
});

const shutdown = 'const { ran, killed } = await shutDown(ctx, facts, given.shutdown_timeout, stop_token);';
const last_transfer =
  "const { id: point, live } = await sendPoint(ctx, facts.uuid, 'last', { wait_s, stop_token });";

export const site_mutants: readonly Mutant[] = [
  // O19: a guest starts only on its own disks, or on disks that equal one captured instant.
  mutant(
    'site-increment-on-any-base',
    'A guest that is promoted from an older point starts on a mixture of two.',
    'ops/opcodes/site/bring-to-point',
    'is_forward && keepsLayout(instance, disks) ? from : null',
    'ids[ids.indexOf(point.id) - 1] ?? null',
  ),
  // O20: without a forced promotion, a guest starts with its last write.
  mutant(
    'site-last-transfer-before-stop',
    "A planned switch loses the guest's last writes.",
    'ops/opcodes/site/replica-handover',
    `${shutdown}\n    ${last_transfer}\n    if (live)`,
    `${last_transfer}\n${shutdown}\nif (false)`,
  ),
  mutant(
    'site-takes-over-unasked',
    'A standby takes over without the last writes of its original.',
    'config/sites/roles',
    'const { role, handover, epoch } = report;',
    'const { role, handover, epoch } = report;\nif (replica.applied) return promoted(replica, true);',
  ),
  // O21: a guest runs at both sites only after a forced promotion, and not for long.
  mutant(
    'site-promotes-on-silence',
    'A cut link is enough to run a guest at both sites.',
    'node/local/sites/leader/contact',
    'contact.problem = problem;',
    `contact.problem = problem;
    for (const { instance, applied: point } of problem ? deps.state.list('site_replicas') : [])
      deps.propose({ type: 'replica-promote', time: deps.wall_s(), instance, point, start: true }).catch(() => null);`,
  ),
  mutant(
    'site-diverged-guest-runs-on',
    'A guest keeps running at both sites after the link has returned.',
    'node/cluster/lease/guest-roles',
    ' || inactiveReason(state, instance) !== null',
    '',
  ),
  mutant(
    'site-cold-start-does-not-ask',
    'A site that returns starts guests that the other site has promoted.',
    'node/local/sites/leader/site-loop',
    'standing(site).answered_at !== null',
    'true',
  ),
  // O22: diverged disks are not overwritten before the operator releases them.
  mutant(
    'site-divergence-overwritten',
    'The only copy of the writes before a promotion is overwritten.',
    'config/sites/apply-roles',
    '{ ...after, was_running }',
    '{ ...released(after), was_running }',
  ),
  // O23: a rehearsal does not write to the disks of a replicated instance.
  mutant(
    'site-rehearsal-writes-standby',
    'A standby no longer equals the base of its next increment.',
    'ops/opcodes/site/rehearsal/replica-copy',
    'instance: instance.uuid,',
    'instance: given.instance_uuid,',
  ),
  // O24: a recovery point is not deleted early.
  mutant(
    'site-points-pushed-out',
    'A site deletes the older points of the other by sending many new ones.',
    'config/sites/standby',
    'keep_until - time <= ages[at]! && ',
    '',
  ),
  // O16: no job delays a repair.
  mutant(
    'site-transfer-delays-repair',
    'A crashed guest stays down for as long as its transfer lasts.',
    'ops/opcodes/site/replica-send',
    "effectOnGuest: () => 'none'",
    "effectOnGuest: () => 'ownership'",
  ),
  // O8: the sites converge after the faults end.
  mutant(
    'site-receive-not-resubmitted',
    'A former primary never becomes a standby that can be used.',
    'node/local/sites/leader/decide',
    '...receives(view, locked), ',
    '',
  ),
  // O29: no guest runs at both sites once the link and the hosts work again.
  mutant(
    'site-removal-forgets-role',
    'A guest that was promoted, removed and restored runs at both sites.',
    'config/sites/enforce',
    'followInstance(after, was, is);',
    ';',
  ),
  mutant(
    'site-restore-is-new-guest',
    'A restored guest runs beside its promoted standby.',
    'ops/opcodes/backup/restore-new',
    'if (!replica) return given;',
    'return given;',
  ),
  // O30: a standby counts as removed exactly if its original is gone.
  mutant(
    'site-removal-not-reported',
    'A promotion starts a guest that was removed.',
    'config/sites/removals',
    'replica.epoch), true);',
    'replica.epoch), false);',
  ),
];
