/** `skein backup target`: manages the directories and S3 buckets that store backups. */

import { type Command, Option } from 'commander';
import type { OpInput } from '../../../src/config/model.ts';
import { input_limits } from '../../../src/text/input-limits.ts';
import { readTextFileSync } from '../../../src/text/read-file.ts';
import { parseDuration } from '../../options/sizes.ts';
import { addInfo } from '../../output/info-command.ts';
import { type Column, formatTable } from '../../output/table.ts';
import { confirm } from '../../runtime/confirm.ts';
import { addExamples } from '../../runtime/examples.ts';
import { type ExitStatus, exit_status, usageError } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';
import { addEncodingOptions, type EncodingOptions, encodingParams } from './target-encoding.ts';

export interface TargetOptions extends EncodingOptions {
  readonly node?: string;
  readonly shared?: boolean;
  readonly accessKey?: string;
  readonly secretKeyFile?: string;
  readonly region?: string;
  readonly timeout?: string;
  readonly format?: string;
}

const formatOption = (): Option =>
  new Option('--format <number>', 'format of new backups: 2 is faster, and Skein 0.2.0 reads only 1').choices(
    ['1', '2'],
  );

function readSecretKey(path: string): string {
  const hint = 'a file with the secret key on one line, or - for standard input';
  let key: string;
  try {
    key = readTextFileSync(path === '-' ? 0 : path, input_limits.small_file).trim();
  } catch (error) {
    throw usageError(`--secret-key-file ${path}: ${(error as Error).message}`, hint);
  }
  if (/^\S+$/.test(key)) return key;
  throw usageError(`--secret-key-file ${path}: expected the key and nothing else`, hint);
}

function s3Params({ node, shared, accessKey, secretKeyFile, region }: TargetOptions): object {
  if (node !== undefined || shared)
    throw usageError('--node and --shared are for directories, not for S3', 'the same command without them');
  if (accessKey === undefined || secretKeyFile === undefined)
    throw usageError('an S3 target needs credentials', '--access-key KEY --secret-key-file FILE');
  return {
    kind: 's3',
    access_key: accessKey,
    s3_key_secret: readSecretKey(secretKeyFile),
    ...(region && { region }),
  };
}

function directoryParams({ node, shared = false, accessKey, secretKeyFile, region }: TargetOptions): object {
  if ((accessKey ?? secretKeyFile ?? region) !== undefined)
    throw usageError(
      'credentials and a region are for S3, not for a directory',
      'https://HOST/BUCKET as the location',
    );
  if (shared === (node !== undefined))
    throw usageError('a directory is either on one node or shared by all', 'either --node NODE or --shared');
  return shared ? { kind: 'shared' } : { kind: 'local', node_name: node };
}

