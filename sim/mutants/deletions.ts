/**
 * Mutants (deliberate bugs that a simulator must detect) that break the rule that nothing deletes the last
 * good copy of a disk (docs/internals/deletion.md).
 */
import type { Mutant } from './mutant.ts';

const guard = 'src/node/base/host/volume-guard.ts';

export const deletion_mutants: readonly Mutant[] = [
  {
    name: 'leftover-decided-once',
    danger: 'The clean-up after a migration deletes a disk that has migrated back during its lookup.',
    simulator: 'scenarios',
    scenario: 'returned-disk-slow-lookup',
    edits: [{ file: guard, find: '        if (!permit.holds()) return false;\n', replace: '' }],
  },
  {
    name: 'disk-received-during-its-deletion',
    danger: 'A disk migrates back while it is being deleted, and the deletion takes the new volume.',
    simulator: 'scenarios',
    scenario: 'returned-disk-slow-removal',
    edits: [
      {
        file: guard,
        find: 'turns.take(disk.uuid, () => driver.create(disk))',
        replace: 'driver.create(disk)',
      },
    ],
  },
  {
    name: 'replaced-replica-not-kept',
    danger: 'A replaced replica is deleted while its successor is still empty.',
    simulator: 'scenarios',
    scenario: 'mirror-stopped-replaced',
    edits: [
      {
        file: 'src/ops/opcodes/disk/instance-replace-disks.ts',
        find: 'const keeps = !given.early_release &&',
        replace: 'const keeps = given.early_release &&',
      },
    ],
  },
  {
    name: 'rebuilt-replica-not-kept',
    danger: 'A secondary replica that is rebuilt in place is deleted while its successor is still empty.',
    simulator: 'scenarios',
    scenario: 'mirror-rebuilt-primary-lost',
    edits: [
      {
        file: 'src/config/disks/aside-replicas.ts',
        find: "if (status === 'released' || mirror === undefined) return true;",
        replace: "if (status !== 'leaving' || mirror === undefined) return true;",
      },
    ],
  },
  {
    name: 'kept-replica-deleted-by-its-host',
    danger: 'A host deletes a stale DRBD replica although the log says that it is kept.',
    simulator: 'scenarios',
    scenario: 'drbd-kept-replica-recovered',
    edits: [
      { file: 'src/config/disks/kept-replicas.ts', find: ' && !isKeptOn(mirror, node);', replace: ';' },
    ],
  },
  {
    name: 'kept-replica-dropped-at-the-next-change',
    danger: 'A replica that is kept is forgotten, and deleted, when the replicas change once more.',
    simulator: 'scenarios',
    scenario: 'mirror-kept-replica-recovered',
    edits: [
      {
        file: 'src/config/disks/apply-kept.ts',
        find: 'keep === undefined ? [] : (mirror.kept ?? [])',
        replace: '(mirror.kept ?? []).slice(0, 0)',
      },
    ],
  },
  {
    name: 'kept-replica-started-unasked',
    danger: 'Automatic repair starts a guest from a kept replica, which lacks acknowledged writes.',
    simulator: 'scenarios',
    scenario: 'mirror-kept-replica-recovered',
    edits: [
      {
        file: 'src/config/ha/protected.ts',
        find: '[currentNodes(mirror)]',
        replace: '[[...mirror.in_sync, ...(mirror.kept ?? []).map(({ node }) => node)]]',
      },
      {
        file: 'src/config/instances/apply-instance.ts',
        find: 'if (command.from_kept === true)',
        replace: "if (draft.get('disks', before.disks[0] ?? '')?.mirror?.stale?.includes(node.uuid))",
      },
    ],
  },
  {
    name: 'stopped-replica-not-copied',
    danger: 'The new replica of a stopped instance is recorded as in sync without its data.',
    simulator: 'scenarios',
    scenario: 'mirror-stopped-replaced',
    edits: [
      {
        file: 'src/node/local/mirror/stopped-copy.ts',
        find: '(await isHoleHere(offset, length)) && (await isHoleThere(offset, length))',
        replace: '(await isHoleHere(offset, length)) || length > 0',
      },
    ],
  },
];
