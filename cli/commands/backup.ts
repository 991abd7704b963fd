/** `skein backup`, as gnt-backup: images of an instance's disks, and what it is, kept on a node. */

import type { Command } from 'commander';
import { hasDisks, listTemplates } from '../../src/config/disk-templates.ts';
import type { OpInput } from '../../src/config/model.ts';
import { collect } from '../options/collect.ts';
import { parseIndexed } from '../options/key-values.ts';
import { addOsParameterOptions, type OsParameterOptions, osParametersOf } from '../options/os-parameters.ts';
import { parseBackendParams } from '../options/param-types.ts';
import { parseDuration } from '../options/sizes.ts';
import { addListFields, addListOptions, type ListOptions, printList } from '../output/list.ts';
import { confirm } from '../runtime/confirm.ts';
import { usageError } from '../runtime/exit-status.ts';
import type { Register, Wrap } from '../runtime/register.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../runtime/submit.ts';
import { disksOf } from './instance/instance-add.ts';

interface ExportOptions extends SubmitOptions {
  readonly node?: string;
  readonly force?: boolean;
  readonly shutdownTimeout?: string;
  readonly shutdown?: boolean;
}

export function exportOp(name: string, options: ExportOptions): OpInput {
  if (options.node === undefined)
    throw usageError(
      `no node was given to keep the backup of ${name}`,
      `skein backup export -n NODE ${name}`,
    );
  return {
    ...{ OP_ID: 'OP_BACKUP_EXPORT', instance_name: name, target_node: options.node },
    ...(options.shutdownTimeout === undefined
      ? {}
      : { shutdown_timeout: parseDuration(options.shutdownTimeout, '--shutdown-timeout') }),
    ...(options.shutdown === false ? { shutdown: false } : {}),
  };
}

interface ImportOptions extends SubmitOptions, OsParameterOptions {
  readonly srcNode?: string;
  readonly srcDir?: string;
  readonly node?: string;
  readonly nodeGroup?: string;
  readonly diskTemplate?: string;
  readonly disk?: readonly string[];
  readonly osSize?: string;
  readonly nics?: boolean;
  readonly net?: readonly string[];
  readonly backendParameters?: string;
  readonly ignoreIpolicy?: boolean;
  readonly conflictsCheck?: boolean;
  readonly tags?: string;
}

export function importOp(name: string, options: ImportOptions): OpInput {
  const [pnode, snode] = options.node?.split(':') ?? [];
  const given = {
    src_node: options.srcNode,
    src_path: options.srcDir,
    pnode,
    snode,
    group_name: options.nodeGroup,
    disk_template: options.diskTemplate,
    disks: options.disk === undefined && options.osSize === undefined ? undefined : disksOf(options),
    skein_no_nics: options.nics === false ? true : undefined,
    beparams:
      options.backendParameters === undefined ? undefined : parseBackendParams(options.backendParameters),
    ...osParametersOf(options),
    tags: options.tags?.split(',').filter((tag) => tag !== ''),
    ignore_ipolicy: options.ignoreIpolicy,
    conflicts_check: options.conflictsCheck === false ? false : undefined,
  };
  return {
    ...{ OP_ID: 'OP_INSTANCE_CREATE', mode: 'import', instance_name: name, disks: [], start: false },
    nics: options.net === undefined ? [] : parseIndexed(options.net, '--net'),
    ...Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined)),
  };
}

function addCommands(backup: Command, wrap: Wrap): void {
  addSubmitOptions(backup.command('export'))
    .description('write a backup of an instance on a node; its guest is down meanwhile')
    .argument('<instance>')
    .option('-n, --node <node>', 'where it is kept')
    .option('-f, --force', 'do not ask')
    .option('--shutdown-timeout <time>', 'how long the guest may take to power off (2m)')
    .option('--noshutdown', 'only if it is down already')
    .action(
      wrap(async (session, name: string, options: ExportOptions & { readonly noshutdown?: boolean }) => {
        const op = exportOp(name, { ...options, shutdown: options.noshutdown !== true });
        // As in Ganeti, for disks without snapshots: these two allow that the guest is down for the whole copy.
        const allowed = options.params?.long_sleep || options.params?.remove_instance;
        if (!options.force && !options.noshutdown && !allowed) {
          const { name: instance, admin_state } = await session.queryOne('instance', name);
          const text = `This will stop instance ${instance} while its disks are copied to node ${options.node}.`;
          await confirm(
            session.terminal,
            text,
            admin_state !== 'up',
            session.globals.ganeti ? '--long-sleep' : '--force',
          );
        }
        return submitJobs(session, [[op]], options);
      }),
    );
  addOsParameterOptions(addSubmitOptions(backup.command('import')), 'for its scripts', true)
    .description('create an instance from a backup, as it was but for what is said here; it is not started')
    .argument('<new-name>')
    .option('--src-node <node>', 'that has the backup; left out: the only one that has')
    .option('--src-dir <name>', 'whose backup; left out: that of the same name')
    .option('-n, --node <node>', 'where it is to be; left out: the cluster chooses')
    .option('-g, --node-group <group>', 'choose within this group')
    .option('-t, --disk-template <template>', listTemplates(hasDisks))
    .option(
      '--net <index:params>',
      'other NICs than it had, e.g. 0:network=net1,ip=pool; repeat for more',
      collect,
    )
    .option('--no-nics', 'none of the NICs that it had')
    .option('--disk <index:params>', 'larger or more disks than it had, e.g. 0:size=20g; name all', collect)
    .option('-s, --os-size <size>', 'its one disk, larger than it was')
    .option('-B, --backend-parameters <params>', 'memory=256m,vcpus=1,…')
    .option('--no-conflicts-check', 'do not look for an address already in use')
    .option('--ignore-ipolicy', 'beyond the limits of the instance policy')
    .option('--tags <tags>', 'a,b')
    .action(
      wrap((session, name: string, options: ImportOptions) =>
        submitJobs(session, [[importOp(name, options)]], options),
      ),
    );
  addSubmitOptions(backup.command('remove'))
    .description('remove the backups of an instance from all nodes')
    .argument('<instance>')
    .action(
      wrap((session, name: string, options: SubmitOptions) =>
        submitJobs(session, [[{ OP_ID: 'OP_BACKUP_REMOVE', instance_name: name }]], options),
      ),
    );
  addListOptions(backup.command('list'))
    .description('table of backups')
    .option('-n, --node <node>', 'only those on this node')
    .action(
      wrap((session, options: ListOptions & { readonly node?: string }) =>
        printList(
          session,
          'export',
          [],
          options,
          options.node === undefined ? null : ['==', 'node', options.node],
        ),
      ),
    );
  addListFields(backup, wrap, 'export');
}

export const register: Register = (program, wrap) =>
  addCommands(program.command('backup').description('backups of instances'), wrap);
