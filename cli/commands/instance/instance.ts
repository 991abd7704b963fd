/** Registers the subcommands of `skein instance`, which are implemented in the other files of this folder. */

import type { Register } from '../../runtime/register.ts';
import { registerConsole } from './console.ts';
import { registerInstanceAdd } from './instance-add.ts';
import { registerBatchCreate } from './instance-batch.ts';
import { registerEnrollCertificates } from './instance-certificates.ts';
import { registerInstanceChange } from './instance-change.ts';
import { registerClone } from './instance-clone.ts';
import { registerInstanceDisks } from './instance-disks.ts';
import { registerEject } from './instance-eject.ts';
import { registerInstanceExport } from './instance-export.ts';
import { registerGrowDisk } from './instance-grow-disk.ts';
import { registerInstanceImport } from './instance-import.ts';
import { addList } from './instance-list.ts';
import { registerListParameters } from './instance-list-parameters.ts';
import { registerInstanceRemake } from './instance-remake.ts';
import { registerReplaceDisks } from './instance-replace-disks.ts';
import { registerInstanceRun } from './instance-run.ts';
import { registerInstanceShow } from './instance-show.ts';
import { registerLaunch } from './launch/launch-command.ts';

export const register: Register = (program, wrap) => {
  const instance = program
    .command('instance')
    .description('create, start, stop and migrate virtual machines');
  registerLaunch(instance, wrap);
  registerInstanceAdd(instance, wrap);
  registerInstanceImport(instance, wrap);
  registerClone(instance, wrap);
  registerInstanceExport(instance, wrap);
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
  registerEject(instance, wrap);
  registerEnrollCertificates(instance, wrap);
  registerConsole(instance, wrap);
};
