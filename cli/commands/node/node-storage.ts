/**
 * `skein node list-storage`, `modify-storage`, `repair-storage` and `volumes`, which follow the commands of
 * gnt-node.
 */

import type { Command } from 'commander';
import type { FieldDefinition } from '../../../src/node/services/api/api-types.ts';
import { parseYesNo } from '../../options/key-values.ts';
import { formatCell } from '../../output/fields.ts';
import { parseUnit } from '../../output/list.ts';
import { type Column, formatTable } from '../../output/table.ts';
import { addExamples } from '../../runtime/examples.ts';
import { exit_status, usageError } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

interface TableOptions extends SubmitOptions {
  readonly headers: boolean;
  readonly separator?: string;
  readonly units?: string;
  readonly output?: string;
  readonly storageType?: string;
}

type Titles = readonly (readonly [name: string, title: string, kind: FieldDefinition['kind']])[];

const storage_fields: Titles = [
  ['node', 'Node', 'text'],
  ['type', 'Type', 'text'],
  ['name', 'Name', 'text'],
  ['size', 'Size', 'unit'],
  ['used', 'Used', 'unit'],
  ['free', 'Free', 'unit'],
  ['allocatable', 'Allocatable', 'bool'],
];
const volume_fields: Titles = [
  ['node', 'Node', 'text'],
  ['phys', 'PhysDev', 'text'],
  ['vg', 'VG', 'text'],
  ['name', 'Name', 'text'],
  ['size', 'Size', 'unit'],
  ['instance', 'Instance', 'text'],
];

function addTableOptions(command: Command): Command {
  return command
    .argument('[nodes...]')
    .option('-o, --output <fields>', 'columns to show: a,b replaces the defaults, +a,b adds to them')
    .option('--no-headers', 'omit the column headers')
    .option('--separator <text>', 'separate fields with this text instead of aligning them')
    .option('--units <unit>', 'unit of sizes: h (human-readable), m, g or t');
}

function chosenFields(known: Titles, output: string | undefined): readonly FieldDefinition[] {
  const usual = known.map(([name]) => name);
  const asked = (output ?? '').replace(/^\+/, '').split(',').filter(Boolean);
  const names = output === undefined ? usual : output.startsWith('+') ? [...usual, ...asked] : asked;
  return names.map((wanted) => {
    const found = known.find(([name]) => name === wanted);
    if (found === undefined) throw usageError(`unknown field "${wanted}"`, usual.join(','));
    const [name, title, kind] = found;
    return { name, title, kind, doc: '' };
  });
}

/** Runs the query opcode as a job, and prints its result as a table. */
function printTable(
  session: Session,
  op: { readonly OP_ID: string; readonly [key: string]: unknown },
  known: Titles,
  options: TableOptions,
) {
  const separator = options.separator ?? null;
  const unit = parseUnit(options.units, separator !== null);
  const chosen = chosenFields(known, options.output);
  const asked = { ...op, output_fields: chosen.map(({ name }) => name) };
  return submitJobs(session, [[asked]], options, {
    onSuccess({ ops }) {
      const columns = chosen.map(
        ({ title, kind }): Column => ({ title, align: kind === 'unit' ? 'right' : 'left' }),
      );
      const rows = (ops[0]!.result as readonly (readonly unknown[])[]).map((row) =>
        row.map((value, at) => formatCell(chosen[at]!, [0, value], { unit, verbose: false })),
      );
      session.printLines(formatTable(columns, rows, { headers: options.headers, separator }));
    },
  });
}

export function registerNodeStorage(node: Command, wrap: Wrap): void {
  addTableOptions(addExamples(node.command('list-storage'), 'skein node list-storage n1'))
    .description(
      'list the storage directories, volume groups or physical volumes of nodes and their free space',
    )
    .option(
      '-t, --storage-type <type>',
      'file, sharedfile, lvm-vg or lvm-pv (default: that of the first enabled disk template)',
    )
    .action(
      wrap((session, nodes: string[], options: TableOptions) => {
        const op = { OP_ID: 'OP_NODE_QUERY_STORAGE', nodes, storage_type: options.storageType ?? null };
        return printTable(session, op, storage_fields, options);
      }),
    );
  addTableOptions(addExamples(node.command('volumes'), 'skein node volumes n1'))
    .description('list the logical volumes of nodes, with their devices and instances')
    .action(
      wrap((session, nodes: string[], options: TableOptions) =>
        printTable(session, { OP_ID: 'OP_NODE_QUERYVOLS', nodes }, volume_fields, options),
      ),
    );
  const unit = (name: string) =>
    addSubmitOptions(node.command(name)).argument('<node>').argument('<storage-type>').argument('<name>');
  addExamples(unit('modify-storage'), 'skein node modify-storage --allocatable no n1 lvm-pv /dev/sdb1')
    .description('allow or forbid new disks on an LVM physical volume')
    .option('--allocatable <yes|no>', 'whether it accepts new disks')
    .action(
      wrap(
        async (
          session,
          node_name: string,
          storage_type: string,
          name: string,
          options: SubmitOptions & { readonly allocatable?: string },
        ) => {
          if (options.allocatable === undefined) {
            session.terminal.err('no changes were given\n');
            return exit_status.ok;
          }
          const changes = { allocatable: parseYesNo(options.allocatable, '--allocatable') };
          const op = { OP_ID: 'OP_NODE_MODIFY_STORAGE', node_name, storage_type, name, changes };
          return submitJobs(session, [[op]], options);
        },
      ),
    );
  addExamples(unit('repair-storage'), 'skein node repair-storage n1 lvm-vg xenvg')
    .description('remove missing physical volumes from an LVM volume group')
    .option('--ignore-consistency', 'delete the logical volumes that are partly on a missing physical volume')
    .action(
      wrap(
        (
          session,
          node_name: string,
          storage_type: string,
          name: string,
          options: SubmitOptions & { readonly ignoreConsistency?: boolean },
        ) => {
          const op = { OP_ID: 'OP_REPAIR_NODE_STORAGE', node_name, storage_type, name };
          return submitJobs(
            session,
            [[{ ...op, ignore_consistency: options.ignoreConsistency === true }]],
            options,
          );
        },
      ),
    );
}
