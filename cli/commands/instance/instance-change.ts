/** `skein instance modify|migrate|failover|remove`. */

import type { Command } from 'commander';
import { hasDisks, listTemplates } from '../../../src/config/disk-templates.ts';
import type { Job, OpInput } from '../../../src/config/model.ts';
import { collect } from '../../options/collect.ts';
import { parseDeviceChanges } from '../../options/device-changes.ts';
import { parseHypervisorParams } from '../../options/key-values.ts';
import {
  addMigrationOptions,
  type MigrationOptions,
  migrationParams,
} from '../../options/migration-options.ts';
import {
  addOsParameterOptions,
  type OsParameterOptions,
  osParametersOf,
} from '../../options/os-parameters.ts';
import { parseBackendParams, typeHypervisorParams } from '../../options/param-types.ts';
import { parseDuration, parseSize } from '../../options/sizes.ts';
import { confirm } from '../../runtime/confirm.ts';
import { usageError } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

interface ModifyOptions extends SubmitOptions, OsParameterOptions {
  readonly backendParameters?: string;
  readonly hypervisorParameters?: string;
  readonly runtimeMemory?: string;
  readonly osType?: string;
  readonly forceVariant?: boolean;
  readonly force?: boolean;
  readonly ignoreIpolicy?: boolean;
  readonly online?: boolean;
  readonly offline?: boolean;
  readonly diskTemplate?: string;
  readonly node?: string;
  readonly newPrimary?: string;
  readonly fileStorageDir?: string;
  readonly iallocator?: string;
  readonly disk?: readonly string[];
  readonly net?: readonly string[];
  readonly conflictsCheck?: boolean;
  readonly hotplug?: boolean;
  readonly hotplugIfPossible?: boolean;
  readonly waitForSync?: boolean;
}

export function modifyOp(name: string, options: ModifyOptions): OpInput {
  const op: Record<string, unknown> & { OP_ID: string } = {
    OP_ID: 'OP_INSTANCE_SET_PARAMS',
    instance_name: name,
  };
  const keys = Object.keys(op).length;
  if (options.backendParameters !== undefined) op.beparams = parseBackendParams(options.backendParameters);
  if (options.hypervisorParameters !== undefined) {
    op.hvparams = typeHypervisorParams(parseHypervisorParams(options.hypervisorParameters, '-H').values);
  }
  if (options.runtimeMemory !== undefined) op.runtime_mem = parseSize(options.runtimeMemory, '-m');
  Object.assign(op, osParametersOf(options));
  if (options.osType !== undefined) op.os_name = options.osType;
  if (options.disk !== undefined) op.disks = parseDeviceChanges(options.disk, '--disk');
  if (options.net !== undefined) op.nics = parseDeviceChanges(options.net, '--net');
  if (options.online && options.offline)
    throw usageError('--online and --offline exclude each other', 'one of them');
  if (options.offline) op.offline = true;
  if (options.online) op.offline = false;
  if (options.diskTemplate !== undefined) op.disk_template = options.diskTemplate;
  if (options.node !== undefined) op.remote_node = options.node;
  if (options.newPrimary !== undefined) op.pnode = options.newPrimary;
  if (options.fileStorageDir !== undefined) op.file_storage_dir = options.fileStorageDir;
  if (options.iallocator !== undefined) op.iallocator = options.iallocator;
  if (Object.keys(op).length === keys && !options.params) {
    throw usageError(
      `nothing to change on ${name} was given`,
      '-B memory=512m, -H key=value, --disk add:size=1g, -t mirror or --help',
    );
  }
  if (options.forceVariant) op.force_variant = true;
  if (options.ignoreIpolicy) op.ignore_ipolicy = true;
  if (options.force) op.force = true;
  if (options.conflictsCheck === false) op.conflicts_check = false;
  if (options.hotplug !== undefined) op.hotplug = options.hotplug;
  if (options.hotplugIfPossible) op.hotplug_if_possible = true;
  if (options.waitForSync !== undefined) op.wait_for_sync = options.waitForSync;
  return op;
}

