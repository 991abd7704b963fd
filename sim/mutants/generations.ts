/**
 * Mutants (deliberate bugs that a simulator must detect) in replica generations. A generation is a counter
 * stored with each disk replica, which reveals when the replica was replaced by an older copy
 * (docs/internals/mirror.md, "Replica generations").
 */
import type { Mutant } from './mutant.ts';

export const generation_mutants: readonly Mutant[] = [
  {
    name: 'generation-never-advances',
    danger: 'A copy from earlier in the same run passes for the replica.',
    simulator: 'scenarios',
    scenario: 'generation-old-primary',
    edits: [
      {
        file: 'src/node/local/mirror/generations/loop.ts',
        find: 'if (!has_credit ||',
        replace: 'if (true ||',
      },
    ],
  },
  {
    name: 'generation-not-advanced-at-stop',
    danger: 'A copy from just before a stop passes for the replica.',
    simulator: 'scenarios',
    scenario: 'generation-stopped',
    edits: [
      {
        file: 'src/node/local/mirror/generations/loop.ts',
        find: 'if (first === undefined) return stop();',
        replace: 'return stop();',
      },
    ],
  },
  {
    name: 'generation-advances-old-copy',
    danger: 'An earlier copy gets new generations until it looks current.',
    simulator: 'scenarios',
    scenario: 'generation-old-secondary',
    edits: [
      {
        file: 'src/node/local/mirror/generations/loop.ts',
        find: 'if (faultOf(found, recorded) !== null)',
        replace: 'if (faultOf(found, recorded) !== null) return recorded;\nif (false)',
      },
    ],
  },
  {
    name: 'generation-unchecked-at-start',
    danger: 'A guest starts on an earlier copy.',
    simulator: 'scenarios',
    scenario: 'generation-none-current',
    edits: [
      {
        file: 'src/node/local/guests/instance.ts',
        find: 'await needCurrentReplicas(world, instance);',
        replace: '',
      },
    ],
  },
  {
    name: 'generation-unchecked-by-secondary',
    danger: 'A replaced secondary gets only the blocks of a bitmap.',
    simulator: 'scenarios',
    scenario: 'generation-old-secondary',
    edits: [
      {
        file: 'src/node/local/mirror/follow.ts',
        find: 'await checkReplica(deps, await ready(from, ask), ask.generation)',
        replace: '(await ready(from, ask)) && null',
      },
    ],
  },
  {
    name: 'generation-unchecked-before-copy',
    danger: 'An earlier copy of a stopped instance overwrites the current replica.',
    simulator: 'scenarios',
    scenario: 'generation-unwritten',
    edits: [
      {
        file: 'src/node/local/mirror/stopped-loop.ts',
        find: 'await needCurrentReplicas(deps, instance);',
        replace: '',
      },
    ],
  },
  {
    name: 'generation-unchecked-before-replacement',
    danger: 'The only current replica is deleted.',
    simulator: 'scenarios',
    scenario: 'generation-stopped',
    edits: [
      {
        file: 'src/ops/opcodes/disk/instance-replace-disks.ts',
        find: 'await checkPrimaryReplicas(ctx, facts.uuid);',
        replace: '',
      },
      // The permit of the replacement compares the generation too.
      {
        file: 'src/config/copies/rule.ts',
        find: 'answer.generation < survivor.generation',
        replace: 'answer.generation < 0',
      },
    ],
  },
  {
    name: 'generation-of-any-replica',
    danger: 'The file of another replica passes if its number is high enough.',
    simulator: 'scenarios',
    scenario: 'generation-old-secondary',
    edits: [
      {
        file: 'src/node/local/mirror/generations/check.ts',
        find: 'found.id !== recorded.id',
        replace: 'false',
      },
    ],
  },
  {
    name: 'generation-must-be-equal',
    danger: 'A crash between storing and recording a generation makes a good replica look outdated.',
    simulator: 'scenarios',
    scenario: 'generation-ahead-of-log',
    edits: [
      {
        file: 'src/node/local/mirror/generations/check.ts',
        find: 'found.number < recorded.number',
        replace: 'found.number !== recorded.number',
      },
    ],
  },
  {
    name: 'generation-keeps-bitmap',
    danger: 'An outdated secondary is credited with what the bitmap omits.',
    simulator: 'scenarios',
    scenario: 'generation-old-secondary',
    edits: [
      { file: 'src/config/disks/apply-generations.ts', find: 'epoch, since: epoch,', replace: 'epoch,' },
    ],
  },
  {
    name: 'generation-falls-back-after-writes',
    danger: 'The former primary counts as current although the guest has written without it.',
    simulator: 'scenarios',
    scenario: 'generation-none-current',
    edits: [
      {
        file: 'src/node/local/mirror/prepare.ts',
        find: 'if (isUnwritten(world.state, disk)) return false;',
        replace: '',
      },
    ],
  },
  {
    name: 'generation-never-falls-back',
    danger: 'A guest stays down beside a replica that has every write.',
    simulator: 'scenarios',
    scenario: 'generation-unwritten',
    edits: [
      {
        file: 'src/config/disks/apply-generations.ts',
        find: 'if (isUnwritten(draft, each))',
        replace: 'if (false)',
      },
    ],
  },
  {
    name: 'generation-gives-up-unmounted-secondary',
    danger:
      'A secondary replica with every write is lost to a failover, because it was unmounted for a while.',
    simulator: 'scenarios',
    scenario: 'generation-secondary-unmounted',
    edits: [
      {
        file: 'src/node/local/mirror/generations/loop.ts',
        find: 'if (is_needless &&',
        replace: 'if (false &&',
      },
    ],
  },
  {
    name: 'generation-abandons-open-file',
    danger: 'The only current data is in a deleted file, and is lost when its guest ends.',
    simulator: 'scenarios',
    scenario: 'generation-rescued-from-open-file',
    edits: [
      {
        file: 'src/node/local/mirror/generations/loop.ts',
        find: 'await this.#rescueOpenFile(one);',
        replace: ';',
      },
    ],
  },
  {
    name: 'generation-fault-is-final',
    danger: 'A replica whose storage was mounted late is never used again.',
    simulator: 'scenarios',
    scenario: 'generation-late-mounts',
    edits: [
      {
        file: 'src/config/disks/apply-generations.ts',
        find: 'if (faultOn(disk.mirror, node))',
        replace: 'if (false)',
      },
    ],
  },
];
