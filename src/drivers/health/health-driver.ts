/**
 * Looks for what is certainly wrong with this host: memory errors, a file system that went read-only, a disk
 * that says that it fails, and whatever the operator's own program looks at.
 *
 * A source that cannot be asked says nothing new: what it said last stands. Guarantees: leaves nothing on the
 * host, wakes no sleeping disk to ask for its health, and each look ends in bounded time.
 */
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isReserveRunningOut } from '../process/data-reserve.ts';
import { findProgram } from '../process/program-path.ts';
import { outputTail, runCommand } from '../process/run-command.ts';
import { filesIn } from '../storage/storage-files.ts';
import { DriverError } from '../types.ts';
import { mountOf, wentReadOnly } from './mounts.ts';
import { tryWrite } from './storage-probe.ts';
import type { HealthDriver, HealthProblem } from './types.ts';

export interface HealthDriverOptions {
  /** Absolute path of the operator's program; there need be none. It is given the node's name. */
  readonly program: string;
  readonly program_timeout_ms: number;
  /** A source could not be asked: once for each reason. */
  onWarning(text: string): void;
  /** Tests only. */
  readonly edac_dir?: string;
  readonly mountinfo?: string;
  readonly smartctl?: string;
  now_ms(): number;
}

/** What monitoring programs call CRITICAL. */
const critical_status = 2;
/** `smartctl`: the disk says that it fails. */
const disk_failing_bit = 8;
const disks_every_ms = 3_600_000;
const smart_timeout_ms = 20_000;
const most_disks = 64;
/** It is in every log. */
const most_text = 200;

/** Creates the health driver of this host. */
export function createHealthDriver(options: HealthDriverOptions): HealthDriver {
  const {
    edac_dir = '/sys/devices/system/edac/mc',
    mountinfo = '/proc/self/mountinfo',
    smartctl = 'smartctl',
  } = options;
  const last = new Map<string, readonly HealthProblem[]>();
  const warned = new Map<string, string>();
  let disks_at_ms = Number.NEGATIVE_INFINITY;

  /** Errors that could not be corrected, since the host came up or the counters were reset. */
  async function memory(): Promise<readonly HealthProblem[]> {
    const found: HealthProblem[] = [];
    for (const name of await entries(edac_dir)) {
      if (!/^mc\d+$/.test(name)) continue;
      const count = Number(await readFile(join(edac_dir, name, 'ue_count'), 'latin1'));
      if (count > 0) found.push({ source: `memory ${name}`, text: `uncorrectable memory errors (${name})` });
    }
    return found;
  }

  /** An ext4 that has given up still shows as `rw` in the mount table: only a write tells. */
  async function refusesWrites(table: string, directory: string): Promise<readonly string[]> {
    let path = directory;
    try {
      path = await filesIn(directory).realpath(directory);
      if (mountOf(table, path)?.writable) await tryWrite(directory);
      return [];
    } catch (error) {
      // A directory that is missing, full or hanging is no reason to move guests away.
      const { code } = error as NodeJS.ErrnoException;
      return code === 'EROFS' || code === 'EIO' ? [mountOf(table, path)?.at ?? path] : [];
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
    for (const line of stdout.split('\n').slice(0, most_disks)) {
      const device = /^(\/dev\/\S+) -d (\S+)/.exec(line);
      if (device === null) continue;
      const [, path = '', kind = ''] = device;
      const { code } = await runCommand([program, '-H', '-n', 'standby', '-d', kind, path], {
        timeout_ms: smart_timeout_ms,
        // Its bits tell many things apart; one of them is ours.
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
      return [{ source: 'program', text: said.trim().slice(0, most_text) || `${program} reports a problem` }];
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

/** The agent stops when the reserve is gone, so the guests leave while it can still migrate them. */
async function reserve(): Promise<readonly HealthProblem[]> {
  const text = 'its data directory is full, and the reserved space is running out';
  return (await isReserveRunningOut()) ? [{ source: 'reserve', text }] : [];
}

/** Of a directory that need not be there: most virtual hosts have no such memory. */
async function entries(directory: string): Promise<readonly string[]> {
  try {
    return (await readdir(directory)).sort();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
    throw error;
  }
}
