/**
 * Reads facts about this host that are cheap enough to read every minute. Only the firewall, the routing
 * rules and the clock need an external program.
 */

import { accessSync, constants, existsSync, readdirSync, readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { type HostFirewall, host_firewall } from '../network/forward-policy.ts';
import { host_network } from '../network/namespace.ts';
import { guardedDevices } from '../network/overlay/host-forwarding.ts';
import { checkTun } from '../network/tap.ts';
import { filesIn } from '../storage/storage-files.ts';
import { lookups } from '../storage/storage-lookups.ts';
import { checkClock, type Finding } from './host-check.ts';
import { readSerials } from './machine-id.ts';

export interface DirectoryUsage {
  /** The device number, which is the same for all directories of one file system. */
  readonly device: number;
  readonly total_bytes: number;
  readonly free_bytes: number;
  /** The number of inodes, or 0 if the file system has no fixed number. */
  readonly total_inodes: number;
  readonly free_inodes: number;
  /** An error code such as `EROFS`, or null if the directory is writable. */
  readonly write_error: string | null;
}

export interface HostFacts {
  /** Rejects as `node:fs` does, or when a share does not answer. */
  usage(directory: string, may_be_shared: boolean): Promise<DirectoryUsage>;
  /** Returns whether a path exists. It is synchronous, so use it only for paths that are never on a share. */
  exists(path: string): boolean;
  /** Creates an empty file if it is missing. It never rejects. */
  mark(path: string): Promise<void>;
  hasInterface(name: string): boolean;
  /**
   * Returns whether the host forwards IP packets that arrive on its own network interfaces, as opposed to
   * those of guests.
   */
  forwards(family: 4 | 6): boolean | Promise<boolean>;
  /**
   * Returns whether no cgroup freezer is usable. It is always false for an agent without root, which is not
   * expected to use cgroups.
   */
  lacksFreezer(): boolean;
  isWatchdogDisabled(): boolean;
  /**
   * Returns the systemd names (such as `LimitFSIZE`) of the resource limits that are set on this agent's
   * parent, the supervisor process that starts guests. Guests inherit these limits and can run into them.
   */
  guestLimits(): readonly string[];
  /** @throws DriverError if this host cannot create tap devices for the NICs of guests */
  checkTun(): void;
  checkClock(): Promise<Pick<Finding, 'status' | 'fix'>>;
  /** Returns the serial numbers of the machine and its board. */
  serials(): readonly string[];
  readonly firewall: HostFirewall;
}

/**
 * The directory with the settings of each interface. Unlike /sys/class/net, it always describes the network
 * namespace of the process that reads it.
 */
const settingsOf = (family: 4 | 6): string => `/proc/sys/net/ipv${family}/conf`;
const freezer_files = [
  '/sys/fs/cgroup/cgroup.procs',
  '/sys/fs/cgroup/unified/cgroup.procs',
  '/sys/fs/cgroup/freezer/cgroup.procs',
];

const limit_names = {
  LimitFSIZE: 'file size',
  LimitAS: 'address space',
  LimitDATA: 'data size',
  LimitCPU: 'cpu time',
};

function isForwarding(family: 4 | 6, name: string): boolean {
  try {
    return readFileSync(`${settingsOf(family)}/${name}/forwarding`, 'latin1').trim() !== '0';
  } catch {
    // The interface has just been removed, or the kernel lacks IPv6.
    return false;
  }
}

function isWritable(path: string): boolean {
  try {
    accessSync(path, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

export const host_facts: HostFacts = {
  serials: readSerials,
  async usage(directory, may_be_shared) {
    const calls = may_be_shared ? filesIn(directory) : lookups;
    const { dev } = await calls.stat(directory);
    const { bsize, blocks, bavail, files, ffree } = await calls.statfs(directory);
    return {
      device: dev,
      total_bytes: blocks * bsize,
      free_bytes: bavail * bsize,
      total_inodes: files,
      free_inodes: ffree,
      write_error: await calls.access(directory, constants.W_OK).then(
        () => null,
        ({ code, message }: NodeJS.ErrnoException) => code ?? message,
      ),
    };
  },
  checkClock,
  exists: existsSync,
  mark: (path) => writeFile(path, '', { flag: 'a', mode: 0o600 }).catch(() => undefined),
  hasInterface: (name) => existsSync(`${settingsOf(4)}/${name}`),
  async forwards(family) {
    if (isForwarding(family, 'all')) return true;
    // Only IPv4 can be enabled for single interfaces.
    if (family === 6) return false;
    const guarded = await guardedDevices(host_network);
    return readdirSync(settingsOf(4)).some(
      (name) => !/^(lo$|default$|sk|vif)/.test(name) && isForwarding(4, name) && !guarded.includes(name),
    );
  },
  lacksFreezer: () => process.getuid?.() === 0 && !freezer_files.some(isWritable),
  isWatchdogDisabled: () => process.env['SKEIN_WATCHDOG'] === 'none',
  guestLimits() {
    const limits = readFileSync(`/proc/${process.ppid}/limits`, 'latin1');
    return Object.entries(limit_names).flatMap(([name, row]) =>
      new RegExp(`^Max ${row} +\\d`, 'm').test(limits) ? name : [],
    );
  },
  checkTun,
  firewall: host_firewall,
};
