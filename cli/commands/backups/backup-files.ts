/**
 * `skein backup browse` and `skein backup extract`: list and fetch single files from the backup of an
 * instance.
 */

import { connect, type Socket } from 'node:net';
import { resolve } from 'node:path';
import type { Command } from 'commander';
import { ApiCallError, type CallOptions } from '../../../src/node/services/api/api-client.ts';
import type { ApiMethods } from '../../../src/node/services/api/api-types.ts';
import { counted } from '../../../src/text/quantities.ts';
import { formatTime } from '../../output/fields.ts';
import { type Column, formatTable } from '../../output/table.ts';
import type { RemoteConnection } from '../../remote/connection.ts';
import { addExamples } from '../../runtime/examples.ts';
import { CliError, type ExitStatus, exit_status, usageError } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { findBackup, tellOwners } from './backup-jobs.ts';
import { type Write, withOutputFile } from './output-file.ts';

type Params = ApiMethods['backup.browse']['params'];
type Extracted = ApiMethods['backup.extract']['result'];

interface BrowseOptions {
  readonly target?: string;
}

interface ExtractOptions extends BrowseOptions {
  readonly output: string;
  readonly force?: boolean;
}

const columns = ['Type', 'Bytes', 'Modified', 'Name'].map(
  (title): Column => ({ title, align: title === 'Bytes' ? 'right' : 'left' }),
);
/**
 * Later modification times are not shown. A guest can store timestamps that are too large to format as a
 * date.
 */
const max_time_s = 2e11;

/**
 * Splits the arguments into a backup ID and a path. Both are optional. A single argument is the path if it
 * contains a slash.
 */
function idAndPath(first?: string, second?: string): readonly [id: string | undefined, path: string] {
  const [id, path = '/'] =
    second === undefined && first?.includes('/') ? [undefined, first] : [first, second];
  if (path.startsWith('/')) return [id, path];
  throw usageError('the path must begin with a slash, as in /disk0p1/etc', 'skein backup browse --help');
}

async function locate(
  session: Session,
  name: string,
  id: string | undefined,
  options: BrowseOptions,
): Promise<Omit<Params, 'path'>> {
  const backup = await findBackup(session, name, id, options);
  tellOwners(session, [backup]);
  return { instance: backup.former_name ?? backup.instance, target: backup.target, id: backup.id };
}

/**
 * Returns call options that print the agent's notices. They set no timeout, because the agent itself ends a
 * call that makes no progress.
 */
function progressOptions(session: Session, onSocket?: (path: string) => void): CallOptions {
  return {
    timeout_ms: null,
    onEvent(event) {
      const { notice, socket } = event as { notice?: string; socket?: string };
      if (notice) session.terminal.err(`skein: ${notice}\n`);
      if (socket) onSocket?.(socket);
    },
  };
}

/**
 * Repeats a read through the remote API once if the connection to the answering node is lost. Only one other
 * node is tried, because each node must copy the whole backup first.
 */
async function onceMoreIfLost<T>(session: Session, read: () => Promise<T>): Promise<T> {
  try {
    return await read();
  } catch (error) {
    if (!session.remote || !(error instanceof ApiCallError) || error.code !== 'unknown-outcome') throw error;
    session.terminal.err(`skein: ${error.message}; starting again\n`);
    return read();
  }
}

async function browse(
  session: Session,
  name: string,
  first: string | undefined,
  second: string | undefined,
  options: BrowseOptions,
): Promise<ExitStatus> {
  const [id, path] = idAndPath(first, second);
  const params = { ...(await locate(session, name, id, options)), path };
  const entries = await onceMoreIfLost(session, () =>
    session.call('backup.browse', params, progressOptions(session)),
  );
  const rows = entries.map(({ type, size_bytes, mtime, name }) => [
    type,
    String(size_bytes ?? '-'),
    mtime !== null && mtime > 0 && mtime < max_time_s ? formatTime(mtime) : '-',
    path === '/' ? `/${name}` : name,
  ]);
  if (session.globals.json) session.printJson(entries);
  else session.printLines(formatTable(columns, rows, { headers: true, separator: null }));
  return exit_status.ok;
}

