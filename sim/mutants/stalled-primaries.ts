/**
 * Mutants (deliberate bugs that a simulator must detect) in the handling of a mirrored guest whose local
 * storage hangs or is full (docs/internals/mirror.md, "Hung storage").
 */
import type { Mutant } from './mutant.ts';

export const stalled_primary_mutants: readonly Mutant[] = [
  {
    name: 'hung-start-unproven',
    danger: 'A guest whose storage hangs soon after its start fails over to a replica that lacks its writes.',
    simulator: 'scenarios',
    scenario: 'start-hangs-after-writes',
    edits: [
      {
        file: 'src/node/local/mirror/unwritten-start.ts',
        find: 'return await isUnwritten();',
        replace: 'return true;',
      },
    ],
  },
  {
    name: 'hung-start-keeps-secondary-out',
    danger: 'A guest that was started on hung storage stays down beside a replica that has every write.',
    simulator: 'scenarios',
    scenario: 'start-on-hung-storage',
    edits: [
      {
        file: 'src/node/local/guests/instance.ts',
        find: 'if (boot.proof) watchStart(world, instance, boot.proof);',
        replace: '',
      },
    ],
  },
  {
    name: 'stuck-guest-keeps-network',
    danger: 'The kernel still sends the packets of a guest that runs elsewhere.',
    simulator: 'scenarios',
    scenario: 'hung-primary',
    edits: [
      { file: 'src/drivers/hypervisor/storage-hangs.ts', find: 'await process.disconnect();', replace: '' },
    ],
  },
  {
    name: 'stuck-guest-unproven',
    danger: 'A failed kill counts as evidence.',
    simulator: 'scenarios',
    scenario: 'hung-primary',
    edits: [
      {
        file: 'src/node/local/mirror/hung-primary.ts',
        find: 'if (guest.is_isolated) return true;',
        replace: 'return true;',
      },
    ],
  },
  {
    name: 'stuck-guest-keeps-gate',
    danger: 'The sockets of a killed guest still reach its secondary.',
    simulator: 'scenarios',
    scenario: 'hung-primary',
    edits: [
      { file: 'src/node/local/mirror/hung-primary.ts', find: 'await holdGates(world, uuid);', replace: '' },
    ],
  },
  {
    name: 'stuck-guest-is-overwritten',
    danger: 'A late write of the killed process damages a replica after its resync.',
    simulator: 'scenarios',
    scenario: 'hung-primary',
    edits: [
      {
        file: 'src/node/local/mirror/guest-here.ts',
        find: 'guest.epoch !== awaited',
        replace: "guest.epoch !== awaited && guest.state !== 'killed'",
      },
    ],
  },
  {
    name: 'stuck-guest-not-held',
    danger: 'The watchdog resets a host for a process that can do no harm.',
    simulator: 'scenarios',
    scenario: 'hung-primary-loses-lease',
    edits: [{ file: 'src/drivers/hypervisor/storage-hangs.ts', find: 'await process.hold();', replace: '' }],
  },
  {
    name: 'hung-guest-not-held',
    danger: 'A hung guest is killed when the lease expires, and its host is reset.',
    simulator: 'scenarios',
    scenario: 'hung-primary-loses-lease',
    edits: [
      {
        file: 'src/node/cluster/lease/start.ts',
        find: 'isReplicated(state',
        replace: 'false && isReplicated(state',
      },
    ],
  },
  {
    name: 'hang-blamed-on-secondary',
    danger: 'The only usable replica is marked as out of sync.',
    simulator: 'scenarios',
    scenario: 'hung-primary',
    edits: [{ file: 'src/node/local/mirror/loop.ts', find: '!guest.is_blocked', replace: 'true' }],
  },
  {
    name: 'hang-has-no-limit',
    danger: 'Slow storage restarts its guests.',
    simulator: 'scenarios',
    scenario: 'hung-primary',
    edits: [
      {
        file: 'src/node/cluster/ha/planner/symptoms/stalled-primary.ts',
        find: "stall === 'stalled'",
        replace: 'false',
      },
    ],
  },
  {
    name: 'hang-not-checked-again',
    danger: 'A guest whose storage has returned is restarted.',
    simulator: 'scenarios',
    scenario: 'hung-primary-returns-late',
    edits: [{ file: 'src/node/local/mirror/hung-primary.ts', find: 'if_hung && !hangs', replace: 'false' }],
  },
  {
    name: 'hang-kills-without-replica',
    danger: 'A guest is killed although it can start nowhere.',
    simulator: 'scenarios',
    scenario: 'hung-secondary-then-primary',
    edits: [
      { file: 'src/config/ha/protected.ts', find: '[currentNodes(mirror)]', replace: '[mirror.nodes]' },
    ],
  },
  {
    name: 'hang-ignores-policy',
    danger: 'A guest is restarted while its repair is suspended.',
    simulator: 'scenarios',
    scenario: 'stalled-primary-suspended',
    edits: [
      {
        file: 'src/node/cluster/ha/planner/hindrances.ts',
        find: '    mayFailOver,',
        replace: '',
      },
    ],
  },
  {
    name: 'full-ignores-policy',
    danger: 'A guest migrates while its repair is suspended.',
    simulator: 'scenarios',
    scenario: 'stalled-primary-suspended',
    edits: [
      {
        file: 'src/node/cluster/ha/planner/hindrances.ts',
        find: "policyAllows(permitsMigration, 'a migration'),",
        replace: '',
      },
    ],
  },
  {
    name: 'full-moves-to-no-more-space',
    danger: 'A guest migrates between two nodes that both refuse its writes.',
    simulator: 'scenarios',
    scenario: 'full-primary',
    edits: [
      {
        file: 'src/node/cluster/ha/planner/symptoms/stalled-primary.ts',
        find: 'free_mib > (freeFor(world, disk, owner) ?? 0)',
        replace: 'true',
      },
    ],
  },
];
