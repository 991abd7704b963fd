/** `skein export ganeti`: writes this cluster's configuration in a format that Ganeti's tools read. */
import { writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { exportDocument, type Release, releases } from '../../../src/ganeti/export-document.ts';
import { formatTextCluster } from '../../../src/placement/formats/text-format-write.ts';
import { addExamples } from '../../runtime/examples.ts';
import { CliError, usageError } from '../../runtime/exit-status.ts';
import type { Register } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';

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
    throw usageError(
      `--release: unsupported version "${release}"`,
      `one of ${Object.keys(releases).join(', ')}`,
    );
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
    // Never overwrite an existing file, because it may be the only copy of a real Ganeti cluster's
    // configuration.
    writeFileSync(resolve(session.terminal.cwd, path), text, { flag: 'wx', mode: 0o600 });
  } catch (error) {
    throw new CliError(`${path} cannot be written: ${(error as Error).message}`, '--output with a new name');
  }
}

export const register: Register = (program, wrap) => {
  const parent = program.command('export').description('export the configuration for Ganeti’s tools');
  addExamples(parent.command('ganeti'), 'skein export ganeti -o config.data', {
    note: 'Write a file for `hbal -t`',
    line: 'skein export ganeti --text -o cluster.txt',
  })
    .description('write the configuration as Ganeti’s config.data, or in the text format of its htools')
    .option('-o, --output <path>', 'file to create; it must not exist (default: standard output)')
    .option('--release <release>', `Ganeti version to write for: ${Object.keys(releases).join(', ')}`, '3.0')
    .option('--master <node>', 'node to record as Ganeti’s master (default: the first master candidate)')
    .option('--text', 'write the current resources and their use in the format of htools -t')
    .action(wrap(exportGaneti));
};
