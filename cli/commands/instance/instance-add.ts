/** `skein instance add`: translates the options, which follow Ganeti's, into one OP_INSTANCE_CREATE. */

import { type Command, Option } from 'commander';
import { hasDisks, listTemplates } from '../../../src/config/disk-templates.ts';
import { isReleaseName } from '../../../src/config/images/named-images.ts';
import type { OpInput, Params } from '../../../src/config/model.ts';
import { collect } from '../../options/collect.ts';
import { windowsGuest } from '../../options/guest-presets.ts';
import { addGuestSizeOptions, backendParamsOf, type GuestSizeOptions } from '../../options/guest-size.ts';
import { chooseImage, readChoices } from '../../options/image-choice.ts';
import { addImageOptions, type ImageOptions, osParametersWithImage } from '../../options/image-options.ts';
import { type KeyValues, parseHypervisorParams, parseIndexed } from '../../options/key-values.ts';
import { parseNodePair } from '../../options/node-pair.ts';
import { addOsParameterOptions, type OsParameterOptions } from '../../options/os-parameters.ts';
import { typeHypervisorParams } from '../../options/param-types.ts';
import { parseNewDevices } from '../../options/passed-devices.ts';
import { parseSize } from '../../options/sizes.ts';
import { addExamples } from '../../runtime/examples.ts';
import { type ExitStatus, usageError } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';
import { createWithImage, neededDownload } from './launch/create-with-image.ts';

export interface InstanceAddOptions
  extends SubmitOptions,
    OsParameterOptions,
    ImageOptions,
    GuestSizeOptions {
  readonly diskTemplate?: string;
  readonly node?: string;
  readonly nodeGroup?: string;
  readonly osType?: string;
  readonly osSize?: string;
  readonly disk?: readonly string[];
  readonly pool?: string;
  readonly net?: readonly string[];
  readonly nics: boolean;
  readonly hypervisorParameters?: string;
  readonly guest?: 'windows';
  readonly start: boolean;
  readonly install: boolean;
  readonly waitForSync?: boolean;
  readonly conflictsCheck: boolean;
  readonly forceVariant?: boolean;
  readonly fileDriver?: string;
  readonly fileStorageDir?: string;
  readonly ignoreIpolicy?: boolean;
  readonly tags?: string;
  readonly description?: string;
  readonly device?: readonly string[];
  readonly project?: string;
  readonly forthcoming?: boolean;
  readonly commit?: boolean;
}

function diskParams(values: KeyValues, index: number): Record<string, unknown> {
  const { size, ...rest } = values;
  if (typeof size !== 'string' && typeof values.adopt !== 'string') {
    throw usageError(`--disk: disk ${index} has no size`, `--disk ${index}:size=1g`);
  }
  return { ...(typeof size === 'string' ? { size: parseSize(size, `--disk ${index}`) } : {}), ...rest };
}

/** Expands a bare size, such as `20g`, into the long form of `--disk`. Its position gives the index. */
function withDiskIndex(text: string, position: number): string {
  if (/^[1-9]\d*$/.test(text) && Number(text) !== position)
    throw usageError(`--disk: the size ${text} has no unit`, `--disk ${text}g`);
  return /^[\d.]+[a-z]+(,|$)/i.test(text) ? `${position}:size=${text}` : text;
}

/** Builds the opcode's `disks` parameter from `--disk` or `-s`. */
export function disksOf(
  options: Pick<InstanceAddOptions, 'disk' | 'osSize' | 'diskTemplate' | 'commit'>,
): readonly Record<string, unknown>[] {
  const { disk = [], osSize, diskTemplate } = options;
  if (disk.length > 0 && osSize !== undefined)
    throw usageError('--disk and -s cannot be used together', 'only one of them');
  if (diskTemplate !== undefined && !hasDisks(diskTemplate)) {
    if (disk.length > 0 || osSize !== undefined) {
      throw usageError(
        'an instance with -t diskless has no disks',
        'leave out --disk and -s, or choose another -t',
      );
    }
    return [];
  }
  if (osSize !== undefined) return [{ size: parseSize(osSize, '-s') }];
  if (disk.length === 0 && !options.commit)
    throw usageError('no disk was given', '-s 1g, --disk 0:size=1g, or -t diskless');
  return parseIndexed(disk.map(withDiskIndex), '--disk').map(diskParams);
}

