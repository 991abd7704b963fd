/** `skein instance`: its commands, each in a file of its own where it is more than a few lines. */

import type { Command } from 'commander';
import { addListOptions, type ListOptions, printList } from '../../output/list.ts';
import { addExamples } from '../../runtime/examples.ts';
import type { Register, Wrap } from '../../runtime/register.ts';
import { registerConsole } from './console.ts';
import { registerInstanceAdd } from './instance-add.ts';
import { registerBatchCreate } from './instance-batch.ts';
import { registerInstanceChange } from './instance-change.ts';
import { registerInstanceDisks } from './instance-disks.ts';
import { registerGrowDisk } from './instance-grow-disk.ts';
import { registerListParameters } from './instance-list-parameters.ts';
import { registerInstanceRemake } from './instance-remake.ts';
import { registerReplaceDisks } from './instance-replace-disks.ts';
import { registerInstanceRun } from './instance-run.ts';
import { registerInstanceShow } from './instance-show.ts';

function addList(parent: Command, wrap: Wrap): void {
  const words = parent.parent ? 'skein instance list' : 'skein list';
  const filtered = `${words} -o +be/vcpus 'status == "running"'`;
  addListOptions(
    addExamples(parent.command('list'), words, {
      note: 'List running instances with their CPUs',
      line: filtered,
    }),
  )
    .description('list instances')
    .argument('[instances...]', 'names, patterns with * and ?, or one filter (default: all)')
    .action(
      wrap((session, names: string[], options: ListOptions) =>
        printList(session, 'instance', names, options),
      ),
    );
}

/** `skein list`. */
export const registerShortList: Register = (program, wrap) => addList(program, wrap);

export const register: Register = (program, wrap, asked) => {
  const instance = program
    .command('instance')
    .description('create, start, stop and migrate virtual machines');
  if (asked === 'list') {
    addList(instance, wrap);
    return;
  }
  registerInstanceAdd(instance, wrap);
  registerBatchCreate(instance, wrap);
  addList(instance, wrap);
  registerListParameters(instance, wrap);
  registerInstanceShow(instance, wrap);
  registerInstanceRun(instance, wrap);
  registerGrowDisk(instance, wrap);
  registerReplaceDisks(instance, wrap);
  registerInstanceChange(instance, wrap);
  registerInstanceRemake(instance, wrap);
  registerInstanceDisks(instance, wrap);
  registerConsole(instance, wrap);
};
