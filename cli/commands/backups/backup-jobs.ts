/**
 * `skein backup create`, `verify`, `restore` and `delete`. A target is a directory or an S3 bucket that
 * stores backups.
 */

import type { Command } from 'commander';
import { doubtText } from '../../../src/config/copies/doubt-text.ts';
import { hasDisks, listTemplates } from '../../../src/config/disk-templates.ts';
import { counted } from '../../../src/text/quantities.ts';
import { collect } from '../../options/collect.ts';
import { mergeMapping } from '../../options/name-mapping.ts';
import { parseNodePair } from '../../options/node-pair.ts';
import { addPoolOptions, type PoolOptions, poolMapOf } from '../../options/pool-choice.ts';
import { parseDuration } from '../../options/sizes.ts';
import { formatTime } from '../../output/fields.ts';
import { printObjects } from '../../output/info-command.ts';
import { confirm } from '../../runtime/confirm.ts';
import { addExamples } from '../../runtime/examples.ts';
import { CliError, type ExitStatus, usageError } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';
import { type ListedBackup, otherOwner } from './backup-list.ts';

interface BackupOptions extends SubmitOptions {
  readonly target?: string;
  readonly force?: boolean;
  readonly otherInstance?: boolean;
}

interface CopyOptions extends BackupOptions, PoolOptions {
  readonly node?: string;
  readonly diskTemplate?: string;
  readonly trustSettings?: boolean;
  readonly defaultStorage?: boolean;
}

const defined = (params: object): object =>
  Object.fromEntries(Object.entries(params).filter(([, value]) => value !== undefined));

async function onlyTarget(session: Session): Promise<string> {
  const { targets } = await session.call('backup.list', { targets_only: true });
  const names = targets.filter(({ reserved }) => !reserved).map(({ name }) => name);
  if (names.length === 1) return names[0]!;
  if (names.length === 0)
    throw new CliError('the cluster has no backup target', 'skein backup target add --help');
  throw usageError(`the cluster has several backup targets: ${names.join(', ')}`, `--target ${names[0]}`);
}

/**
 * Returns the instance's backups with these IDs, or all of its backups if `ids` is empty. It throws if a
 * target cannot be read and might hold a wanted or newer backup.
 */
async function findBackups(
  session: Session,
  instance: string,
  ids: readonly string[],
  { target }: BackupOptions,
): Promise<readonly ListedBackup[]> {
  const { backups, targets } = await session.call(
    'backup.list',
    { instance, ...defined({ target }) },
    { timeout_ms: 600_000 },
  );
  // Reserved targets hold the copies that another cluster (a site) replicates to this one. These would nearly
  // always be the newest, so they are used only if the instance has no ordinary backup.
  const of_sites = targets.filter(({ reserved }) => reserved).map(({ name }) => name);
  const has_backup = backups.some((each) => !of_sites.includes(each.target) && !each.other_instance);
  const ignored = ids.length === 0 && has_backup ? of_sites : [];
  const found = backups.filter((each) =>
    ids.length === 0 ? !ignored.includes(each.target) : ids.includes(each.id),
  );
  const missing = ids.find((id) => !found.some((each) => each.id === id));
  const unread = targets.find(({ name, error }) => error !== null && !ignored.includes(name));
  if (unread !== undefined && (ids.length === 0 || missing !== undefined))
    throw new CliError(
      `cannot read target ${unread.name}: ${unread.error}`,
      'repair it, or choose another one with --target',
    );
  if (found.length > 0 && missing === undefined) return found;
  throw new CliError(
    `there is no backup ${missing === undefined ? '' : `${missing} `}of ${instance}`,
    'skein backup list',
  );
}

/**
 * Returns one backup of an instance.
 * @param id if undefined, the instance's own newest backup is chosen. If it has none, the newest backup of
 * another instance that had the same name is chosen.
 */
export async function findBackup(
  session: Session,
  instance: string,
  id: string | undefined,
  options: BackupOptions,
): Promise<ListedBackup> {
  const found = await findBackups(session, instance, id === undefined ? [] : [id], options);
  return found.findLast((each) => options.otherInstance || !each.other_instance) ?? found.at(-1)!;
}

/**
 * Prints a warning for each backup that belongs to another instance with the same name. It does not refuse
 * such a backup.
 */
export function tellOwners(session: Session, backups: readonly ListedBackup[]): void {
  for (const each of backups)
    if (each.other_instance)
      session.terminal.err(`skein: backup ${each.id} belongs to ${otherOwner(each)}\n`);
}

/**
 * Returns the opcode parameters that locate these backups. They must all be stored under the same instance
 * name in the same target.
 */
