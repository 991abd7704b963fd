/** `skein instance modify|migrate|failover|remove`. */

import type { Command } from 'commander';
import { hasDisks, isReplicated, listTemplates, templateOf } from '../../../src/config/disk-templates.ts';
import { user_data_params } from '../../../src/config/instances/os-parameters.ts';
import { levelHas } from '../../../src/config/levels.ts';
import type { Job, OpInput } from '../../../src/config/model.ts';
import { collect } from '../../options/collect.ts';
import { parseDeviceChanges } from '../../options/device-changes.ts';
import { addGuestSizeOptions, backendParamsOf, type GuestSizeOptions } from '../../options/guest-size.ts';
import {
  addCloudInitOptions,
  type ImageOptions,
  osParametersWithImage,
} from '../../options/image-options.ts';
import { parseHypervisorParams, parseKeyValues } from '../../options/key-values.ts';
import {
  addMigrationOptions,
  type MigrationOptions,
  migrationParams,
} from '../../options/migration-options.ts';
import { addOsParameterOptions, type OsParameterOptions } from '../../options/os-parameters.ts';
import { typeHypervisorParams } from '../../options/param-types.ts';
import { parsePassedChanges } from '../../options/passed-devices.ts';
import { parseDuration, parseSize } from '../../options/sizes.ts';
import { confirm } from '../../runtime/confirm.ts';
import { addExamples } from '../../runtime/examples.ts';
import { CliError, usageError } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