/** Applies `--pool` to the disks that name no pool themselves. */
export const inPool = <D extends object>(
  disks: readonly D[],
  { pool }: Pick<InstanceAddOptions, 'pool'>,
): readonly D[] => (pool === undefined ? disks : disks.map((disk) => ({ pool, ...disk })));

function nicsOf(options: InstanceAddOptions): readonly KeyValues[] {
  const { net = [], nics } = options;
  if (!nics && net.length > 0)
    throw usageError('--net and --no-nics cannot be used together', 'only one of them');
  if (!nics) return [];
  if (net.length === 0) return options.commit ? [] : [{}];
  return parseIndexed(net, '--net').map((values) =>
    Object.fromEntries(Object.entries(values).map(([key, value]) => [key, value === 'none' ? null : value])),
  );
}

/**
 * Builds the opcode from the options. Parameters that were not given are left out, so that the cluster's
 * defaults apply.
 */
export function instanceCreateOp(name: string, options: InstanceAddOptions): OpInput {
  const op: Record<string, unknown> & { OP_ID: string } = {
    OP_ID: 'OP_INSTANCE_CREATE',
    mode: 'create',
    instance_name: name,
    disks: inPool(disksOf(options), options),
    nics: nicsOf(options),
    start: options.start && options.install,
  };
  if (!options.start) op.start = false;
  const set = (key: string, value: unknown): void => {
    if (value !== undefined) op[key] = value;
  };
  set('disk_template', options.diskTemplate);
  const [pnode, snode] = parseNodePair(options.node);
  set('pnode', pnode);
  set('snode', snode);
  set('group_name', options.nodeGroup);
  set('project', options.project);
  set('skein_description', options.description);
  set('skein_devices', options.device && parseNewDevices(options.device));
  set('os_type', options.osType);
  const os = osParametersWithImage(options);
  if (!options.install || (options.iso !== undefined && options.osType === undefined)) op.no_install = true;
  else if (
    options.osType === undefined &&
    !os.osparams?.['os-image'] &&
    !disksOf(options).some((disk) => 'adopt' in disk) &&
    !options.forthcoming &&
    !options.commit
  )
    throw usageError(
      'no operating system was given',
      '--image IMAGE (skein image list), --iso IMAGE, -o OS (skein os list), or --no-install',
    );
  set('beparams', backendParamsOf(options));
  if (options.hypervisorParameters !== undefined) {
    const { hypervisor, values } = parseHypervisorParams(options.hypervisorParameters, '-H');
    if (hypervisor !== null) op.hypervisor = hypervisor;
    op.hvparams = typeHypervisorParams(values);
  }
  if (options.guest === 'windows')
    Object.assign(op, windowsGuest(op.hypervisor, op.hvparams as Params | undefined));
  // Most installers need a graphical console, so turn on VNC. It listens on localhost, and the user reaches
  // it through an SSH tunnel to the node.
  if (options.iso !== undefined && !/vnc_bind_address|spice_bind/.test(options.hypervisorParameters ?? ''))
    op.hvparams = { vnc_bind_address: '127.0.0.1', ...(op.hvparams as object) };
  Object.assign(op, os);
  if (options.forceVariant) op.force_variant = true;
  if (options.ignoreIpolicy) op.ignore_ipolicy = true;
  if (options.waitForSync !== undefined) op.wait_for_sync = options.waitForSync;
  if (!options.conflictsCheck) op.conflicts_check = false;
  set('forthcoming', options.forthcoming);
  set('commit', options.commit);
  if (options.commit && !options.nics) op.skein_no_nics = true;
  set('file_driver', options.fileDriver);
  set('file_storage_dir', options.fileStorageDir);
  if (options.tags !== undefined) op.tags = options.tags.split(',').filter((tag) => tag !== '');
  return op;
}

/**
 * Returns the memory and disk sizes below 100 that have no unit. They count as MiB, but the user probably
 * meant GiB.
 */
function sizesWithoutUnit({
  osSize = '',
  disk = [],
  backendParameters = '',
}: InstanceAddOptions): readonly string[] {
  return [`size=${osSize}`, ...disk, backendParameters]
    .flatMap((text) => text.split(/[:,]/))
    .flatMap((pair) => /^(?:size|memory|maxmem|minmem)=([1-9]\d?)$/.exec(pair)?.[1] ?? []);
}

export function warnOfMissingUnits({ globals, terminal }: Session, options: InstanceAddOptions): void {
  for (const size of globals.ganeti ? [] : sizesWithoutUnit(options))
    terminal.err(`WARNING: the size ${size} has no unit and means ${size} MiB; for GiB, write ${size}g\n`);
}

