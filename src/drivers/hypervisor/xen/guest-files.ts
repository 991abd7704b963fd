/**
 * The files that the agent shares with a Xen guest's monitor process. None of them survives a reboot of the
 * host.
 */
import { rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { readJson } from '../../process/durable-file.ts';
import { type GuestFiles, guestFiles } from '../kvm/guest-directory.ts';
import type { GuestInfo, GuestSpec } from '../types.ts';
import type { XenName } from './xl-config.ts';

export interface XenFiles extends Pick<GuestFiles, 'directory' | 'serial' | 'console_log' | 'record'> {
  readonly control: string;
  readonly status: string;
  readonly config: string;
  readonly monitor_log: string;
  /** A named pipe, from which `xl` reads an incoming migration. */
  readonly stream: string;
}

/**
 * The description of a guest. The agent writes it, and the monitor reads it again each time the guest boots.
 */
export interface XenRecord {
  readonly hypervisor: XenName;
  readonly guest: GuestSpec;
  /** True if the guest was started paused on purpose. */
  readonly paused: boolean;
  /** The address at which the guest waits for a migration, instead of booting. */
  readonly incoming?: { readonly host: string; readonly port: number };
}

/** The current state of a guest. The monitor writes it, and the agent reads it. */
export interface XenStatus {
  readonly state: GuestInfo['state'];
  /** The ID of the guest's current Xen domain. */
  readonly id?: number;
  readonly screen_port?: number;
  readonly has_run?: boolean;
}

export function xenFiles(run_dir: string, name: string): XenFiles {
  const { directory, serial, console_log, record } = guestFiles(run_dir, name);
  return {
    directory,
    serial,
    console_log,
    record,
    control: join(directory, 'ctl.sock'),
    status: join(directory, 'status.json'),
    config: join(directory, 'xl.cfg'),
    monitor_log: join(directory, 'monitor.log'),
    stream: join(directory, 'stream'),
  };
}

export async function replaceFile(path: string, value: XenRecord | XenStatus): Promise<void> {
  await writeFile(`${path}.new`, `${JSON.stringify(value)}\n`, { mode: 0o600 });
  await rename(`${path}.new`, path);
}

export async function readRecord(files: Pick<XenFiles, 'record'>): Promise<XenRecord | null> {
  return (await readJson(files.record)) as XenRecord | null;
}

export async function readStatus(files: XenFiles): Promise<XenStatus> {
  return ((await readJson(files.status)) as XenStatus | null) ?? { state: 'starting' };
}