function seriesParams(backups: readonly ListedBackup[], options: BackupOptions): object {
  const { instance, target, former_name } = backups[0]!;
  // The UUID is empty if the backup's manifest cannot be read. Its owner is then unknown, so it is treated
  // like the backup of another instance.
  const of_any =
    options.otherInstance || backups.some((each) => each.other_instance || each.instance_uuid === '');
  return {
    instance_name: instance,
    target,
    ...(former_name && { former_name }),
    ...(of_any && { other_instance: true }),
  };
}

function copyParams(options: CopyOptions): object {
  const { node, diskTemplate, trustSettings, defaultStorage, pool } = options;
  const [pnode, snode] = parseNodePair(node);
  return defined({
    pnode,
    snode,
    disk_template: diskTemplate,
    trust_settings: trustSettings,
    default_storage: defaultStorage,
    pool,
    pool_map: poolMapOf(options),
  });
}

async function create(
  session: Session,
  names: string[],
  options: BackupOptions & { readonly full?: boolean },
): Promise<ExitStatus> {
  const given = defined({ target: options.target ?? (await onlyTarget(session)), full: options.full });
  return submitJobs(
    session,
    names.map((instance_name) => [{ OP_ID: 'OP_BACKUP_CREATE', instance_name, ...given }]),
    options,
  );
}

async function verify(
  session: Session,
  name: string,
  wanted: string | undefined,
  options: CopyOptions & { readonly boot?: boolean; readonly bootTimeout?: string },
): Promise<ExitStatus> {
  const { boot, bootTimeout } = options;
  const boot_timeout = bootTimeout === undefined ? undefined : parseDuration(bootTimeout, '--boot-timeout');
  const backup = await findBackup(session, name, wanted, options);
  tellOwners(session, [backup]);
  const op = { OP_ID: 'OP_BACKUP_VERIFY', ...seriesParams([backup], options), id: backup.id };
  return submitJobs(
    session,
    [[{ ...op, ...copyParams(options), ...defined({ boot, boot_timeout }) }]],
    options,
  );
}

async function restore(
  session: Session,
  name: string,
  wanted: string | undefined,
  options: CopyOptions & {
    readonly as?: string;
    readonly diskMap?: readonly string[];
    readonly project?: string;
    readonly nics: boolean;
    readonly newAddresses?: boolean;
    readonly ignoreIpolicy?: boolean;
  },
): Promise<ExitStatus> {
  const disk_map = options.diskMap && mergeMapping({}, options.diskMap, '--disk-map', 'SAVED=PRESENT', '1=2');
  const backup = await findBackup(session, name, wanted, options);
  const { instance, id, time, other_instance } = backup;
  const { data } = await session.cells({
    what: 'instance',
    fields: ['name'],
    filter: ['==', 'name', instance],
    names: [],
    stale: false,
  });
  const new_name = options.as ?? (data.length === 0 ? instance : undefined);
  if (new_name === undefined && other_instance && !options.otherInstance)
    throw new CliError(
      `backup ${id} belongs to ${otherOwner(backup)}`,
      `--as NEW-NAME for a copy, or --other-instance to overwrite ${instance} with it`,
    );
  tellOwners(session, [backup]);
  const loss = `This will overwrite the disks of instance ${instance} with ${other_instance ? "another instance's" : 'its'} backup of ${formatTime(time)} UTC.`;
  const doubt = backup.doubt ? ` ${doubtText('That backup', backup.doubt)}.` : '';
  await confirm(session, loss + doubt, options.force === true || new_name !== undefined);
  const more = defined({
    new_name,
    disk_map,
    project: options.project,
    no_nics: options.nics ? undefined : true,
    new_addresses: options.newAddresses,
    ignore_ipolicy: options.ignoreIpolicy,
  });
  const op = { OP_ID: 'OP_BACKUP_RESTORE', ...seriesParams([backup], options), id };
  return submitJobs(session, [[{ ...op, ...copyParams(options), ...more }]], options);
}

async function remove(
  session: Session,
  name: string,
  ids: string[],
  options: BackupOptions & { readonly all?: boolean },
): Promise<ExitStatus> {
  const { all = false, target } = options;
  // Without IDs, `--all` or `--target`, this is Ganeti's command that removes exports, which are copies of an
  // instance stored on nodes. As in Ganeti, `remove` does not ask for confirmation.
  if (ids.length === 0 && !all && target === undefined) {
    const loss = `This will delete the exports of ${name} from all nodes. Its backups in targets are kept; to delete those, give their IDs or --all.`;
    await confirm(session, loss, options.force === true || session.called.at(-1) === 'remove');
    return submitJobs(session, [[{ OP_ID: 'OP_BACKUP_REMOVE', instance_name: name }]], options);
  }
  if (all === ids.length > 0)
    throw usageError('expected either the IDs of backups or --all', `skein backup list ${name}`);
  const listed = await findBackups(session, name, ids, options);
  const { instance } = listed[0]!;
  const found = listed.filter((each) => !all || options.otherInstance || !each.other_instance);
  if (found.length === 0)
    throw new CliError(
      `${instance} has no backups of its own; the newest with its name belongs to ${otherOwner(listed.at(-1)!)}`,
      'the same command with --other-instance',
    );
  tellOwners(session, found);
  await confirm(
    session,
    `This will delete ${counted(found.length, 'backup')} of ${instance}.`,
    options.force === true,
  );
  const folders = Map.groupBy(found, (backup) => `${backup.target}/${backup.former_name}`);
  const jobs = [...folders.values()].map((backups) => [
    { OP_ID: 'OP_BACKUP_DELETE', ...seriesParams(backups, options), ids: backups.map(({ id }) => id) },
  ]);
  return submitJobs(session, jobs, options);
}

