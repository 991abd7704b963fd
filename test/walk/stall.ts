/**
 * Makes copy operations last as long as the walk wants, although its disks are tiny. A backup or a restore
 * stalls in its transfer process, and a clone in the `rename` script of the OS definition. Each creates a
 * marker file, and waits until that is removed.
 */
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { requireProgram } from '../../src/drivers/process/program-path.ts';
import { os_name } from './media.ts';

export interface Stall {
  begin(): void;
  /** How many programs have stalled since `begin`. */
  count(): number;
  end(): void;
}

/** Call it after `writeMedia`, and before the lab starts, because its hosts inherit the environment. */
export async function installStall(dir: string): Promise<Stall> {
  const [marks, programs] = [join(dir, 'stalled'), join(dir, 'bin')];
  const script = (path: string, ...lines: readonly string[]): void =>
    writeFileSync(path, ['#!/bin/sh', ...lines, ''].join('\n'), { mode: 0o755 });
  script(
    join(dir, 'os', os_name, 'rename'),
    `mark=$(mktemp -qp '${marks}')`,
    'while [ -e "$mark" ]; do sleep 0.2; done',
  );
  // An agent starts the transfer process through unshare, and passes on no variable but PATH.
  mkdirSync(programs);
  const preload = new URL('./stall-transfer.ts', import.meta.url);
  script(
    join(programs, 'unshare'),
    `if [ -d '${marks}' ]; then export WALK_MARKS='${marks}' NODE_OPTIONS="--import=${preload}"; fi`,
    `exec '${await requireProgram('unshare')}' "$@"`,
  );
  process.env.PATH = [programs, process.env.PATH].join(delimiter);
  return {
    begin: () => mkdirSync(marks),
    count: () => readdirSync(marks).length,
    end: () => rmSync(marks, { recursive: true, maxRetries: 5 }),
  };
}
