/**
 * Checks that Skein's own directories have free space and inodes, and can be written. Storage pools are
 * monitored separately.
 */

import { join } from 'node:path';
import type { DirectoryUsage, HostFacts } from '../../../../drivers/host/host-facts.ts';
import type { HostProblem } from '../../../../ops/host-problems.ts';
import { run_directory_key } from '../../../../ops/planning/requirements.ts';
import { bytes_per_mib } from '../../../../text/quantities.ts';
import type { AgentOptions } from '../../../base/agent-options.ts';
import type { ProbeFactory } from '../probe.ts';

type Paths = Pick<AgentOptions, 'data_dir' | 'run_dir' | 'log_dir'>;

interface Directory {
  readonly role: string;
  readonly path: string;
  /**
   * True if guests cannot be started without this directory. The other directories are created when they are
   * first used.
   */
  readonly is_vital?: true;
  readonly may_be_shared?: true;
}

/**
 * The directories in order of importance. If several are on one file system, a problem is reported only for
 * the first.
 */
const directoriesOf = ({ data_dir, run_dir, log_dir }: Paths): readonly Directory[] => [
  { role: 'data', path: data_dir, is_vital: true },
  { role: 'run', path: run_dir, is_vital: true },
  { role: 'log', path: log_dir, is_vital: true },
  { role: 'scratch', path: join(data_dir, 'scratch') },
  { role: 'image', path: join(data_dir, 'images'), may_be_shared: true },
  { role: 'export', path: join(data_dir, 'export'), may_be_shared: true },
  { role: 'cache', path: '/var/cache/skein' },
];

/**
 * A shortage is reported only if both the free fraction and the free amount are low. That avoids false alarms
 * for large disks, and for small disks that are empty.
 */
const thresholds = [
  { severity: 'critical', share: 0.05, bytes: 1_024 * bytes_per_mib, inodes: 5_000 },
  { severity: 'warning', share: 0.15, bytes: 5_120 * bytes_per_mib, inodes: 50_000 },
] as const;

const labelOf = ({ role, path }: Directory): string => `its ${role} directory ${path}`;

function weigh(
  { is_vital }: Directory,
  severity: HostProblem['severity'],
): Pick<HostProblem, 'severity' | 'avoid'> {
  return is_vital && severity === 'critical' ? { severity, avoid: true } : { severity: 'warning' };
}

/**
 * Marks a problem of the run directory as preventing starts, because every start of a guest writes its record
 * and its sockets there.
 */
function preventsStarts(directory: Directory, why: string): Pick<HostProblem, 'unmet'> {
  return directory.role === 'run'
    ? { unmet: { key: run_directory_key, reason: `${labelOf(directory)} ${why}` } }
    : {};
}

function shortage(directory: Directory, usage: DirectoryUsage): HostProblem | null {
  const { free_bytes, total_bytes, free_inodes, total_inodes } = usage;
  for (const { severity, share, bytes, inodes } of thresholds) {
    const lacks_space = free_bytes < Math.min(bytes, share * total_bytes);
    if (!lacks_space && free_inodes >= Math.min(inodes, share * total_inodes)) continue;
    const left = lacks_space ? `${Math.floor(free_bytes / bytes_per_mib)} MiB` : `${free_inodes} inodes`;
    const percent = Math.floor(
      100 - 100 * (lacks_space ? free_bytes / total_bytes : free_inodes / total_inodes),
    );
    return {
      id: `space/${directory.role}`,
      kind: 'directory-nearly-full',
      ...weigh(directory, severity),
      ...((free_bytes === 0 || (total_inodes > 0 && free_inodes === 0)) &&
        preventsStarts(directory, 'is full')),
      text: `has only ${left} free for ${labelOf(directory)}, whose file system is ${percent} % full`,
      remedy: "Enlarge that file system, or delete files on it that are not Skein's.",
    };
  }
  return null;
}

function unusable(directory: Directory, reason: string): HostProblem {
  const known: Readonly<Record<string, string>> = { ENOENT: 'it does not exist', EROFS: 'it is read-only' };
  return {
    id: `directory/${directory.role}`,
    kind: 'host-changed',
    ...weigh(directory, 'critical'),
    ...preventsStarts(directory, 'cannot be written'),
    text: `cannot write to ${labelOf(directory)}: ${known[reason] ?? reason}`,
    remedy: 'Check that it exists and is mounted for writing, and read the kernel log.',
  };
}

export async function directoryProblems(
  facts: Pick<HostFacts, 'usage'>,
  paths: Paths,
): Promise<readonly HostProblem[]> {
  const by_cause = new Map<string, HostProblem | null>();
  const add = (cause: string, problem: HostProblem | null): void => {
    if (!by_cause.has(cause)) by_cause.set(cause, problem);
  };
  for (const directory of directoriesOf(paths)) {
    try {
      const usage = await facts.usage(directory.path, directory.may_be_shared === true);
      add(`space ${usage.device}`, shortage(directory, usage));
      // A cache directory that cannot be written is not reported. It belongs to root, and Skein also works
      // without it.
      if (usage.write_error !== null && directory.role !== 'cache')
        add(`write ${usage.device}`, unusable(directory, usage.write_error));
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      if (code !== 'ENOENT') add(directory.path, unusable(directory, message));
      else if (directory.is_vital) add(directory.path, unusable(directory, code));
    }
  }
  return [...by_cause.values()].filter((problem) => problem !== null);
}

export const createDirectoryProbe: ProbeFactory = ({ measures: { facts }, options }) =>
  facts
    ? {
        name: 'directories',
        every_ms: 45_000,
        while_failing_ms: 5_000,
        run: () => directoryProblems(facts, options),
      }
    : null;