interface ModifyOptions extends ImageOptions, SubmitOptions, OsParameterOptions, GuestSizeOptions {
  readonly hypervisorParameters?: string;
  readonly runtimeMemory?: string;
  readonly osType?: string;
  readonly description?: string;
  readonly forceVariant?: boolean;
  readonly force?: boolean;
  readonly ignoreIpolicy?: boolean;
  readonly online?: boolean;
  readonly offline?: boolean;
  readonly diskTemplate?: string;
  readonly pool?: string;
  readonly diskParameters?: string;
  readonly node?: string;
  readonly newPrimary?: string;
  readonly fileStorageDir?: string;
  readonly iallocator?: string;
  readonly disk?: readonly string[];
  readonly net?: readonly string[];
  readonly device?: readonly string[];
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
  const beparams = backendParamsOf(options);
  if (beparams !== undefined) op.beparams = beparams;
  if (options.hypervisorParameters !== undefined) {
    op.hvparams = typeHypervisorParams(parseHypervisorParams(options.hypervisorParameters, '-H').values);
  }
  if (options.runtimeMemory !== undefined) op.runtime_mem = parseSize(options.runtimeMemory, '-m');
  Object.assign(op, osParametersWithImage(options));
  if (options.userData !== undefined) {
    // Cloud-init user data is stored in either a text or a binary OS parameter. Clear both, so that the new
    // data replaces either kind.
    const cleared = Object.fromEntries(user_data_params.map((name) => [name, null]));
    op.osparams_private = { ...cleared, ...(op.osparams_private as object) };
  }
  if (options.osType !== undefined) op.os_name = options.osType;
  if (options.description !== undefined) op.skein_description = options.description;
  if (options.disk !== undefined) op.disks = parseDeviceChanges(options.disk, '--disk');
  if (options.net !== undefined) op.nics = parseDeviceChanges(options.net, '--net');
  if (options.device !== undefined) op.skein_devices = parsePassedChanges(options.device);
  if (options.online && options.offline)
    throw usageError('--online and --offline cannot be used together', 'only one of them');
  if (options.offline) op.offline = true;
  if (options.online) op.offline = false;
  if (options.diskTemplate !== undefined) op.disk_template = options.diskTemplate;
  if (options.diskParameters !== undefined)
    op.ext_params = parseKeyValues(options.diskParameters, '--disk-parameters');
  if (options.pool !== undefined && options.diskTemplate === undefined)
    throw usageError('--pool needs -t', `skein disk move ${name} 0 --pool ${options.pool}`);
  if (options.pool !== undefined) op.ext_params = { ...(op.ext_params as object), pool: options.pool };
  if (options.node !== undefined) op.remote_node = options.node;
  if (options.newPrimary !== undefined) op.pnode = options.newPrimary;
  if (options.fileStorageDir !== undefined) op.file_storage_dir = options.fileStorageDir;
  if (options.iallocator !== undefined) op.iallocator = options.iallocator;
  if (Object.keys(op).length === keys && !options.params) {
    throw usageError(
      `nothing to change on ${name}: no option was given`,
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

async function warnOfUnusedOptions(session: Session, name: string, options: ModifyOptions): Promise<void> {
  const { hypervisor } = parseHypervisorParams(options.hypervisorParameters ?? '', '-H');
  if (hypervisor !== null && hypervisor !== (await session.queryOne('instance', name)).hypervisor)
    session.terminal.err(
      `WARNING: -H ${hypervisor} has no effect, because an instance keeps its hypervisor\n`,
    );
  if (options.waitForSync && options.diskTemplate !== undefined)
    session.terminal.err(
      'WARNING: --wait-for-sync has no effect with -t; the replicas sync after the conversion\n',
    );
}

/** Prints each changed parameter with its new value, as Ganeti does. */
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
  readonly fromKeptReplica?: boolean;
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
  if (options.fromKeptReplica) op.skein_from_kept = true;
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
    throw usageError('--cleanup and --allow-failover cannot be used together', 'only one of them');
  if (options.cleanup) op.cleanup = true;
  if (options.allowFailover) op.allow_failover = true;
  return op;
}

/** Ganeti's command keeps its refusal, and a leader at a lower level may not know the parameter. */
async function allowsNewReplica(session: Session, { targetNode, cleanup }: MigrateOptions): Promise<boolean> {
  if (targetNode === undefined || cleanup || session.globals.ganeti) return false;
  return levelHas(await session.featureLevel(), 'a migration to a node without a replica');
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

/** Returns the text that warns, before a removal, what will happen to the instance and its disks. */
async function lossOfInstance(session: Session, name: string): Promise<string> {
  const row = await session.queryOne('instance', name);
  const sizes = Array.isArray(row['disk.sizes']) ? (row['disk.sizes'] as unknown[]) : [];
  const disks =
    sizes.length === 0
      ? 'it has no disks'
      : templateOf(String(row.disk_template)).adoption === 'only'
        ? 'its block devices keep their data'
        : `its disks will be deleted (${sizes.join(' and ')} MiB, ${row.disk_template})`;
  return `This will remove instance ${row.name} (${row.status} on ${row.pnode}); ${disks}.`;
}

/**
 * Returns a text such as `web1 from n1 to n2`, for the confirmation prompt before a move.
 * @throws ApiCallError if there is no such instance or node
 * @throws CliError if the instance is already on the target node
 */
async function routeOf(session: Session, name: string, target: string | undefined): Promise<string> {
  const row = await session.queryOne('instance', name);
  if (target === undefined) return `${row.name} from ${row.pnode} to an automatically chosen node`;
  const to = (await session.queryOne('node', target)).name;
  if (to === row.pnode)
    throw new CliError(`instance ${row.name} is already on node ${to}`, 'another node, or leave out -n');
  return `${row.name} from ${row.pnode} to ${to}`;
}

/** Returns the sentence of a migration's prompt that announces a new replica, or '' if none is needed. */
async function newReplicaText(session: Session, name: string, target: string): Promise<string> {
  const { snodes } = await session.queryOne('instance', name);
  const [second] = Array.isArray(snodes) ? snodes : [];
  if (second === undefined) return '';
  const to = (await session.queryOne('node', target)).name;
  return to === second
    ? ''
    : ` Its disks are first copied to ${to}, and its replica on ${second} is then deleted.`;
}

export function registerInstanceChange(parent: Command, wrap: Wrap): void {
  addOsParameterOptions(
    addSubmitOptions(
      addExamples(
        addCloudInitOptions(addGuestSizeOptions(parent.command('modify'))),
        'skein instance modify -B memory=4g,vcpus=4 web1',
        {
          note: 'Add a disk',
          line: 'skein instance modify --disk add:size=20g web1',
        },
      ),
    ),
    false,
  )
    .description(
      'change an instance; disks and NICs change at once, as do vCPUs and memory up to max_vcpus and max_memory; the rest changes at the next start',
    )
    .argument('<instance>')
    .option(
      '--iso <image>',
      'put this ISO from the catalog into the CD-ROM drive at the next start; repeat it for a second drive',
      collect,
    )
    .option(
      '-B, --backend-parameters <params>',
      'memory and CPUs, such as memory=2g,vcpus=2; the value `default` resets a parameter',
    )
    .option(
      '-H, --hypervisor-parameters <params>',
      'key=value,… (see `skein instance list-parameters`); the value `default` resets a parameter',
    )
    .option(
      '-m, --runtime-memory <size>',
      'change the memory of the running guest, between minmem and maxmem',
    )
    .option('--description <text>', 'free text about the instance; an empty text removes it')
    .option('-o, --os-type <os>', 'change the OS definition without reinstalling')
    .option('--force-variant', 'accept an OS variant that the OS definition does not list')
    .option('-t, --disk-template <template>', `convert its disks to ${listTemplates(hasDisks)}`)
    .option('--pool <name>', 'with -t: the storage pool of the new disks')
    .option('--disk-parameters <params>', 'with -t: parameters of the new disks, as KEY=VALUE,…')
    .option(
      '-n, --node <node>',
      `with -t ${listTemplates(isReplicated)}: the secondary node (default: chosen automatically)`,
    )
    .option(
      '-I, --iallocator <name>',
      `with -t ${listTemplates(isReplicated)}: allocator that chooses the secondary node (default: hail)`,
    )
    .option(
      '--disk <change>',
      'change a disk: add:size=1g, 0:remove, 0:mode=ro, 0:total-iops=500, 0:detach, attach:name=data or attach:uuid=…; in place of 0, give any index (-1 is the last), name or UUID; can be repeated',
      collect,
    )
    .option(
      '--net <change>',
      'change a NIC: add:network=net1,ip=pool, 0:remove, 0:link=br1, 0:rate_in=100mbit,rate_out=20mbit or 0:firewall=web+admin,source_check=yes; also extra_sources and max_connections; can be repeated',
      collect,
    )
    .option(
      '--device <change>',
      'change the PCI and USB devices at the next start: add:pool=l4, add:pool=l4,count=2, add:pool=nvme,address=0000:02:00.0 or 0:remove; can be repeated',
      collect,
    )
    .option('--wait-for-sync', 'wait until mirrored disks are in sync (default)')
    .option('--no-wait-for-sync', 'do not wait until mirrored disks are in sync')
    .option('--hotplug', 'hot-plug disks and NICs, and fail if that is not possible (default)')
    .option('--no-hotplug', 'change disks, NICs, vCPUs and memory at the next start')
    .option('--hotplug-if-possible', 'hot-plug if possible, otherwise add them at the next start')
    .option('--no-conflicts-check', 'do not check for IP address conflicts')
    .option('--file-storage-dir <dir>', 'with -t: subdirectory for the converted disks')
    .option('--new-primary <node>', 'assign the stopped instance to another node that already has its data')
    .option('--offline', 'mark the instance offline, so that it cannot be started')
    .option('--online', 'clear the offline mark')
    .option('--ignore-ipolicy', 'ignore the limits of the instance policy')
    .option('-f, --force', 'only warn of settings with which the instance could not start')
    .action(
      wrap(async (session, name: string, options: ModifyOptions) => {
        const op = modifyOp(name, options);
        await warnOfUnusedOptions(session, name, options);
        return submitJobs(session, [[op]], options, { onSuccess: (job) => printChanges(session, job) });
      }),
    );
  addMigrationOptions(addExamples(parent.command('migrate'), 'skein instance migrate -n n3 web1'))
    .description('move a running instance to another node (live migration)')
    .argument('<instance>')
    .option('--cleanup', 'clean up after a failed migration')
    .option(
      '--allow-failover',
      'if migration is not possible, stop the instance and start it on the other node',
    )
    .action(
      wrap(async (session, name: string, options: MigrateOptions) => {
        const op = migrateOp(name, options);
        const allow_new_replica = await allowsNewReplica(session, options);
        if (!options.cleanup && !options.force) {
          const route = await routeOf(session, name, options.targetNode);
          const restart = options.allowFailover ? ', or restart it there' : '';
          const copy = allow_new_replica ? await newReplicaText(session, name, options.targetNode!) : '';
          await confirm(session, `This will move instance ${route} while it runs${restart}.${copy}`, false);
        }
        return submitJobs(session, [[{ ...op, ...(allow_new_replica && { allow_new_replica }) }]], options);
      }),
    );
  addSubmitOptions(addExamples(parent.command('failover'), 'skein instance failover -n n3 web1'))
    .description('stop an instance and start it on another node')
    .argument('<instance>')
    .option('-f, --force', 'do not ask for confirmation')
    .option('-n, --target-node <node>', 'node to start it on (default: chosen automatically)')
    .option(
      '--shutdown-timeout <time>',
      'time for the guest to shut down before it is powered off (default: 2m)',
    )
    .option(
      '--ignore-consistency',
      'after `cluster recover`: use a secondary replica that may lack the latest writes',
    )
    .option(
      '--from-kept-replica',
      'use the replaced, outdated or out-of-sync replica on the node of -n, and lose all later writes',
    )
    .option('--ignore-ipolicy', 'ignore the limits of the instance policy')
    .action(
      wrap(async (session, name: string, options: FailoverOptions) => {
        const op = failoverOp(name, options);
        if (!options.force) {
          // With `gnt-instance failover --cleanup`, the target may be the instance's current node, so it is
          // not checked.
          const target = options.params?.cleanup ? undefined : options.targetNode;
          const route = await routeOf(session, name, target);
          const loss = options.ignoreConsistency
            ? ' Writes that its secondary replica lacks will be lost permanently.'
            : '';
          const older = options.fromKeptReplica ? ' Its disks go back to the state of the kept replica.' : '';
          await confirm(session, `This will stop and restart instance ${route}.${loss}${older}`, false);
        }
        return submitJobs(session, [[op]], options);
      }),
    );
  addSubmitOptions(addExamples(parent.command('remove').alias('delete'), 'skein instance remove web1'))
    .description('stop an instance and delete it with its disks')
    .argument('<instance>')
    .option('-f, --force', 'do not ask for confirmation')
    .option(
      '--shutdown-timeout <time>',
      'time for the guest to shut down before it is powered off (default: 2m)',
    )
    .option('--ignore-failures', 'remove the instance even if its disks cannot be deleted')
    .action(
      wrap(async (session, name: string, options: RemoveOptions) => {
        const op = removeOp(name, options);
        if (!options.force) await confirm(session, await lossOfInstance(session, name), false);
        return submitJobs(session, [[op]], options);
      }),
    );
}
