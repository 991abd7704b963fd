/**
 * Mutants (deliberate bugs that a simulator must detect) that break the rule that nothing deletes the last
 * good copy of a disk (docs/internals/deletion.md).
 */
import type { Mutant } from './mutant.ts';

const guard = 'src/node/base/host/volume-guard.ts';
const rule = 'src/config/copies/rule.ts';
const secondary = 'src/config/copies/secondary.ts';
const volumes = 'src/config/copies/volumes.ts';

/** Each clause of the rule for giving up a copy has a mutant here. */
const rule_mutants: readonly Mutant[] = [
  {
    name: 'loss-needs-no-answer',
    danger: 'The source of a move deletes its disks although the target is dead.',
    simulator: 'scenarios',
    scenario: 'move-target-dies-after-start',
    edits: [
      {
        file: rule,
        find: "return 'cannot be checked: its node was lost or does not answer';",
        replace: 'return null;',
      },
    ],
  },
  {
    name: 'loss-accepts-a-problem',
    danger: 'The source of a move deletes its disks although the target has answered that they are missing.',
    simulator: 'scenarios',
    scenario: 'move-target-volume-vanishes',
    edits: [{ file: rule, find: '  if (answer.problem !== null) return answer.problem;\n', replace: '' }],
  },
  {
    name: 'loss-accepts-an-earlier-generation',
    danger: 'A replica is deleted although the only other one has been replaced with an earlier copy.',
    simulator: 'scenarios',
    scenario: 'stale-replica-beside-old-primary',
    edits: [{ file: rule, find: 'answer.generation < survivor.generation', replace: 'false' }],
  },
  {
    name: 'loss-ignores-a-failure',
    danger: 'A replica is deleted although the only other one is recorded as failed.',
    simulator: 'scenarios',
    scenario: 'stale-replica-beside-failed-primary',
    edits: [
      {
        file: 'src/config/copies/survivors.ts',
        find: 'node === owner && mirror.own_failed ? failure : null',
        replace: 'null',
      },
    ],
  },
  {
    name: 'resync-ignores-a-difference',
    danger: 'After a crash of the guest, a resync overwrites the good replica with the damaged one.',
    simulator: 'scenarios',
    scenario: 'difference-then-guest-crashes',
    edits: [
      { file: secondary, find: 'contested, differs],', replace: 'contested],' },
      { file: 'src/node/local/mirror/decide.ts', find: 'view.is_protected && ', replace: 'false && ' },
      {
        file: 'src/node/local/mirror/loop.ts',
        find: '!recordedDifference(state, disks[0].instance)',
        replace: 'true',
      },
    ],
  },
  {
    name: 'drop-ignores-a-difference',
    danger: 'A conversion copies the damaged replica, and deletes the good one.',
    simulator: 'scenarios',
    scenario: 'difference-then-conversion',
    edits: [{ file: secondary, find: 'failed, differsOnline],', replace: 'failed],' }],
  },
  {
    name: 'permit-not-checked-again',
    danger: 'A deletion that had to wait acts on a permit whose proof is long out of date.',
    simulator: 'scenarios',
    scenario: 'stale-replica-deletion-is-late',
    edits: [{ file: guard, find: '          if (!permit.holds()) return false;\n', replace: '' }],
  },
  {
    name: 'loss-accepts-a-later-owner',
    danger: 'A host that has missed later moves takes the empty target of one of them for the current disk.',
    simulator: 'scenarios',
    scenario: 'move-source-misses-later-moves',
    edits: [{ file: rule, find: 'answer.owner_epoch > loss.owner_epoch', replace: 'false' }],
  },
  {
    name: 'move-taken-as-a-removal',
    danger: 'The deletion at the end of a move is taken for a loss that the user has asked for.',
    simulator: 'scenarios',
    scenario: 'move-target-dies-after-start',
    edits: [
      {
        file: volumes,
        find: '  return survivorsAmong(state, all, node);\n',
        replace: "  return purpose === 'removal' ? here : survivorsAmong(state, all, node);\n",
      },
    ],
  },
  {
    name: 'conversion-taken-as-a-removal',
    danger: 'The former disks of a conversion are deleted as if the user had removed their successors.',
    simulator: 'scenarios',
    scenario: 'conversion-primary-dies-after-switch',
    edits: [
      {
        file: volumes,
        find: "if (former === undefined) return { kind: 'empty' };",
        replace: "if (disk === undefined) return { kind: 'asked' };",
      },
    ],
  },
];

export const deletion_mutants: readonly Mutant[] = [
  ...rule_mutants,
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
        find: 'own === hash ? null',
        replace: 'own === hash || length > 0 ? null',
      },
    ],
  },
];