/**
 * Adds the options that `instance add` and `launch` share.
 * @param size_help the help text of `-s`
 */
export function addCreateOptions(command: Command, size_help: string): Command {
  addGuestSizeOptions(command)
    .option('-t, --disk-template <template>', `disk template: ${listTemplates()}`)
    .option(
      '-n, --node <node>',
      'node to create it on, or PRIMARY:SECONDARY for replicated disks (default: chosen automatically)',
    )
    .option('-g, --node-group <group>', 'choose a node in this node group')
    .option(
      '-o, --os-type <os>',
      'OS definition to install, NAME or NAME+VARIANT (see `skein os list`); required without --image, --iso or --no-install',
    )
    .option('-s, --os-size <size>', size_help)
    .option('--disk <disk>', 'a disk, such as 20g or 0:size=1g,mode=rw,pool=fast; can be repeated', collect)
    .option('--pool <pool>', 'storage pool for the disks that name none (see `skein storage pools`)')
    .option(
      '--net <index:params>',
      'a network interface, such as 0:network=net1,ip=pool or 0:mode=bridged,link=br0,mac=auto; ip=pool+pool6 gives it several addresses; firewall=web+admin, source_check=yes, extra_sources=A+B and max_connections=N filter its traffic; can be repeated',
      collect,
    )
    .option(
      '--device <params>',
      'a PCI or USB device from a device pool, such as pool=l4, pool=l4,count=2 or pool=nvme,address=n1:0000:02:00.0; can be repeated',
      collect,
    )
    .option('--no-nics', 'create no network interface')
    .option('-B, --backend-parameters <params>', 'memory and CPUs, such as memory=2g,vcpus=2')
    .option(
      '-H, --hypervisor-parameters <params>',
      '[HYPERVISOR:]key=value,… (see `skein instance list-parameters`)',
    )
    .addOption(
      new Option(
        '--guest <system>',
        'choose the firmware and devices that this system needs; -H overrides them',
      ).choices(['windows']),
    )
    .option('--forthcoming', 'only reserve the name, addresses and capacity')
    .option('--commit', 'create an instance that was reserved with --forthcoming')
    .option('--no-start', 'do not start the instance')
    .option('--no-install', 'do not install an OS, and do not start the instance')
    .option('--wait-for-sync', 'wait until mirrored disks are in sync (default)')
    .option('--no-wait-for-sync', 'do not wait until mirrored disks are in sync')
    .option('--no-conflicts-check', 'do not check for IP address conflicts')
    .option('--force-variant', 'accept an OS variant that the OS definition does not list')
    .option('--ignore-ipolicy', 'ignore the limits of the instance policy')
    .option('--file-driver <driver>', 'driver for file-based disks')
    .option('--file-storage-dir <dir>', 'subdirectory for file-based disks')
    .option('--project <name>', 'the project that will own the instance')
    .option('--description <text>', 'free text about the instance')
    .option('--tags <tags>', 'tags, separated by commas');
  return addSubmitOptions(addOsParameterOptions(addImageOptions(command), true));
}

async function addInstance(session: Session, name: string, options: InstanceAddOptions): Promise<ExitStatus> {
  const { image: wanted = '', project } = options;
  warnOfMissingUnits(session, options);
  if (!isReleaseName(wanted)) return submitJobs(session, [[instanceCreateOp(name, options)]], options);
  const choices = await readChoices(session, project);
  const image = chooseImage(choices, wanted);
  const op = instanceCreateOp(name, { ...options, image: image.name });
  return createWithImage(session, await neededDownload(session, choices, image), op, options);
}

export function registerInstanceAdd(parent: Command, wrap: Wrap): void {
  const command = addExamples(
    parent.command('add').alias('create'),
    {
      note: 'Install an OS on a replicated disk',
      line: 'skein instance add -t mirror -s 10g -o debootstrap+default -B memory=2g,vcpus=2 web1',
    },
    {
      note: 'Start from a cloud image, on a given node',
      line: 'skein instance add --image debian13 -s 20g --ssh-key ~/.ssh/id_ed25519.pub -n n2 db1',
    },
  )
    .description('create an instance, install its OS and start it')
    .argument('<new-name>');
  addCreateOptions(
    command,
    'create one disk of this size, such as 10g; -s or --disk is required for an instance with disks',
  ).action(wrap(addInstance));
}
