/** `skein support-bundle`: one text file with what is needed to diagnose a cluster. */
import { open } from 'node:fs/promises';
import { resolve } from 'node:path';
import { parseWhole } from '../../options/key-values.ts';
import { addExamples } from '../../runtime/examples.ts';
import { CliError } from '../../runtime/exit-status.ts';
import type { Register } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { bundleSections } from './bundle-sections.ts';

/** The largest number of log lines that an agent accepts in a request. */
const max_lines = 100_000;

async function writeBundle(
  session: Session,
  name: string | undefined,
  options: { readonly lines: string },
): Promise<void> {
  const { terminal } = session;
  const lines = Math.min(max_lines, parseWhole(options.lines, '--lines', 0));
  const stamp = new Date(terminal.now_ms()).toISOString().replace(/[-:]|\.\d+/g, '');
  const path = resolve(terminal.cwd, name ?? `skein-support-${stamp}.txt`);
  function cannotWrite({ code, message }: NodeJS.ErrnoException): never {
    throw new CliError(
      `cannot write ${path}: ${code === 'EEXIST' ? 'it already exists' : message}`,
      'skein support-bundle OTHER-FILE',
    );
  }

  const status = await session.call('status', {});
  const file = await open(path, 'wx', 0o600).catch(cannotWrite);
  const missing: string[] = [];
  try {
    for await (const section of bundleSections(session, status, lines)) {
      await file.appendFile(`===== ${section.title} =====\n${section.text}\n\n`).catch(cannotWrite);
      if (section.missing) missing.push(section.title);
    }
  } finally {
    await file.close();
  }

  if (session.globals.json) return session.printJson({ file: path, missing });
  if (missing.length > 0)
    terminal.err(`skein: these sections could not be read, and the file says why: ${missing.join(', ')}\n`);
  session.print(`Wrote ${path}`);
  session.print('It contains names, tags and addresses, so read it before you pass it on.');
}

export const register: Register = (program, wrap) => {
  addExamples(program.command('support-bundle'), 'skein support-bundle')
    .description('write versions, configuration, health and logs of all nodes to one file, without secrets')
    .argument('[file]', 'a file that does not exist yet (default: skein-support-TIME.txt)')
    .option('-n, --lines <count>', 'how many of the last lines of each log to include', '2000')
    .action(wrap(writeBundle));
};
