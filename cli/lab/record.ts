/**
 * Reads and writes the state files of a lab, which is a test cluster on one machine. `lab.json` describes the
 * lab, and is written before anything else is created. `n1/host.json` holds the state of host n1, and so on.
 * Each host has its own file, so that concurrent commands for different hosts do not overwrite each other's
 * changes.
 */
import { randomBytes, randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { CliError } from '../runtime/exit-status.ts';
import type { NodeLayout } from './layout.ts';
import type { ProcessId } from './proc.ts';

export interface LabRecord {
  readonly version: 1;
  readonly dir: string;
  readonly hash: string;
  readonly namespaces: boolean;
  readonly hypervisor: 'kvm' | 'fake';
  readonly lease: 'scaled' | 'default';
  /**
   * Whether the cluster keeps the default settings, such as minimum instance sizes, that a lab normally
   * relaxes. Older records lack this field.
   */
  readonly real_defaults?: boolean;
  readonly master_ip: string;
  /**
   * The client host, which is on the lab's network but not in the cluster. Null in a lab without namespaces.
   */
  readonly client: { readonly namespace: string; readonly address: string } | null;
  readonly nodes: readonly NodeLayout[];
  /**
   * The size of each host's own file system for local disks. If it is 0 or missing, the disks are on this
   * machine's file system.
   */
  readonly disk_mib?: number;
}

export type Cut = 'none' | 'both' | 'in' | 'out';

export interface HostState {
  readonly power: 'on' | 'off';
  readonly keeper: ProcessId | null;
  readonly cut: Cut;
  readonly frozen: boolean;
  /**
   * This machine's kernel boot ID when the host's supervisor process (`keeper`) was started. If it has
   * changed, the machine has rebooted and none of the host's processes is left.
   */
  readonly machine_boot_id: string;
}

export const fresh_state: HostState = {
  power: 'on',
  keeper: null,
  cut: 'none',
  frozen: false,
  machine_boot_id: '',
};

function writeWhole(path: string, text: string): void {
  const temporary = `${path}.${randomBytes(4).toString('hex')}`;
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(temporary, text, { mode: 0o600 });
  renameSync(temporary, path);
}

export function machineBootId(): string {
  return readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim();
}

export function saveRecord(record: LabRecord): void {
  writeWhole(join(record.dir, 'lab.json'), `${JSON.stringify(record, null, 2)}\n`);
}

/** Returns the lab's record, or null if there is no lab in the directory. */
export function loadRecord(dir: string): LabRecord | null {
  const path = join(dir, 'lab.json');
  if (!existsSync(path)) return null;
  try {
    const record = JSON.parse(readFileSync(path, 'utf8')) as LabRecord;
    if (record.version === 1 && Array.isArray(record.nodes)) return record;
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
  }
  throw new CliError(`${path} is damaged`, `skein lab down --dir ${dir}`);
}

export function saveState(node: NodeLayout, state: HostState): void {
  writeWhole(join(node.dir, 'host.json'), `${JSON.stringify(state)}\n`);
}

export function loadState(node: NodeLayout): HostState {
  const path = join(node.dir, 'host.json');
  return existsSync(path) ? (JSON.parse(readFileSync(path, 'utf8')) as HostState) : fresh_state;
}

/**
 * Returns the path of the file that simulates the machine ID in the host's firmware. Like firmware, it is
 * outside the agent's data directory.
 */
export const machineIdFile = (node: NodeLayout): string => join(node.dir, 'machine_id');

export function ensureMachineId(node: NodeLayout): void {
  if (!existsSync(machineIdFile(node))) writeWhole(machineIdFile(node), `${randomUUID()}\n`);
}

/** Writes a new boot ID, so that the host's next start counts as a new boot. */
export function newBootId(node: NodeLayout): void {
  writeWhole(node.boot_id_file, `${randomUUID()}\n`);
}
