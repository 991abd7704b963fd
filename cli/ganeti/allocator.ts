/**
 * `gnt-debug iallocator`: prints an allocator request for this cluster, or the answer of the allocator
 * `hail`.
 */
import type { Command } from 'commander';
import type { OpInput } from '../../src/config/model.ts';
import { parseWhole } from '../options/key-values.ts';
import { parseSize } from '../options/sizes.ts';
import type { Wrap } from '../runtime/register.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../runtime/submit.ts';

type Options = SubmitOptions &
  Record<
    'dir' | 'mode' | 'memory' | 'disks' | 'nics' | 'vcpus' | 'evacMode' | 'spindleUse' | 'count',
    string
  > &
  Partial<Record<'iallocator' | 'diskTemplate' | 'tags' | 'targetGroups', string>>;

const listOf = (text = ''): readonly string[] => (text === '' ? [] : text.split(','));

function opOf(names: readonly string[], options: Options): OpInput {
  return {
    OP_ID: 'OP_TEST_ALLOCATOR',
    direction: options.dir,
    mode: options.mode,
    name: names[0],
    instances: names,
    iallocator: options.iallocator ?? null,
    memory: parseSize(options.memory, '--memory'),
    vcpus: parseWhole(options.vcpus, '--vcpus'),
    disk_template: options.diskTemplate ?? null,
    disks: listOf(options.disks).map((size) => ({ size: parseSize(size, '--disks') })),
    nics: listOf(options.nics).map(() => ({})),
    tags: listOf(options.tags),
    evac_mode: options.evacMode,
    target_groups: listOf(options.targetGroups),
    spindle_use: parseWhole(options.spindleUse, '--spindle-use'),
    count: parseWhole(options.count, '--count'),
  };
}

/** Adds the `iallocator` command to the `gnt-debug` program. */
export function addAllocatorCommand(debug: Command, wrap: Wrap): void {
  addSubmitOptions(debug.command('iallocator'))
    .alias('allocator')
    .description('print an allocator request for this cluster, or hail’s answer to it')
    .argument('<instances...>')
    .option('--dir <direction>', '`in` prints the request, `out` the answer', 'in')
    .option('-I, --iallocator <name>', 'hail')
    .option(
      '-m, --mode <mode>',
      'allocate, multi-allocate, allocate-secondary, relocate, node-evacuate or change-group',
      'relocate',
    )
    .option('--memory <size>', 'memory of the new instance', '128')
    .option('-p, --vcpus <n>', 'number of virtual CPUs', '1')
    .option('-t, --disk-template <template>', 'disk template')
    .option('--disks <sizes>', 'SIZE,…', '4096,4096')
    .option('--nics <nics>', 'MAC addresses, separated by commas; only their number matters', 'auto')
    .option('--tags <tags>', 'TAG,…')
    .option('--spindle-use <n>', 'spindle use of the instance', '1')
    .option('-o, --os-type <os>', 'accepted for compatibility with Ganeti; has no effect')
    .option('--count <n>', 'number of instances for multi-allocate', '2')
    .option('--evac-mode <mode>', 'primary-only, secondary-only or all', 'all')
    .option('--target-groups <groups>', 'target groups for change-group, separated by commas')
    .action(
      wrap((session, names: string[], options: Options) =>
        submitJobs(session, [[opOf(names, options)]], options, {
          onSuccess: ({ ops }) => session.print(String(ops[0]?.result)),
        }),
      ),
    );
}