/** What Ganeti prints of a modification: each parameter with its new value. */
function printChanges(session: Session, job: Job): void {
  const result = job.ops[0]?.result;
  if (!Array.isArray(result)) return;
  for (const [what, value] of result as readonly (readonly [unknown, unknown])[]) {
    session.print(` - ${what} -> ${typeof value === 'string' ? value : JSON.stringify(value)}`);
  }
}

export interface FailoverOptions extends SubmitOptions {
  readonly force?: boolean;
  readonly targetNode?: string;
  readonly shutdownTimeout?: string;
  readonly ignoreConsistency?: boolean;
  readonly ignoreIpolicy?: boolean;
}

export function failoverOp(name: string, options: FailoverOptions): OpInput {
  const op: Record<string, unknown> & { OP_ID: string } = {
    OP_ID: 'OP_INSTANCE_FAILOVER',
    instance_name: name,
  };
  if (options.targetNode !== undefined) op.target_node = options.targetNode;
  if (options.shutdownTimeout !== undefined)
    op.shutdown_timeout = parseDuration(options.shutdownTimeout, '--shutdown-timeout');
  if (options.ignoreConsistency) op.ignore_consistency = true;
  if (options.ignoreIpolicy) op.ignore_ipolicy = true;
  return op;
}

interface MigrateOptions extends MigrationOptions {
  readonly cleanup?: boolean;
  readonly allowFailover?: boolean;
}

export function migrateOp(name: string, options: MigrateOptions): OpInput {
  const op: Record<string, unknown> & { OP_ID: string } = {
    OP_ID: 'OP_INSTANCE_MIGRATE',
    instance_name: name,
    ...migrationParams(options),
  };
  if (options.cleanup && options.allowFailover)
    throw usageError('--cleanup and --allow-failover exclude each other', 'one of them');
  if (options.cleanup) op.cleanup = true;
  if (options.allowFailover) op.allow_failover = true;
  return op;
}

interface RemoveOptions extends SubmitOptions {
  readonly force?: boolean;
  readonly shutdownTimeout?: string;
  readonly ignoreFailures?: boolean;
}

export function removeOp(name: string, options: RemoveOptions): OpInput {
  const op: Record<string, unknown> & { OP_ID: string } = {
    OP_ID: 'OP_INSTANCE_REMOVE',
    instance_name: name,
  };
  if (options.shutdownTimeout !== undefined)
    op.shutdown_timeout = parseDuration(options.shutdownTimeout, '--shutdown-timeout');
  if (options.ignoreFailures) op.ignore_failures = true;
  return op;
}

/** `disks of 1024 and 512 MiB`, for the question before a removal. */
async function lossOfInstance(session: Session, name: string): Promise<string> {
  const row = await session.queryOne('instance', name);
  const sizes = Array.isArray(row['disk.sizes']) ? (row['disk.sizes'] as unknown[]) : [];
  const disks =
    sizes.length === 0
      ? 'it has no disks'
      : `its disks are lost (${sizes.join(' and ')} MiB, ${row.disk_template})`;
  return `This will remove instance ${row.name} (${row.status} on ${row.pnode}); ${disks}.`;
}

/** `web1 from n1 to n2`, for the question before it moves. @throws ApiCallError if there is no such instance or node */
async function wayOf(session: Session, name: string, target: string | undefined): Promise<string> {
  const row = await session.queryOne('instance', name);
  const to =
    target === undefined ? 'a node that the cluster chooses' : (await session.queryOne('node', target)).name;
  return `${row.name} from ${row.pnode} to ${to}`;
}

