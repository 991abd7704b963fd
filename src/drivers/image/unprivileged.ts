/**
 * Runs the programs that parse untrusted images, without privileges or network access, and with resource
 * limits.
 */

import { confinesAsRoot } from '../process/confinement.ts';
import { containedArgv } from '../process/contained-argv.ts';
import { default_path, requireProgram } from '../process/program-path.ts';

/**
 * The user ID under which images are parsed. Debian reserves this ID and gives it to no account. It is not
 * `nobody`, which other services use.
 */
export const parser_uid = 65_533;
/**
 * The name by which a parser opens the image. The kernel checks the file's mode, but not that of its
 * directories.
 */
export const parser_input = '/proc/self/fd/3';
/**
 * The environment of the parsing programs. Without `MALLOC_ARENA_MAX`, the C library would reserve 64 MiB of
 * their limited address space for each thread.
 */
export const parser_env = { PATH: default_path, LC_ALL: 'C', MALLOC_ARENA_MAX: '1' } as const;

const limits = [`--as=${4 * 2 ** 30}`, '--core=0'];

export const isRoot = (): boolean => process.getuid?.() === 0;

/**
 * Returns the command line that runs `argv` without privileges.
 * @param input The file or directory that the program can open as {@link parser_input}.
 * @param max_file_bytes The size up to which it may write a file.
 */
export async function unprivileged(
  argv: readonly string[],
  input = '/dev/null',
  max_file_bytes = 4096,
): Promise<readonly string[]> {
  const [program = '', ...args] = argv;
  const ids = [`--reuid=${parser_uid}`, `--regid=${parser_uid}`, '--clear-groups'];
  const drop = confinesAsRoot() ? ['unshare', '--net', 'setpriv', ...ids, '--no-new-privs', '--'] : [];
  const open = ['/bin/sh', '-c', 'exec 3<"$0" && exec "$@"', input];
  return containedArgv([
    ...open,
    ...drop,
    'prlimit',
    ...limits,
    `--fsize=${max_file_bytes}`,
    await requireProgram(program),
    ...args,
  ]);
}
