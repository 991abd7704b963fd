/** Mutants (deliberate bugs that a simulator must detect) in the handling of DRBD disks. */
import type { Edit, Mutant } from './mutant.ts';

const inLoop = (name: string, find: string, replace: string): Edit => ({
  file: `src/node/local/drbd/${name}.ts`,
  find,
  replace,
});

export const drbd_mutants: readonly Mutant[] = [
  {
    name: 'drbd-handler-allows-unrecorded',
    danger:
      'The fence-peer handler lets a primary write alone without an entry, so a failover loses those writes.',
    simulator: 'scenarios',
    scenario: 'drbd-primary-cut-off',
    edits: [inLoop('device', 'await recordAlone(this.#deps, replica);', '')],
  },
  {
    name: 'drbd-resumes-unrecorded',
    danger: 'The agent resumes frozen writes without an entry, so a failover loses them.',
    simulator: 'scenarios',
    scenario: 'drbd-agent-killed-while-frozen',
    edits: [inLoop('steps', "'resume-alone':\n      await recordAlone(deps, replica);", "'resume-alone':")],
  },
  {
    name: 'drbd-resyncs-backwards',
    danger: 'The replica that is out of sync overwrites the one that is in sync.',
    simulator: 'scenarios',
    scenario: 'drbd-crashed-primary-returns-early',
    edits: [
      inLoop('decide', 'discard_local: !connected && !record.in_sync', 'discard_local: false'),
      inLoop('decide', "discard_peer: !connected && record.peer === 'out-of-sync'", 'discard_peer: false'),
    ],
  },
  {
    name: 'drbd-connects-to-unaware-peer',
    danger: 'A crashed primary overwrites the new owner, whose agent has not yet told DRBD the direction.',
    simulator: 'scenarios',
    scenario: 'drbd-crashed-primary-returns-early',
    edits: [
      {
        file: 'src/drivers/storage/drbd/options.ts',
        find: 'discard_local || discard_peer ?',
        replace: 'false ?',
      },
    ],
  },
  {
    name: 'drbd-resyncs-unrecorded',
    danger:
      'After a crash of the owner, a resync makes the secondary inconsistent while the log has it in sync.',
    simulator: 'scenarios',
    scenario: 'drbd-owner-reboots',
    edits: [inLoop('decide', "status.data === 'consistent' && record.peer === 'in-sync'", 'false')],
  },
  {
    name: 'drbd-former-primary-stays-connected',
    danger: "A held guest's pending write reaches the new owner's replica after the guest has started there.",
    simulator: 'scenarios',
    scenario: 'drbd-held-write-arrives-late',
    edits: [
      inLoop('decide', "const is_blocked = wanted === 'exclusive' &&", 'const is_blocked = false &&'),
      // This second edit allows two primaries. Otherwise DRBD itself would refuse the promotion and hide the
      // bug.
      inLoop(
        'decide',
        'two_primaries: record.migrating ||',
        "two_primaries: record.migrating || (record.part === 'owner' && status.peer_role === 'primary') ||",
      ),
    ],
  },
  {
    name: 'drbd-leaves-unrecorded',
    danger: 'The owner turns fencing off without an entry, so a failover loses what it then writes alone.',
    simulator: 'scenarios',
    scenario: 'drbd-secondary-shuts-down',
    edits: [inLoop('steps', "'leave-peer':\n      await recordAlone(deps, replica);", "'leave-peer':")],
  },
  {
    name: 'drbd-fencing-stays-off',
    danger: 'Fencing is still off when the new replica is in sync, so the next loss of it goes unrecorded.',
    simulator: 'scenarios',
    scenario: 'drbd-replace-disks',
    edits: [inLoop('decide', "!writes_alone || status.peer_data === 'up-to-date'", '!writes_alone')],
  },
  {
    name: 'drbd-owner-freezes-on-purpose',
    danger: 'Replacing a replica freezes the writes, and a flush that is in flight then never completes.',
    simulator: 'scenarios',
    scenario: 'drbd-replace-disks',
    edits: [inLoop('decide', 'may_leave && isAboutToEnd(view, status)', 'false')],
  },
  {
    name: 'drbd-secondary-disconnects-first',
    danger: 'The secondary drops the connection before the owner does, which freezes the writes.',
    simulator: 'scenarios',
    scenario: 'drbd-secondary-disk-stays-dead',
    edits: [inLoop('owner-wait', 'if (!would_freeze) {', 'if (true) {')],
  },
  {
    name: 'drbd-secondary-ignores-lost-owner',
    danger: 'The secondary drops the connection while no agent can resume the writes that this freezes.',
    simulator: 'scenarios',
    scenario: 'drbd-secondary-fails-while-agent-away',
    edits: [
      inLoop('owner-wait', 'isLost(owner)', 'false'),
      inLoop('owner-wait', 'void this.#ping(owner.uuid);', ';'),
    ],
  },
  {
    name: 'drbd-guest-not-held',
    danger: 'A guest with frozen writes does not count as held, so an outage kills it and resets its host.',
    simulator: 'scenarios',
    scenario: 'drbd-no-quorum-5min',
    edits: [
      {
        file: 'src/node/cluster/lease/start.ts',
        find: 'isReplicated(state.find(',
        replace: 'false && isReplicated(state.find(',
      },
    ],
  },
];