function addCopyOptions(command: Command): Command {
  return addPoolOptions(addSubmitOptions(command))
    .argument('<instance>', 'the instance that was backed up, which may have been removed')
    .argument('[backup]', 'its ID (default: the newest)')
    .option('--target <backup-target>', 'look only in this target')
    .option(
      '-n, --node <node>',
      'node for the new instance, or PRIMARY:SECONDARY (default: chosen automatically)',
    )
    .option('-t, --disk-template <template>', `for the new instance: ${listTemplates(hasDisks)}`)
    .option('--other-instance', 'also use the backups of other instances that had this name')
    .option(
      '--trust-settings',
      "accept saved parameters that reach the guest's host, or select storage or credentials",
    )
    .option(
      '--default-storage',
      "put the new disks into this cluster's default storage instead of the saved one",
    );
}

function addRemovalOptions(command: Command): Command {
  return addSubmitOptions(command)
    .argument('<instance>')
    .argument(
      '[backups...]',
      'their IDs; without IDs, --all or --target, it removes the exports from all nodes',
    )
    .option('--all', 'delete all backups of the instance')
    .option('--other-instance', 'with --all, also those of other instances that had this name')
    .option('--target <backup-target>', 'only in this target')
    .option('-f, --force', 'do not ask for confirmation');
}

export function addJobCommands(backup: Command, wrap: Wrap): void {
  addSubmitOptions(
    addExamples(backup.command('create').alias('add'), 'skein backup create web1 --target vault'),
  )
    .description('back up instances without stopping them; only changes are copied if possible')
    .argument('<instances...>')
    .option('--target <backup-target>', 'where the backup goes (needed if there are several targets)')
    .option('--full', 'copy everything, and start a new chain')
    .action(wrap(create));
  addCopyOptions(
    addExamples(backup.command('verify'), 'skein backup verify web1', 'skein backup verify web1 --boot'),
  )
    .description('check the checksums of a backup, and optionally that it boots')
    .option('--boot', 'also boot a restored copy without a network, and remove it')
    .option('--boot-timeout <time>', 'time for the copy to boot (default: 3m)')
    .action(wrap(verify));
  addCopyOptions(
    addExamples(
      backup.command('restore'),
      {
        note: 'Restore the newest backup in place, or re-create a removed instance',
        line: 'skein backup restore web1',
      },
      {
        note: 'Restore an older one as a new instance',
        line: 'skein backup restore web1 20260301T021500Z-4f9a1c --as web1-old',
      },
    ),
  )
    .description('restore a backup over the disks of its stopped instance, or as a new instance')
    .option('--as <new-name>', 'create a new, stopped instance with this name')
    .option(
      '--disk-map <saved=present>',
      'restore a disk of the backup to this disk of the instance, or to none; both by index or name; can be repeated',
      collect,
    )
    .option('--project <name>', `the project of the new instance, or '' for none (default: the original's)`)
    .option('--no-nics', 'give the new instance no NICs')
    .option('--new-addresses', 'give a NIC a free IP address if another instance has taken its own')
    .option('--ignore-ipolicy', 'ignore the limits of the instance policy')
    .option('-f, --force', 'do not ask for confirmation')
    .action(wrap(restore));
  addRemovalOptions(addExamples(backup.command('delete'), 'skein backup delete web1 20260301T021500Z-4f9a1c'))
    .description('delete backups; the other backups of the instance stay restorable')
    .action(wrap(remove));
  addRemovalOptions(addExamples(backup.command('remove'), 'skein backup remove web1'))
    .description('the same as `delete`, but it removes exports without asking')
    .action(wrap(remove));
  addExamples(backup.command('info').alias('show'), 'skein backup info web1')
    .description('show the details of a backup')
    .argument('<instance>', 'the instance that was backed up, which may have been removed')
    .argument('[backup]', 'its ID (default: the newest)')
    .option('--target <backup-target>', 'look only in this target')
    .action(
      wrap(async (session, name: string, id: string | undefined, options: BackupOptions) =>
        printObjects(session, [await findBackup(session, name, id, options)]),
      ),
    );
}
