/**
 * Starts a guest's process so that it dies with the keeper, the supervisor process that must be there to
 * fence it. `setpriv` sets a parent-death signal. A shell then checks that the keeper was still alive at that
 * point, joins the guest's cgroup, drops the keeper's protection from the OOM killer, and executes the
 * guest's program.
 *
 * The parent-death signal survives these execs, because none of them changes privileges. A sandbox, which
 * does change them, sets the signal again. Any other program that changes them loses the signal (see
 * `isUntied`).
 */
import { accessSync, constants, readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { launch_marker } from '../drivers/process/launch-marker.ts';
import { commandLine } from './proc-stat.ts';

const script_name = 'skein-launch';

/**
 * Nothing variable is inserted into this script. $1 is the keeper's pid, $2 is the path of `cgroup.procs` or
 * empty, $3 and $4 are the {@link LaunchFiles}, and the other arguments are the guest's command. With
 * `command`, a log that cannot be opened does not end the shell.
 */
const script = `${launch_marker}[ "$PPID" = "$1" ] || exit 125
if [ -n "$2" ]; then echo 0 > "$2" || exit 125; fi
read -r score < /proc/self/oom_score_adj
case $score in -*) echo 0 > /proc/self/oom_score_adj ;; esac
if [ -n "$3" ]; then
  if [ -s "$3" ]; then mv -f -- "$3" "$3.1"; fi
  mask=$(umask)
  umask 077
  command exec > "$3" 2>&1
  umask "$mask"
fi
if [ -n "$4" ]; then mkdir -p -- "\${4%/*}" && true > "$4" || exit 125; fi
shift 4
exec "$@"`;

/**
 * Files on storage that may hang. The script creates them, because the watchdog would reset the host if the
 * keeper waited for them. An empty name stands for no file.
 */
export interface LaunchFiles {
  readonly log: string;
  /** The record of a Xen domain. The program does not start without it. */
  readonly record: string;
}

/** Returns the path of `setpriv`, or null if it is not in the search path. */
export function findSetpriv(path: string | undefined): string | null {
  for (const dir of (path ?? '/usr/bin:/bin').split(delimiter)) {
    const file = join(dir, 'setpriv');
    try {
      accessSync(file, constants.X_OK);
      return file;
    } catch (error) {
      if (!['ENOENT', 'EACCES', 'ENOTDIR'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
    }
  }
  return null;
}

export function launchArguments(
  keeper_pid: number,
  group_dir: string,
  { log, record }: LaunchFiles,
  argv: readonly string[],
): readonly string[] {
  const procs = group_dir === '' ? '' : join(group_dir, 'cgroup.procs');
  return [
    '--pdeathsig',
    'KILL',
    '--',
    '/bin/sh',
    '-c',
    script,
    script_name,
    String(keeper_pid),
    procs,
    log,
    record,
    ...argv,
  ];
}

/** Whether the launch script has executed the guest's program. It returns false if the process is gone. */
export function isLaunched(pid: number): boolean {
  const line = commandLine(pid);
  return line !== '' && !line.includes(launch_marker);
}

/** The key AT_SECURE in a process's auxiliary vector; see getauxval(3). */
const at_secure = 23n;

/**
 * Whether the last exec of the process has cleared its parent-death signal, so that it would outlive the
 * keeper. Only a process itself can read that signal, so this reads the kernel's reason to clear it:
 * set-user-ID, set-group-ID, file capabilities, or a security module. It returns false if the process is
 * gone.
 */
export function isUntied(pid: number): boolean {
  try {
    const words = new BigUint64Array(Uint8Array.from(readFileSync(`/proc/${pid}/auxv`)).buffer);
    return words.some((key, at) => at % 2 === 0 && key === at_secure && words[at + 1] !== 0n);
  } catch (error) {
    if (!['ENOENT', 'ESRCH', 'EACCES'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
    // If the process is alive but its auxiliary vector is unreadable, its privileges differ from the
    // keeper's.
    return isLaunched(pid);
  }
}
