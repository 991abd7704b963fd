/** `skein export ganeti`: this cluster in a file that Ganeti's tools read. */
import { writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { exportDocument, type Release, releases } from '../../src/ganeti/export-document.ts';
import { formatTextCluster } from '../../src/placement/formats/text-format-write.ts';
import { CliError, usageError } from '../runtime/exit-status.ts';
import type { Register } from '../runtime/register.ts';
import type { Session } from '../runtime/session.ts';

interface ExportOptions {
  readonly output?: string;
  readonly release: string;
  readonly master?: string;
  readonly text?: boolean;
}

const isRelease = (text: string): text is Release => Object.hasOwn(releases, text);

async function exportGaneti(session: Session, options: ExportOptions): Promise<void> {
  const { release, output, master = null } = options;
  if (!isRelease(release))
    throw usageError(`--release ${release} is not known`, `one of ${Object.keys(releases).join(', ')}`);
  if (options.text) {
    const { cluster } = await session.call('placement.cluster', {});
    write(session, output, formatTextCluster(cluster));
    return;
  }
  const present = await session.call('config.get', {});
  if (master !== null && !present.nodes.some(({ name }) => name === master))
    throw new CliError(`there is no node ${master}`, 'skein node list');
  const { document, notes } = exportDocument(present, release, master);
  for (const { about, text } of notes) session.terminal.err(`${about.join(', ')}: ${text}\n`);
  write(session, output, `${JSON.stringify(document)}\n`);
}

function write(session: Session, path: string | undefined, text: string): void {
  if (path === undefined) {
    session.terminal.out(text);
    return;
  }
  try {
    // Never over another: the file beside it may be the only copy of a real cluster's.
    writeFileSync(resolve(session.terminal.cwd, path), text, { flag: 'wx', mode: 0o600 });
  } catch (error) {
    throw new CliError(`${path} cannot be written: ${(error as Error).message}`, '--output with a new name');
  }
}

export const register: Register = (program, wrap) => {
  program
    .command('export')
    .description('this cluster for another cluster manager’s tools')
    .command('ganeti')
    .description('as Ganeti’s config.data, or as its htools’ text format')
    .option('-o, --output <path>', 'a new file (default: the standard output)')
    .option('--release <release>', `of Ganeti: ${Object.keys(releases).join(', ')}`, '3.0')
    .option('--master <node>', 'who is to be Ganeti’s master (default: the first master candidate)')
    .option('--text', 'for htools -t: what instances and hosts have and use now')
    .action(wrap(exportGaneti));
};
