/** `skein instance rename|reinstall|move|change-group`, as gnt-instance's. */
import type { Command } from 'commander';
import type { OpInput } from '../../../src/config/model.ts';
import { collect } from '../../options/collect.ts';
import {
  addOsParameterOptions,
  type OsParameterOptions,
  osParametersOf,
} from '../../options/os-parameters.ts';
import { parseDuration } from '../../options/sizes.ts';
import { confirm } from '../../runtime/confirm.ts';
import { usageError } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import { addSubmitOptions, childJobs, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';
import { addSelectOptions, runOnAll, type SelectOptions, selectorOf } from './instance-run.ts';

interface ReinstallOptions extends SelectOptions, OsParameterOptions {
  readonly force?: boolean;
  readonly osType?: string;
  readonly forceVariant?: boolean;
}

export function reinstallOp(name: string, options: ReinstallOptions): OpInput {
  return {
    OP_ID: 'OP_INSTANCE_REINSTALL',
    instance_name: name,
    ...(options.osType === undefined ? {} : { os_type: options.osType }),
    ...(options.forceVariant ? { force_variant: true } : {}),
    ...osParametersOf(options),
  };
}

interface MoveOptions extends SubmitOptions {
  readonly force?: boolean;
  readonly node?: string;
  readonly shutdownTimeout?: string;
  readonly compress?: string;
  readonly ignoreConsistency?: boolean;
  readonly ignoreIpolicy?: boolean;
}

export function moveOp(name: string, options: MoveOptions): OpInput {
  if (options.node === undefined)
    throw usageError(`no node was given for ${name} to go to`, `skein instance move -n NODE ${name}`);
  return {
    OP_ID: 'OP_INSTANCE_MOVE',
    instance_name: name,
    target_node: options.node,
    ...(options.shutdownTimeout === undefined
      ? {}
      : { shutdown_timeout: parseDuration(options.shutdownTimeout, '--shutdown-timeout') }),
    ...(options.compress === undefined ? {} : { compress: options.compress }),
    ...(options.ignoreConsistency ? { ignore_consistency: true } : {}),
    ...(options.ignoreIpolicy ? { ignore_ipolicy: true } : {}),
  };
}

interface ChangeGroupOptions extends SubmitOptions {
  readonly to?: readonly string[];
  readonly iallocator?: string;
}

export function registerInstanceRemake(parent: Command, wrap: Wrap): void {
  addSubmitOptions(parent.command('rename'))
    .description('give a stopped instance another name')
    .argument('<instance>')
    .argument('<new-name>')
    .option('--name-check', 'look the name up first')
    .option('--ip-check', 'see that nobody answers at its address')
    .action(
      wrap(
        (
          session,
          name: string,
          new_name: string,
          options: SubmitOptions & { readonly nameCheck?: boolean; readonly ipCheck?: boolean },
        ) => {
          const op = {
            ...{ OP_ID: 'OP_INSTANCE_RENAME', instance_name: name, new_name },
            ...(options.nameCheck ? { name_check: true } : {}),
            ...(options.ipCheck ? { ip_check: true } : {}),
          };
          return submitJobs(session, [[op]], options);
        },
      ),
    );
  addOsParameterOptions(addSelectOptions(parent.command('reinstall')), 'for this installation', true)
    .description('run the OS definition again on the disks of stopped instances: what is on them is lost')
    .argument('[instances...]')
    .option('-f, --force', 'do not ask')
    .option('-o, --os-type <os>', 'another OS definition, NAME or NAME+VARIANT')
    .option('--force-variant', 'take an OS variant that is not listed')
    .action(
      wrap(async (session, names: string[], options: ReinstallOptions) => {
        const [first] = names;
        if (
          first !== undefined &&
          names.length === 1 &&
          selectorOf(options) === 'instance' &&
          !options.force &&
          !options.forceMultiple
        ) {
          const { name } = await session.queryOne('instance', first);
          const loss = `This will reinstall instance ${name}: what is on its disks is lost.`;
          await confirm(session.terminal, loss, false);
        }
        return runOnAll(session, 'reinstall', names, options, (name) => reinstallOp(name, options));
      }),
    );
  addSubmitOptions(parent.command('change-group'))
    .description('take it to a node of another node group, while it runs if it can')
    .argument('<instance>')
    .option('--to <group>', 'this one; repeat for more to choose from; left out: any other', collect)
    .option('-I, --iallocator <name>', 'hail chooses the node, the default')
    .option('--early-release', 'accepted for Ganeti’s sake')
    .action(
      wrap((session, name: string, options: ChangeGroupOptions) => {
        const op = {
          ...{ OP_ID: 'OP_INSTANCE_CHANGE_GROUP', instance_name: name },
          ...(options.to === undefined ? {} : { target_groups: options.to }),
          ...(options.iallocator === undefined ? {} : { iallocator: options.iallocator }),
        };
        return submitJobs(session, [[op]], options, { left: childJobs });
      }),
    );
  addSubmitOptions(parent.command('move'))
    .description('stop it, copy its file disks to another node, and start it there')
    .argument('<instance>')
    .option('-n, --node <node>', 'where it goes')
    .option('-f, --force', 'do not ask')
    .option('--shutdown-timeout <time>', 'how long the guest may take (2m)')
    .option('--compress <how>', 'none or gzip: of the data on their way')
    .option('--ignore-consistency', 'accepted for Ganeti’s sake')
    .option('--ignore-ipolicy', 'beyond the limits of the other group’s instance policy')
    .action(
      wrap(async (session, name: string, options: MoveOptions) => {
        const op = moveOp(name, options);
        if (!options.force) {
          const { name: instance } = await session.queryOne('instance', name);
          const loss = `This will stop instance ${instance} while its disks are copied to node ${options.node}.`;
          await confirm(session.terminal, loss, false);
        }
        return submitJobs(session, [[op]], options);
      }),
    );
}
