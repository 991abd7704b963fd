/** `skein device`: lists the hosts' PCI and USB devices, and manages their pools. */

import type { Command } from 'commander';
import { collect } from '../../options/collect.ts';
import { addInfo } from '../../output/info-command.ts';
import { addListFields, addListOptions, type ListOptions, printList } from '../../output/list.ts';
import { formatTable } from '../../output/table.ts';
import { addExamples } from '../../runtime/examples.ts';
import { type ExitStatus, usageError } from '../../runtime/exit-status.ts';
import type { Register, Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

const titles = ['Device', 'ID', 'Model', 'Pool', 'Instance', 'Problem'];

async function list(
  session: Session,
  nodes: readonly string[],
  { headers, separator }: ListOptions,
): Promise<void> {
  const { devices, unanswered } = await session.call('devices.list', { nodes: [...nodes] });
  for (const { node, error } of unanswered)
    session.terminal.err(`WARNING: cannot list the devices of ${node}: ${error}\n`);
  if (session.globals.json) return session.printJson(devices);
  const rows = devices.map(({ node, address, id, model, serial, pool, instance, problem }) => [
    `${node}:${address}`,
    id,
    serial === null ? model : `${model} (${serial})`,
    pool ?? '-',
    instance ?? '-',
    problem ?? '-',
  ]);
  const columns = titles.map((title) => ({ title, align: 'left' as const }));
  session.printLines(formatTable(columns, rows, { headers, separator: separator ?? null }));
}

interface AddOptions extends SubmitOptions {
  readonly tied?: boolean;
  readonly interchangeable?: boolean;
}

function add(
  session: Session,
  pool_name: string,
  devices: readonly string[],
  options: AddOptions,
): Promise<ExitStatus> {
  const { tied = false, interchangeable = false } = options;
  if (tied && interchangeable)
    throw usageError('--tied and --interchangeable cannot be used together', 'only one of them');
  const op = { OP_ID: 'OP_DEVICE_POOL_ADD', pool_name, devices, ...((tied || interchangeable) && { tied }) };
  return submitJobs(session, [[op]], options);
}

interface ModifyOptions extends SubmitOptions {
  readonly add?: readonly string[];
  readonly remove?: readonly string[];
}

function modify(session: Session, pool_name: string, options: ModifyOptions): Promise<ExitStatus> {
  const { add: add_devices, remove: remove_devices } = options;
  if (!add_devices && !remove_devices)
    throw usageError(
      `nothing to change on ${pool_name}: no option was given`,
      '--add NODE:ADDRESS or --remove NODE:ADDRESS',
    );
  const changes = { ...(add_devices && { add_devices }), ...(remove_devices && { remove_devices }) };
  return submitJobs(session, [[{ OP_ID: 'OP_DEVICE_POOL_SET_PARAMS', pool_name, ...changes }]], options);
}

function registerPools(pool: Command, wrap: Wrap): void {
  addSubmitOptions(
    addExamples(
      pool.command('add').alias('create'),
      {
        note: 'A GPU on each of two nodes',
        line: 'skein device pool add l4 n1:0000:41:00.0 n2:0000:41:00.0',
      },
      { note: 'A USB dongle', line: 'skein device pool add license n1:usb-1-2' },
    ),
  )
    .description('create a pool, and take its devices from their hosts')
    .argument('<new-name>')
    .argument('<devices...>', 'each is NODE:ADDRESS, as `skein device list` shows it')
    .option(
      '--tied',
      'an instance always gets the same device (default for storage controllers and USB devices)',
    )
    .option(
      '--interchangeable',
      'an instance gets any free device, and can fail over (default for other devices)',
    )
    .action(wrap(add));
  addSubmitOptions(addExamples(pool.command('modify'), 'skein device pool modify --add n3:0000:41:00.0 l4'))
    .description('add devices to a pool, or give them back to their hosts')
    .argument('<device-pool>')
    .option('--add <device>', 'add a device, or try a withdrawn one again; can be repeated', collect)
    .option('--remove <device>', 'remove a device; can be repeated', collect)
    .action(wrap(modify));
  addSubmitOptions(addExamples(pool.command('remove').alias('delete'), 'skein device pool remove l4'))
    .description('remove a pool that no instance uses, and give its devices back to their hosts')
    .argument('<device-pool>')
    .action(
      wrap((session, pool_name: string, options: SubmitOptions) =>
        submitJobs(session, [[{ OP_ID: 'OP_DEVICE_POOL_REMOVE', pool_name }]], options),
      ),
    );
  addListOptions(addExamples(pool.command('list'), 'skein device pool list'))
    .description('list device pools')
    .argument('[device-pools...]')
    .action(
      wrap((session, names: string[], options: ListOptions) =>
        printList(session, 'device_pool', names, options),
      ),
    );
  addListFields(pool, wrap, 'device_pool');
  addInfo(pool, wrap, { noun: 'device pool', example: 'l4', from: 'device_pool' });
}

export const register: Register = (program, wrap) => {
  const device = program.command('device').description('pass PCI and USB devices through to instances');
  addExamples(device.command('list'), 'skein device list')
    .description("list the nodes' PCI and USB devices, and why a guest cannot get them")
    .argument('[nodes...]')
    .option('--no-headers', 'do not print column headers')
    .option('--separator <text>', 'separate the columns with this text instead of aligning them')
    .action(wrap(list));
  registerPools(
    device.command('pool').description('manage the pools from which instances get devices'),
    wrap,
  );
};
