/** Reads Ganeti's config.data for a command. */
import { resolve } from 'node:path';
import { DocumentError, type GanetiDocument, parseDocument } from '../../../src/ganeti/document.ts';
import { oneLine } from '../../../src/text/escape.ts';
import { input_limits } from '../../../src/text/input-limits.ts';
import { readTextFileSync } from '../../../src/text/read-file.ts';
import { CliError, usageError } from '../../runtime/exit-status.ts';

export function readDocument(path: string, cwd: string): GanetiDocument {
  let text: string;
  try {
    text = readTextFileSync(path === '-' ? 0 : resolve(cwd, path), input_limits.cluster_file);
  } catch (error) {
    throw new CliError(`${path} cannot be read: ${(error as Error).message}`, "Ganeti's config.data");
  }
  try {
    return parseDocument(text);
  } catch (error) {
    if (!(error instanceof DocumentError)) throw error;
    const problems = error.problems.map((problem) => `\n  ${oneLine(problem)}`).join('');
    throw usageError(
      `${path} is not a valid Ganeti configuration:${problems}`,
      '/var/lib/ganeti/config.data from the Ganeti master node; run cfgverify there for details',
    );
  }
}
