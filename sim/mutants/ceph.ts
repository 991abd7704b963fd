/**
 * Mutants (deliberate bugs that a simulator must detect) in the fencing of Ceph clients
 * (docs/internals/fencing.md, "Ceph RBD"), and in the repair of guests that hang on Ceph.
 */
import type { Mutant } from './mutant.ts';

const file = 'src/drivers/storage/rbd/image-clients.ts';

export const ceph_mutants: readonly Mutant[] = [
  {
    name: 'rbd-blocklist-skipped',
    danger: 'A write of the failed host arrives late and overwrites what the new guest has written.',
    simulator: 'scenarios',
    scenario: 'rbd-host-lost',
    edits: [{ file, find: 'await blocklist(image, clients);', replace: '' }],
  },
  {
    name: 'rbd-migration-target-not-recorded',
    danger: 'A guest that arrived by migration is not blocklisted when its host fails.',
    simulator: 'scenarios',
    scenario: 'rbd-host-lost',
    edits: [
      {
        file: 'src/node/local/guests/migration.ts',
        find: 'await clientRecorder(world, opened)?.();',
        replace: ';',
      },
    ],
  },
  {
    name: 'rbd-stale-step-blocklists',
    danger:
      'A start that stalled and then continues cuts off the guest that has been started elsewhere since.',
    simulator: 'scenarios',
    scenario: 'rbd-stale-start',
    edits: [{ file, find: 'await confirm();', replace: '' }],
  },
  {
    name: 'rbd-return-taken-for-broken-path',
    danger: 'A guest is killed because Ceph returns to another host a moment earlier.',
    simulator: 'scenarios',
    scenario: 'rbd-fails-for-all-hosts',
    edits: [
      {
        file: 'src/ops/opcodes/disk/shared-storage.ts',
        find: 'result?.is_lasting === true',
        replace: 'result !== undefined',
      },
    ],
  },
  {
    name: 'rbd-dead-osd-restarts',
    danger: 'A guest is killed although its data is unavailable on every host.',
    simulator: 'scenarios',
    scenario: 'rbd-dead-osd',
    edits: [
      { file: 'src/drivers/storage/rbd/ceph-probe.ts', find: 'down.length === 0 ?', replace: 'true ?' },
    ],
  },
  {
    name: 'rbd-brief-cut-restarts',
    danger: 'A guest is killed for a fault that would have passed within a minute.',
    simulator: 'scenarios',
    scenario: 'rbd-host-loses-one-osd',
    edits: [
      {
        file: 'src/ops/opcodes/disk/shared-storage.ts',
        find: 'is_lasting ? problem : undefined',
        replace: 'problem',
      },
    ],
  },
  {
    name: 'rbd-target-not-probed',
    danger: 'A guest is killed for a host that has lost Ceph since its last report.',
    simulator: 'scenarios',
    scenario: 'rbd-outage-spreads',
    edits: [{ file: 'src/node/local/disks/disk.ts', find: 'if (verdict.problem)', replace: 'if (false)' }],
  },
  {
    name: 'rbd-probe-skips-osds',
    danger: 'A guest stays on a host that reaches the monitors, but not its data.',
    simulator: 'scenarios',
    scenario: 'rbd-host-loses-one-osd',
    edits: [{ file: 'src/drivers/storage/rbd/ceph-probe.ts', find: 'silent.length > 0', replace: 'false' }],
  },
  {
    name: 'rbd-stuck-guest-unproven',
    danger: 'A guest starts elsewhere while its killed process still reaches the network.',
    simulator: 'scenarios',
    scenario: 'rbd-guest-cannot-exit',
    edits: [
      {
        file: 'src/node/local/mirror/hung-primary.ts',
        find: 'if (guest.is_isolated) return true;',
        replace: 'if (guest.is_isolated || hasClients(instanceOf(arguments[0], uuid))) return true;',
      },
    ],
  },
];
