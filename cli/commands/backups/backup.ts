/**
 * `skein backup`: registers all of its subcommands, and implements `export` and `import`. As in gnt-backup,
 * an export is a copy of an instance's disks and settings that is stored on a node.
 */

import { type Command, Option } from 'commander';
import { hasDisks, listTemplates } from '../../../src/config/disk-templates.ts';
import { hypervisorHas } from '../../../src/config/hypervisors/index.ts';
import type { OpInput } from '../../../src/config/model.ts';
import { collect } from '../../options/collect.ts';
import { parseIndexed } from '../../options/key-values.ts';
import { parseNodePair } from '../../options/node-pair.ts';
import {
  addOsParameterOptions,
  type OsParameterOptions,
  osParametersOf,
} from '../../options/os-parameters.ts';
import { parseBackendParams } from '../../options/param-types.ts';
import { addPoolOptions, type PoolOptions, poolMapOf } from '../../options/pool-choice.ts';
import { parseDuration } from '../../options/sizes.ts';
import { addListFields } from '../../output/list.ts';
import { confirm } from '../../runtime/confirm.ts';
import { addExamples } from '../../runtime/examples.ts';
import type { ExitStatus } from '../../runtime/exit-status.ts';
import type { Register, Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';
import { disksOf } from '../instance/instance-add.ts';
import { addConfigCommands } from './backup-config.ts';
import { addFileCommands } from './backup-files.ts';
import { addJobCommands } from './backup-jobs.ts';
import { addListCommand } from './backup-list.ts';
import { addScheduleCommands } from './backup-schedule.ts';
import { addTargetCommands } from './backup-target.ts';

interface ExportOptions extends SubmitOptions {
  readonly node: string;
  readonly force?: boolean;
  readonly shutdownTimeout?: string;
  readonly shutdown?: boolean;
  readonly noshutdown?: boolean;
  readonly longSleep?: boolean;
  readonly dumps?: string;
  readonly replaceGoodExport?: boolean;
}

export function exportOp(name: string, options: ExportOptions): OpInput {
  return {
    OP_ID: 'OP_BACKUP_EXPORT',
    instance_name: name,
    target_node: options.node,
    ...(options.shutdownTimeout === undefined
      ? {}
      : { shutdown_timeout: parseDuration(options.shutdownTimeout, '--shutdown-timeout') }),
    ...(options.shutdown === false ? { shutdown: false } : {}),
    ...(options.longSleep && { long_sleep: true }),
    ...(options.dumps !== undefined && { skein_dumps: options.dumps }),
    ...(options.replaceGoodExport && { skein_replace_good_export: true }),
  };
}

async function exportInstance(session: Session, name: string, options: ExportOptions): Promise<ExitStatus> {
  const { ganeti } = session.globals;
  const asks = !(options.force || options.noshutdown || options.longSleep || options.params?.remove_instance);
  const [cluster] = asks ? await session.query('cluster', [], false) : [];
  const is_upgraded = Number(cluster?.feature_level) >= 3;
  if (asks) {
    const { name: instance, admin_state, hypervisor } = await session.queryOne('instance', name);
    const is_brief = is_upgraded && hypervisorHas(String(hypervisor), 'capture');
    const text = is_brief
      ? `This will restart instance ${instance}. With --noshutdown, it would keep running.`
      : `This will stop instance ${instance} while its disks are copied to node ${options.node}.`;
    // Like Ganeti, `gnt-backup` restarts a guest without asking, but needs confirmation to keep the guest
    // down during the copy.
    const is_allowed = admin_state !== 'up' || (ganeti === true && is_brief);
    await confirm(session, text, is_allowed, ganeti ? '--long-sleep' : '--force');
  }
  return submitJobs(session, [[exportOp(name, { ...options, shutdown: !options.noshutdown })]], options);
}

interface ImportOptions extends SubmitOptions, OsParameterOptions, PoolOptions {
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
  const [pnode, snode] = parseNodePair(options.node);
  const given = {
    src_node: options.srcNode,
    src_path: options.srcDir,
    pnode,
    snode,
    group_name: options.nodeGroup,
    disk_template: options.diskTemplate,
    disks: options.disk === undefined && options.osSize === undefined ? undefined : disksOf(options),
    skein_pool: options.pool,
    skein_pool_map: poolMapOf(options),
    skein_no_nics: options.nics === false ? true : undefined,
    beparams:
      options.backendParameters === undefined ? undefined : parseBackendParams(options.backendParameters),
    ...osParametersOf(options),
    tags: options.tags?.split(',').filter((tag) => tag !== ''),
    ignore_ipolicy: options.ignoreIpolicy,
    conflicts_check: options.conflictsCheck === false ? false : undefined,
  };
  return {
    OP_ID: 'OP_INSTANCE_CREATE',
    mode: 'import',
    instance_name: name,
    disks: [],
    start: false,
    nics: options.net === undefined ? [] : parseIndexed(options.net, '--net'),
    ...Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined)),
  };
}

