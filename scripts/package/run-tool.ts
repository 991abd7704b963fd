/** Runs the external tools that build and sign a package. */
import { type SpawnSyncOptions, spawnSync } from 'node:child_process';
import { basename } from 'node:path';

const debian_packages: Readonly<Record<string, string>> = {
  'apt-ftparchive': 'apt-utils',
  git: 'git',
  gpg: 'gnupg',
};

/**
 * Returns the program's output. Its messages go to the terminal, on which gpg may also ask for a passphrase.
 */
export function runTool(
  program: string,
  args: readonly string[],
  options: Pick<SpawnSyncOptions, 'cwd' | 'env' | 'stdio'> = {},
): string {
  const { error, status, signal, stdout } = spawnSync(program, args, {
    stdio: ['inherit', 'pipe', 'inherit'],
    ...options,
    encoding: 'utf8',
    timeout: 600_000,
    maxBuffer: 64 << 20,
  });
  if (error && 'code' in error && error.code === 'ENOENT' && program in debian_packages)
    throw new Error(`${program} is not installed\nTry: apt install ${debian_packages[program]}`);
  if (error) throw error;
  if (status !== 0) throw new Error(`${basename(program)} failed with ${signal ?? `exit status ${status}`}`);
  return stdout;
}
