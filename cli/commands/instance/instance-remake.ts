/**
 * `skein instance rename`, `reinstall`, `move` and `change-group`, which follow the commands of gnt-instance.
 */

import type { Command } from 'commander';
import type { OpInput } from '../../../src/config/model.ts';
import { collect } from '../../options/collect.ts';
import { osParametersWithImage } from '../../options/image-options.ts';
import { addOsParameterOptions, type OsParameterOptions } from '../../options/os-parameters.ts';
import { parseDuration } from '../../options/sizes.ts';
import { confirm } from '../../runtime/confirm.ts';
import { addExamples } from '../../runtime/examples.ts';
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
    ...osParametersWithImage({ ...options, cloudInit: false }),
  };
}

interface MoveOptions extends SubmitOptions {
  readonly force?: boolean;
  readonly node: string;
  readonly shutdownTimeout?: string;
  readonly compress?: string;
  readonly ignoreConsistency?: boolean;
  readonly ignoreIpolicy?: boolean;
}

export function moveOp(name: string, options: MoveOptions): OpInput {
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
  readonly earlyRelease?: boolean;
  readonly iallocator?: string;
}

export function registerInstanceRemake(parent: Command, wrap: Wrap): void {
  addSubmitOptions(addExamples(parent.command('rename'), 'skein instance rename web1 web2'))
    .description('rename a stopped instance')
    .argument('<instance>')
    .argument('<new-name>')
    .option('--name-check', 'check that the new name resolves')
    .option('--ip-check', 'check that the address of the new name is not in use')
    .action(
      wrap(
        (
          session,
          name: string,
          new_name: string,
          options: SubmitOptions & { readonly nameCheck?: boolean; readonly ipCheck?: boolean },
        ) => {
          const op = {
            OP_ID: 'OP_INSTANCE_RENAME',
            instance_name: name,
            new_name,
            ...(options.nameCheck ? { name_check: true } : {}),
            ...(options.ipCheck ? { ip_check: true } : {}),
          };
          return submitJobs(session, [[op]], options);
        },
      ),
    );
  addOsParameterOptions(
    addSelectOptions(
      addExamples(parent.command('reinstall'), 'skein instance reinstall -o debootstrap+default web1'),
    ),
    true,
  )
    .description('reinstall the OS of stopped instances; all data on their disks is lost')
    .argument('[instances...]')
    .option('-f, --force', 'do not ask for confirmation')
    .option('-o, --os-type <os>', 'install this OS definition instead, NAME or NAME+VARIANT')
    .option('--image <image>', 'write this image of the catalog instead')
    .option('--force-variant', 'accept an OS variant that the OS definition does not list')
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
          const loss = `This will reinstall instance ${name}: all data on its disks will be lost.`;
          await confirm(session, loss, false);
        }
        return runOnAll(session, 'reinstall', names, options, (name) => reinstallOp(name, options));
      }),
    );
  addSubmitOptions(addExamples(parent.command('change-group'), 'skein instance change-group --to rack2 web1'))
    .description('move an instance to another node group, by live migration if possible')
    .argument('<instance>')
    .option(
      '--to <group>',
      'target group; can be repeated to offer a choice (default: any other group)',
      collect,
    )
    .option('-I, --iallocator <name>', 'allocator that chooses the node (default: hail)')
    .option(
      '--early-release',
      'delete the old replica at once, before the new one is in sync; this risks the data',
    )
    .action(
      wrap((session, name: string, options: ChangeGroupOptions) => {
        const op = {
          OP_ID: 'OP_INSTANCE_CHANGE_GROUP',
          instance_name: name,
          ...(options.to === undefined ? {} : { target_groups: options.to }),
          ...(options.earlyRelease ? { early_release: true } : {}),
          ...(options.iallocator === undefined ? {} : { iallocator: options.iallocator }),
        };
        return submitJobs(session, [[op]], options, { left: childJobs });
      }),
    );
  addSubmitOptions(addExamples(parent.command('move'), 'skein instance move -n n3 web1'))
    .description('stop an instance, copy its local disks to another node, and start it there')
    .argument('<instance>')
    .requiredOption('-n, --node <node>', 'node to move the instance to')
    .option('-f, --force', 'do not ask for confirmation')
    .option(
      '--shutdown-timeout <time>',
      'time for the guest to shut down before it is powered off (default: 2m)',
    )
    .option('--compress <how>', 'compression for the transfer: none or gzip')
    .option('--ignore-consistency', 'accepted for compatibility with Ganeti; has no effect')
    .option('--ignore-ipolicy', 'ignore the instance policy of the target group')
    .action(
      wrap(async (session, name: string, options: MoveOptions) => {
        const op = moveOp(name, options);
        if (!options.force) {
          const { name: instance } = await session.queryOne('instance', name);
          const loss = `This will stop instance ${instance} while its disks are copied to node ${options.node}.`;
          await confirm(session, loss, false);
        }
        return submitJobs(session, [[op]], options);
      }),
    );
}