export function targetAddOp(target: string, given: string, options: TargetOptions): OpInput {
  return {
    OP_ID: 'OP_BACKUP_TARGET_ADD',
    target,
    location: given.replace(/(?<=[^/])\/+$/, ''),
    ...(/^\w+:\/\//.test(given) ? s3Params(options) : directoryParams(options)),
    ...encodingParams(options),
    ...(options.format !== undefined && { format: Number(options.format) }),
    ...(options.timeout !== undefined && { timeout: parseDuration(options.timeout, '--timeout') }),
  };
}

function modify(
  session: Session,
  target: string,
  options: TargetOptions & SubmitOptions,
): Promise<ExitStatus> {
  const { accessKey, secretKeyFile, region, timeout, format } = options;
  if (accessKey !== undefined && secretKeyFile === undefined)
    throw usageError('a new access key needs its secret key', '--secret-key-file FILE');
  if (
    (secretKeyFile ?? region ?? timeout ?? format ?? options.encryptionKeyFile ?? options.compress) ===
    undefined
  )
    throw usageError('nothing to change', 'skein backup target modify --help');
  const changes = {
    ...encodingParams(options),
    ...(accessKey !== undefined && { access_key: accessKey }),
    ...(secretKeyFile !== undefined && { s3_key_secret: readSecretKey(secretKeyFile) }),
    ...(region !== undefined && { region }),
    ...(format !== undefined && { format: Number(format) }),
    ...(timeout !== undefined && { timeout: parseDuration(timeout, '--timeout') }),
  };
  return submitJobs(session, [[{ OP_ID: 'OP_BACKUP_TARGET_SET_PARAMS', target, ...changes }]], options);
}

async function takeOver(
  session: Session,
  target: string,
  options: SubmitOptions & { readonly force?: boolean },
): Promise<ExitStatus> {
  const loss = `The cluster that owns target ${target} can then no longer back up to it, and this cluster's retention applies to the backups there.`;
  await confirm(session, loss, options.force === true);
  return submitJobs(session, [[{ OP_ID: 'OP_BACKUP_TARGET_TAKE_OVER', target }]], options);
}

function addChangeCommands(parent: Command, wrap: Wrap): void {
  const example = 'skein backup target modify offsite --access-key skein2 --secret-key-file /root/s3.key';
  addSubmitOptions(addExamples(addEncodingOptions(parent.command('modify')), example))
    .description('change the settings of a backup target, or turn its encryption on')
    .option('--no-compress', 'do not compress new backups')
    .argument('<backup-target>')
    .option('--access-key <key>', 'new S3 access key')
    .option('--secret-key-file <file>', 'file with the new S3 secret key, or - for standard input')
    .option('--region <region>', 'S3 region')
    .option('--timeout <time>', 'fail a transfer that makes no progress for this long')
    .addOption(formatOption())
    .action(wrap(modify));
  addSubmitOptions(addExamples(parent.command('take-over'), 'skein backup target take-over vault'))
    .description('make this cluster the owner of a target that another cluster has used')
    .argument('<backup-target>')
    .option('-f, --force', 'do not ask for confirmation')
    .action(wrap(takeOver));
}

export function addTargetCommands(backup: Command, wrap: Wrap): void {
  const parent = backup
    .command('target')
    .description('manage the directories and S3 buckets that store backups');
  addSubmitOptions(
    addExamples(
      addEncodingOptions(parent.command('add').alias('create')),
      { note: 'A directory on one node', line: 'skein backup target add vault /srv/backups --node n3' },
      {
        note: 'A share that every node has mounted',
        line: 'skein backup target add nas /mnt/nas/skein --shared',
      },
      {
        note: 'An S3 bucket',
        line: 'skein backup target add offsite https://s3.example.org/backups --access-key skein --secret-key-file /root/s3.key',
      },
    ),
  )
    .description('add a backup target; backups that it already has can then be restored')
    .argument('<new-name>')
    .argument(
      '<directory-or-url>',
      'an absolute path, http(s)://HOST[:PORT]/BUCKET[/PREFIX], or http(s)://BUCKET.HOST[:PORT][//PREFIX]',
    )
    .option('-n, --node <node>', 'the directory is on this node')
    .option('--shared', 'the directory is the same on all nodes')
    .option('--access-key <key>', 'S3 access key')
    .option('--secret-key-file <file>', 'file with the S3 secret key, or - for standard input')
    .option('--region <region>', 'S3 region (default: us-east-1)')
    .option('--timeout <time>', 'fail a transfer that makes no progress for this long (default: 2m)')
    .addOption(formatOption())
    .action(
      wrap((session, name: string, location: string, options: TargetOptions & SubmitOptions) =>
        submitJobs(session, [[targetAddOp(name, location, options)]], options),
      ),
    );
  addExamples(parent.command('list'), 'skein backup target list')
    .description('list backup targets')
    .option('--no-headers', 'do not print column headers')
    .option('--separator <text>', 'separate the columns with this text instead of aligning them')
    .action(
      wrap(
        async (
          session,
          { headers, separator }: { readonly headers: boolean; readonly separator?: string },
        ) => {
          const { targets } = await session.call('backup.list', { targets_only: true });
          const columns = ['Target', 'Kind', 'Node', 'Location', 'Encrypted', 'Compressed', 'Format'].map(
            (title): Column => ({ title, align: 'left' }),
          );
          const rows = targets.map(({ name, kind, node, location, encrypted, compress, format = 1 }) => [
            name,
            kind,
            node ?? '-',
            location,
            encrypted ? 'yes' : 'no',
            compress ? 'yes' : 'no',
            String(format),
          ]);
          if (session.globals.json)
            session.printJson(targets.map(({ error: _error, warning: _warning, ...target }) => target));
          else session.printLines(formatTable(columns, rows, { headers, separator: separator ?? null }));
          for (const { warning } of targets) if (warning) session.terminal.err(`skein: ${warning}\n`);
          return exit_status.ok;
        },
      ),
    );
  addInfo(parent, wrap, {
    noun: 'backup target',
    example: 'vault',
    from: async (session) => (await session.call('backup.list', { targets_only: true })).targets,
  });
  addChangeCommands(parent, wrap);
  addSubmitOptions(addExamples(parent.command('remove').alias('delete'), 'skein backup target remove vault'))
    .description('remove a backup target from the cluster; its files are kept')
    .argument('<backup-target>')
    .action(
      wrap((session, target: string, options: SubmitOptions) =>
        submitJobs(session, [[{ OP_ID: 'OP_BACKUP_TARGET_REMOVE', target }]], options),
      ),
    );
}
