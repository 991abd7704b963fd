/**
 * Detects definite faults of this host: memory errors, a file system that has become read-only, a disk that
 * reports that it is failing, and anything that the operator's own program reports.
 *
 * If one of these checks cannot be carried out, its last result is kept. The checks leave nothing behind on
 * the host, never wake a sleeping disk, and always end in bounded time.
 */
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isReserveRunningOut } from '../process/data-reserve.ts';
import { findProgram } from '../process/program-path.ts';
import { outputTail, runCommand } from '../process/run-command.ts';
import { filesIn } from '../storage/storage-files.ts';
import { DriverError } from '../types.ts';
import { mountState, wentReadOnly } from './mounts.ts';
import { tryWrite } from './storage-probe.ts';
import type { HealthDriver, HealthProblem } from './types.ts';

export interface HealthDriverOptions {
  /**
   * The absolute path of the operator's health program, which need not exist. Its argument is the node's
   * name.
   */
  readonly program: string;
  readonly program_timeout_ms: number;
  /**
   * Called with the error message when a check cannot be carried out. It is not called again for that check
   * while the message stays the same.
   */
  onWarning(text: string): void;
  /** This and the next two options are for tests only. */
  readonly edac_dir?: string;
  readonly mountinfo?: string;
  readonly smartctl?: string;
  now_ms(): number;
}

/** The exit status that monitoring plugins use for CRITICAL. */
const critical_status = 2;
/** The bit in the exit status of `smartctl` that means that the disk reports that it is failing. */
const disk_failing_bit = 8;
const disks_every_ms = 3_600_000;
const smart_timeout_ms = 20_000;
const max_disks = 64;
/** The length limit for the program's message, which is stored in the Raft log of every node. */
const max_text_chars = 200;

export function createHealthDriver(options: HealthDriverOptions): HealthDriver {
  const {
    edac_dir = '/sys/devices/system/edac/mc',
    mountinfo = '/proc/self/mountinfo',
    smartctl = 'smartctl',
  } = options;
  const last = new Map<string, readonly HealthProblem[]>();
  const warned = new Map<string, string>();
  let disks_at_ms = Number.NEGATIVE_INFINITY;

  /** Reports the uncorrectable memory errors since the host booted or the counters were reset. */
  async function memory(): Promise<readonly HealthProblem[]> {
    const found: HealthProblem[] = [];
    for (const name of await entries(edac_dir)) {
      if (!/^mc\d+$/.test(name)) continue;
      const count = Number(await readFile(join(edac_dir, name, 'ue_count'), 'latin1'));
      if (count > 0) found.push({ source: `memory ${name}`, text: `uncorrectable memory errors (${name})` });
    }
    return found;
  }

  /**
   * Returns the directory's mount point if a test write fails. An ext4 file system that has stopped writing
   * after an error can still show as `rw` in the mount table, so only a write reveals it.
   */
  async function refusesWrites(table: string, directory: string): Promise<readonly string[]> {
    let path = directory;
    try {
      path = await filesIn(directory).realpath(directory);
      if (mountState(table, path)?.writable) await tryWrite(directory);
      return [];
    } catch (error) {
      // A directory that is missing, full or hanging is no reason to move guests away.
      const { code } = error as NodeJS.ErrnoException;
      return code === 'EROFS' || code === 'EIO' ? [mountState(table, path)?.at ?? path] : [];
    }
  }

  async function mounts(directories: readonly string[]): Promise<readonly HealthProblem[]> {
    const table = await readFile(mountinfo, 'utf8');
    const refusing = await Promise.all(directories.map((directory) => refusesWrites(table, directory)));
    return [...new Set([...wentReadOnly(table, directories), ...refusing.flat()])].map((at) => ({
      source: `mount ${at}`,
      text: `the file system of ${at} has become read-only`,
    }));
  }

  async function disks(): Promise<readonly HealthProblem[]> {
    const known = last.get('disks') ?? [];
    if (options.now_ms() - disks_at_ms < disks_every_ms) return known;
    disks_at_ms = options.now_ms();
    const program = await findProgram(smartctl);
    if (program === null) return [];
    const { stdout } = await runCommand([program, '--scan'], { timeout_ms: smart_timeout_ms });
    const found: HealthProblem[] = [];
    for (const line of stdout.split('\n').slice(0, max_disks)) {
      const device = /^(\/dev\/\S+) -d (\S+)/.exec(line);
      if (device === null) continue;
      const [, path = '', kind = ''] = device;
      const { code } = await runCommand([program, '-H', '-n', 'standby', '-d', kind, path], {
        timeout_ms: smart_timeout_ms,
        // The exit status is a bit mask of many conditions, and only one of them matters here.
        allow_failure: true,
      });
      if ((code & disk_failing_bit) !== 0)
        found.push({ source: `disk ${path}`, text: `disk ${path} reports that it is failing (SMART)` });
    }
    return found;
  }

  async function operators(node: string): Promise<readonly HealthProblem[]> {
    const program = await findProgram(options.program);
    if (program === null) return [];
    const { code, stdout, stderr } = await runCommand([program, node], {
      timeout_ms: options.program_timeout_ms,
      allow_failure: true,
    });
    if (code === 0) return [];
    const [said = ''] = outputTail(stdout, 100).split('\n');
    if (code === critical_status)
      return [
        { source: 'program', text: said.trim().slice(0, max_text_chars) || `${program} reports a problem` },
      ];
    throw new DriverError(
      'failed',
      `${program} exited with status ${code}: expected 0 (healthy) or ${critical_status} (degraded): ${outputTail(stderr, 3)}`,
    );
  }

  async function ask(
    source: string,
    look: () => Promise<readonly HealthProblem[]>,
  ): Promise<readonly HealthProblem[]> {
    try {
      const found = await look();
      last.set(source, found);
      warned.delete(source);
      return found;
    } catch (error) {
      const { message } = error as Error;
      if (warned.get(source) !== message) options.onWarning(message);
      warned.set(source, message);
      return last.get(source) ?? [];
    }
  }

  return {
    async look(node, directories) {
      const found = await Promise.all([
        ask('memory', memory),
        ask('mounts', () => mounts(directories)),
        ask('reserve', reserve),
        ask('disks', disks),
        ask('program', () => operators(node)),
      ]);
      return found.flat();
    },
  };
}

/**
 * Reports that the space reserved for a full data directory is running out. The agent stops when that reserve
 * is gone, so the guests must be moved while it can still migrate them.
 */
async function reserve(): Promise<readonly HealthProblem[]> {
  const text = 'its data directory is full, and the reserved space is running out';
  return (await isReserveRunningOut()) ? [{ source: 'reserve', text }] : [];
}

/**
 * Lists a directory, or returns an empty list if it does not exist. Most virtual hosts have no EDAC
 * directory.
 */
async function entries(directory: string): Promise<readonly string[]> {
  try {
    return (await readdir(directory)).sort();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
    throw error;
  }
}