async function receiveRemotely(
  session: Session,
  remote: RemoteConnection,
  params: Params,
  write: Write,
): Promise<Extracted> {
  const { download } = await import('./download.ts');
  const stop = new AbortController();
  const restore = session.terminal.onInterrupt(() => {
    stop.abort(new CliError('the extraction was interrupted', 'the same command again'));
    void session.end();
  });
  try {
    // Browse first, because that call reports progress while the node copies the backup. A download cannot
    // report it.
    await session.call('backup.browse', { ...params, path: '/' }, progressOptions(session));
    return await download(remote, session.terminal, params, write, stop.signal);
  } catch (error) {
    throw stop.signal.reason ?? error;
  } finally {
    restore();
  }
}

async function receive(session: Session, params: Params, write: Write): Promise<Extracted> {
  if (session.remote) return receiveRemotely(session, session.remote, params, write);
  const received = Promise.withResolvers<number>();
  let socket: Socket | undefined;
  async function read(path: string): Promise<number> {
    socket = connect(path);
    for await (const bytes of socket) write(bytes);
    return socket.bytesRead;
  }
  const again = 'the same command again';
  const restore = session.terminal.onInterrupt(() =>
    received.reject(new CliError('the extraction was interrupted', again)),
  );
  try {
    const options = progressOptions(
      session,
      (path) => void read(path).then(received.resolve, received.reject),
    );
    const [result, size_bytes] = await Promise.all([
      session.call('backup.extract', params, options),
      received.promise,
    ]);
    if (size_bytes === result.size_bytes) return result;
    throw new CliError(`only ${size_bytes} of ${result.size_bytes} bytes arrived`, again);
  } finally {
    restore();
    socket?.destroy();
  }
}

async function extract(
  session: Session,
  name: string,
  first: string | undefined,
  second: string | undefined,
  options: ExtractOptions,
): Promise<ExitStatus> {
  const { terminal } = session;
  const [id, path] = idAndPath(first, second);
  if (path === '/')
    throw usageError('expected the path of a file or directory', `skein backup browse ${name}`);
  if (options.output === '-' && terminal.out_is_tty)
    throw usageError("a guest's file could take control of the terminal", 'pipe it into less');
  const params = { ...(await locate(session, name, id, options)), path };
  if (options.output === '-') {
    terminal.endWithOutput?.();
    await receive(session, params, (bytes) => terminal.out(bytes));
    return exit_status.ok;
  }
  const output = resolve(terminal.cwd, options.output);
  const result = await onceMoreIfLost(session, () =>
    withOutputFile(output, options.force === true, (write) => receive(session, params, write)),
  );
  const what = `${result.format === 'tar' ? 'a tar archive of ' : ''}${counted(result.size_bytes, 'byte')}`;
  if (session.globals.json) session.printJson({ id: params.id, output, ...result });
  else session.print(`Wrote ${what} from backup ${params.id} to ${output}.`);
  return exit_status.ok;
}

const addBackupArguments = (command: Command): Command =>
  command
    .argument('<instance>', 'the instance that was backed up, which may have been removed')
    .argument('[backup]', 'its ID (default: the newest)')
    .option('--target <backup-target>', 'look only in this target');

export function addFileCommands(backup: Command, wrap: Wrap): void {
  addBackupArguments(
    addExamples(
      backup.command('browse'),
      'skein backup browse web1',
      'skein backup browse web1 /disk0p1/etc',
    ),
  )
    .description('list the file systems or files in a backup, which is first copied to this node')
    .argument('[path]', 'a file system and a directory in it (default: list the file systems)')
    .action(wrap(browse));
  addBackupArguments(
    addExamples(
      backup.command('extract'),
      'skein backup extract web1 /disk0p1/etc/fstab -o fstab',
      'skein backup extract web1 20260301T021500Z-4f9a1c /vg0:home/alice -o alice.tar',
    ),
  )
    .description('fetch one file from a backup, or a directory as a tar archive')
    .argument('[path]', 'the file or directory, as `backup browse` shows it (required)')
    .requiredOption('-o, --output <file>', 'the file to write, or - for standard output')
    .option('-f, --force', 'replace the output file if it exists')
    .action(wrap(extract));
}
