/** `skein instance`: its commands, each in a file of its own where it is more than a few lines. */

import type { Command } from 'commander';
import { addListOptions, type ListOptions, printList } from '../../output/list.ts';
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

function addList(parent: Command, wrap: Wrap, name: string): void {
  addListOptions(parent.command(name))
    .description('table of instances; names may have * and ?')
    .argument('[instances...]')
    .action(
      wrap((session, names: string[], options: ListOptions) =>
        printList(session, 'instance', names, options),
      ),
    );
}

/** `skein list`. */
export const registerShortList: Register = (program, wrap) => addList(program, wrap, 'list');

export const register: Register = (program, wrap, asked) => {
  const instance = program.command('instance').description('virtual machines');
  if (asked === 'list') {
    addList(instance, wrap, 'list');
    return;
  }
  registerInstanceAdd(instance, wrap);
  registerBatchCreate(instance, wrap);
  addList(instance, wrap, 'list');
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
