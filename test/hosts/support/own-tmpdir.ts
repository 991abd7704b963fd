/**
 * A private temporary directory for tests that kill agents. An agent that is killed during a transfer cannot
 * remove its temporary files, so the test must.
 */
import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** Gives this process and its children a temporary directory that is removed when the process exits. */
export function useOwnTmpdir(): void {
  // The name is short because the length of a socket's path is limited.
  const directory = mkdtempSync(join(tmpdir(), 't'));
  chmodSync(directory, 0o1777);
  process.env.TMPDIR = directory;
  process.once('exit', () => rmSync(directory, { recursive: true, force: true }));
}
