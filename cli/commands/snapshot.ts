/** `skein snapshot`: the disks of an instance at one instant. */

import type { Command } from 'commander';
import { addListFields, addListOptions, type ListOptions, printList } from '../output/list.ts';
import { confirm } from '../runtime/confirm.ts';
import { addExamples } from '../runtime/examples.ts';
import type { Register, Wrap } from '../runtime/register.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../runtime/submit.ts';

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

function registerList(parent: Command, wrap: Wrap): void {
  addListOptions(addExamples(parent.command('list'), 'skein snapshot list -o +description web1'))
    .description('list snapshots, oldest first')
    .argument('[instances...]')
    .action(
      wrap(async (session, names: string[], options: ListOptions) => {
        if (names.length === 0 || options.filter) return printList(session, 'snapshot', names, options);
        const instances = await Promise.all(names.map((name) => session.queryOne('instance', name)));
        const filter = ['|', ...instances.map(({ name }) => ['=', 'instance', name])];
        return printList(session, 'snapshot', [], options, filter);
      }),
    );
  addListFields(parent, wrap, 'snapshot');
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
        await confirm(session.terminal, loss, options.force === true);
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
        await confirm(session.terminal, loss, options.force === true);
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
