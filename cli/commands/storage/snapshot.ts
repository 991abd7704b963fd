/** `skein snapshot`: takes, lists, rolls back and removes snapshots of an instance's disks. */

import type { Command } from 'commander';
import { printQueried } from '../../output/info-command.ts';
import { addListFields, addListOptions, type ListOptions, printList } from '../../output/list.ts';
import { confirm } from '../../runtime/confirm.ts';
import { addExamples } from '../../runtime/examples.ts';
import type { ExitStatus } from '../../runtime/exit-status.ts';
import type { Register, Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

interface CreateOptions extends SubmitOptions {
  readonly description?: string;
  readonly freeze: boolean;
}

interface ForceOptions extends SubmitOptions {
  readonly force?: boolean;
}

function registerCreate(parent: Command, wrap: Wrap): void {
  addSubmitOptions(
    addExamples(parent.command('create').alias('add'), 'skein snapshot create web1 before-upgrade'),
  )
    .description('take a snapshot of all disks of an instance, even while it runs')
    .argument('<instance>')
    .argument('[new-name]', 'default: snap-DATE-TIME')
    .option('--description <text>', 'a note that is stored with the snapshot')
    .option('--no-freeze', 'do not ask the guest agent to freeze the file systems')
    .action(
      wrap((session, instance_name: string, snapshot_name: string | undefined, options: CreateOptions) => {
        const { description, freeze } = options;
        const named = {
          ...(snapshot_name !== undefined && { snapshot_name }),
          ...(description && { description }),
        };
        return submitJobs(
          session,
          [[{ OP_ID: 'OP_SNAPSHOT_CREATE', instance_name, freeze, ...named }]],
          options,
        );
      }),
    );
}

/**
 * Returns the marks that any snapshot of these instances has. With `may_be_damaged` it may not show the disks
 * at one instant, and with `doubt` it was read from a doubtful replica.
 * @param instances the names of the instances, or undefined for all instances
 */
async function marksInUse(
  session: Session,
  instances: readonly unknown[] | undefined,
  stale: boolean,
): Promise<readonly string[]> {
  const marks = ['may_be_damaged', 'doubt'];
  const { data } = await session.call('query2', {
    what: 'snapshot',
    fields: ['instance', ...marks],
    filter: null,
    names: [],
    stale,
  });
  const rows = data.filter(([name]) => instances?.includes(name?.[1]) !== false);
  return marks.filter((_mark, at) => rows.some((row) => row[at + 1]?.[1]));
}

async function listSnapshots(session: Session, args: string[], options: ListOptions): Promise<ExitStatus> {
  const named =
    args.length === 0 || options.filter
      ? undefined
      : await Promise.all(args.map(async (name) => (await session.queryOne('instance', name)).name));
  const filter = named ? ['|', ...named.map((name) => ['=', 'instance', name])] : null;
  const beside = await marksInUse(session, named, options.stale === true);
  const status = await printList(session, 'snapshot', named ? [] : args, options, filter, beside);
  if (beside.includes('doubt'))
    session.terminal.err(
      'skein: a snapshot with a doubt was read from a replica that may have been damaged or out of date; keep an earlier one\n',
    );
  if (beside.includes('may_be_damaged'))
    session.terminal.err(
      'skein: a snapshot with may_be_damaged was copied from a running guest before feature level 4, and may hold later writes without earlier ones; take a new one\n',
    );
  return status;
}

function registerList(parent: Command, wrap: Wrap): void {
  addListOptions(addExamples(parent.command('list'), 'skein snapshot list -o +description web1'))
    .description('list snapshots, oldest first')
    .argument('[instances...]')
    .action(wrap(listSnapshots));
  addListFields(parent, wrap, 'snapshot');
  addExamples(parent.command('info').alias('show'), 'skein snapshot info web1 before-upgrade')
    .description('show the details of a snapshot')
    .argument('<instance>')
    .argument('<snapshot>')
    .action(
      wrap(async (session, instance: string, snapshot: string) => {
        const { name } = await session.queryOne('instance', instance);
        await printQueried(session, 'snapshot', [`${name}/${snapshot}`]);
      }),
    );
}

function registerRollback(parent: Command, wrap: Wrap): void {
  addSubmitOptions(addExamples(parent.command('rollback'), 'skein snapshot rollback web1 before-upgrade'))
    .description('return the disks of a stopped instance to a snapshot; later changes are lost')
    .argument('<instance>')
    .argument('<snapshot>')
    .option('-f, --force', 'do not ask for confirmation')
    .action(
      wrap(async (session, instance_name: string, snapshot_name: string, options: ForceOptions) => {
        const loss = `This will roll instance ${instance_name} back to snapshot ${snapshot_name}: all later changes on its disks will be lost.`;
        await confirm(session, loss, options.force === true);
        return submitJobs(
          session,
          [[{ OP_ID: 'OP_SNAPSHOT_ROLLBACK', instance_name, snapshot_name }]],
          options,
        );
      }),
    );
}

function registerRemove(parent: Command, wrap: Wrap): void {
  addSubmitOptions(
    addExamples(parent.command('remove').alias('delete'), 'skein snapshot remove web1 before-upgrade'),
  )
    .description('remove snapshots; the instance and its clones are not affected')
    .argument('<instance>')
    .argument('<snapshots...>')
    .option('-f, --force', 'do not ask for confirmation')
    .action(
      wrap(async (session, instance_name: string, names: string[], options: ForceOptions) => {
        const loss = `This will delete ${names.length > 1 ? 'snapshots' : 'snapshot'} ${names.join(', ')} of instance ${instance_name}.`;
        await confirm(session, loss, options.force === true);
        const ops = names.map((snapshot_name) => ({
          OP_ID: 'OP_SNAPSHOT_REMOVE',
          instance_name,
          snapshot_name,
        }));
        return submitJobs(session, [ops], options);
      }),
    );
}

export const register: Register = (program, wrap) => {
  const parent = program.command('snapshot').description('take, roll back and remove snapshots of instances');
  for (const add of [registerCreate, registerList, registerRollback, registerRemove]) add(parent, wrap);
};