export function registerInstanceChange(parent: Command, wrap: Wrap): void {
  addOsParameterOptions(addSubmitOptions(parent.command('modify')), '', false)
    .description(
      'change memory, CPUs and parameters, which take effect at the next start, and disks and NICs, also while it runs',
    )
    .argument('<instance>')
    .option('-B, --backend-parameters <params>', 'memory=512m,vcpus=2,…; `default` resets')
    .option('-H, --hypervisor-parameters <params>', 'key=value,…; `default` resets')
    .option('-m, --runtime-memory <size>', 'memory of the running guest, from minmem to maxmem')
    .option('-o, --os-type <os>', 'another OS definition, without installing it')
    .option('--force-variant', 'take an OS variant that is not listed')
    .option('-t, --disk-template <template>', `convert its disks to ${listTemplates(hasDisks)}`)
    .option('-n, --node <node>', 'with -t mirror: where the second copy goes; left out: the cluster chooses')
    .option('-I, --iallocator <name>', 'with -t mirror: hail chooses that node, the default')
    .option(
      '--disk <change>',
      'add:size=1g, 0:remove, 0:mode=ro, 0:detach, attach:name=data or attach:uuid=…; 0 is an index (-1: the last), a name or a UUID; repeat for more',
      collect,
    )
    .option('--net <change>', 'add:network=net1,ip=pool, 0:remove or 0:link=br1; repeat for more', collect)
    .option('--wait-for-sync', 'end when the second copy of mirrored disks is up to date; the default')
    .option('--no-wait-for-sync', 'do not wait for it')
    .option('--hotplug', 'plug disks and NICs into the running guest, or change nothing; the default')
    .option('--no-hotplug', 'let what is added wait for the next start')
    .option('--hotplug-if-possible', 'plug them, or let what is added wait for the next start')
    .option('--no-conflicts-check', 'do not look for an address already in use')
    .option('--file-storage-dir <dir>', 'with -t: sub-directory for the converted disks')
    .option('--new-primary <node>', 'give it, while it is down, to another node that has its data')
    .option('--offline', 'mark it offline: it is not started')
    .option('--online', 'take the mark off')
    .option('--ignore-ipolicy', 'beyond the limits of the instance policy')
    .option('-f, --force', 'skip checks')
    .action(
      wrap(async (session, name: string, options: ModifyOptions) =>
        submitJobs(session, [[modifyOp(name, options)]], options, {
          onSuccess: (job) => printChanges(session, job),
        }),
      ),
    );
  addMigrationOptions(parent.command('migrate'))
    .description('move it to another node while it runs')
    .argument('<instance>')
    .option('--cleanup', 'end what a migration that failed has left behind')
    .option('--allow-failover', 'if it cannot be migrated: stop it, and start it on the other node')
    .action(
      wrap(async (session, name: string, options: MigrateOptions) => {
        const op = migrateOp(name, options);
        if (!options.cleanup && !options.force) {
          const way = await wayOf(session, name, options.targetNode);
          const restart = options.allowFailover ? ', or restart it there' : '';
          await confirm(session.terminal, `This will move instance ${way} while it runs${restart}.`, false);
        }
        return submitJobs(session, [[op]], options);
      }),
    );
  addSubmitOptions(parent.command('failover'))
    .description('stop it where it runs and start it on another node')
    .argument('<instance>')
    .option('-f, --force', 'do not ask')
    .option('-n, --target-node <node>', 'left out: the cluster chooses')
    .option('--shutdown-timeout <time>', 'how long the guest may take to power off (2m)')
    .option('--ignore-consistency', 'after cluster recover: from a second copy that may lack the last writes')
    .option('--ignore-ipolicy', 'beyond the limits of the instance policy')
    .action(
      wrap(async (session, name: string, options: FailoverOptions) => {
        const op = failoverOp(name, options);
        if (!options.force) {
          const way = await wayOf(session, name, options.targetNode);
          const loss = options.ignoreConsistency ? ' What its second copy lacks is lost for good.' : '';
          await confirm(session.terminal, `This will stop and restart instance ${way}.${loss}`, false);
        }
        return submitJobs(session, [[op]], options);
      }),
    );
  addSubmitOptions(parent.command('remove'))
    .description('stop an instance and delete it with its disks')
    .argument('<instance>')
    .option('-f, --force', 'do not ask')
    .option('--shutdown-timeout <time>', 'how long the guest may take to power off (2m)')
    .option('--ignore-failures', 'remove it from the configuration even if its disks cannot be deleted')
    .action(
      wrap(async (session, name: string, options: RemoveOptions) => {
        const op = removeOp(name, options);
        if (!options.force) await confirm(session.terminal, await lossOfInstance(session, name), false);
        return submitJobs(session, [[op]], options);
      }),
    );
}