function addCommands(backup: Command, wrap: Wrap): void {
  addJobCommands(backup, wrap);
  addListCommand(backup, wrap);
  addFileCommands(backup, wrap);
  addTargetCommands(backup, wrap);
  addConfigCommands(backup, wrap);
  addScheduleCommands(backup, wrap);
  addSubmitOptions(addExamples(backup.command('export'), 'skein backup export -n n3 web1'))
    .description('export an instance to a node; a running guest is restarted first')
    .argument('<instance>')
    .requiredOption('-n, --node <node>', 'node that stores the backup')
    .option('-f, --force', 'do not ask for confirmation')
    .option(
      '--shutdown-timeout <time>',
      'time for the guest to shut down before it is powered off (default: 2m)',
    )
    .option('--noshutdown', 'keep the guest running; its disks are saved as they were at one instant')
    .option('--long-sleep', 'keep the guest down until its disks are copied')
    .option(
      '--replace-good-export',
      'replace the previous export even if the new one is read from a doubtful replica',
    )
    .addOption(
      new Option(
        '--dumps <kind>',
        'save raw images, or the output of the OS definition’s export script (default: raw)',
      ).choices(['raw', 'script']),
    )
    .action(wrap(exportInstance));
  addOsParameterOptions(
    addSubmitOptions(
      addExamples(
        addPoolOptions(backup.command('import')),
        { note: 'Restore an instance that was removed', line: 'skein backup import web1' },
        {
          note: 'Restore it under another name, without network interfaces',
          line: 'skein backup import --src-dir web1 --no-nics web1-copy',
        },
      ),
    ),
    true,
  )
    .description('create a stopped instance from a backup; options override the saved settings')
    .argument('<new-name>')
    .option('--src-node <node>', 'node that stores the backup (needed only if several do)')
    .option(
      '--src-dir <name>',
      'name of the exported instance (default: the new name), or the path of an export on --src-node',
    )
    .option(
      '-n, --node <node>',
      'node to create it on, or PRIMARY:SECONDARY for replicated disks (default: chosen automatically)',
    )
    .option('-g, --node-group <group>', 'choose a node in this node group')
    .option('-t, --disk-template <template>', listTemplates(hasDisks))
    .option(
      '--net <index:params>',
      'replace the saved NICs, such as 0:network=net1,ip=pool; can be repeated',
      collect,
    )
    .option('--no-nics', 'do not restore the NICs')
    .option(
      '--disk <index:params>',
      'larger or additional disks, such as 0:size=20g; repeat it for every disk',
      collect,
    )
    .option('-s, --os-size <size>', 'new, larger size of its only disk')
    .option('-B, --backend-parameters <params>', 'memory and CPUs, such as memory=2g,vcpus=2')
    .option('--no-conflicts-check', 'do not check for IP address conflicts')
    .option('--ignore-ipolicy', 'ignore the limits of the instance policy')
    .option('--tags <tags>', 'tags, separated by commas')
    .action(
      wrap((session, name: string, options: ImportOptions) =>
        submitJobs(session, [[importOp(name, options)]], options),
      ),
    );
  addListFields(backup, wrap, 'export');
}

export const register: Register = (program, wrap) =>
  addCommands(program.command('backup').description('back up and restore instances'), wrap);
