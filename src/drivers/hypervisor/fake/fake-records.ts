/** The files in which the fake hypervisor keeps its guests. Each is replaced atomically. */

import { mkdirSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { DriverError } from '../../types.ts';
import { notRunning } from '../errors.ts';
import type { GuestSpec } from '../types.ts';

export interface FakeRecord {
  readonly boot_id: string;
  /**
   * The state `sent` means that a migration has sent the guest away: it is paused here, and its copy on the
   * other host may resume.
   */
  readonly state: 'running' | 'prelaunch' | 'paused' | 'sent';
  readonly resets: number;
  readonly reset_key?: string;
  readonly guest: GuestSpec;
}

export interface FakeRecords {
  list(): Promise<readonly FakeRecord[]>;
  /** Returns null if the guest is not running, or if its record is from another boot of the host. */
  read(name: string): Promise<FakeRecord | null>;
  /** @throws DriverError if the guest does not run */
  need(name: string): Promise<FakeRecord>;
  write(record: FakeRecord): Promise<void>;
  change(name: string, update: (record: FakeRecord) => FakeRecord): Promise<void>;
  remove(name: string): Promise<void>;
}

/**
 * The resolution of the file system's clock. A second change within one tick does not alter the directory's
 * ctime.
 */
const clock_tick_ms = 50;

export function openFakeRecords(dir: string, boot_id: string): FakeRecords {
  function pathOf(name: string): string {
    if (!/^[A-Za-z0-9_][A-Za-z0-9._-]{0,240}$/.test(name)) {
      throw new DriverError(
        'invalid',
        `instance name ${JSON.stringify(name)}: expected letters, digits, ".", "_" and "-"`,
      );
    }
    return join(dir, `${name}.json`);
  }

  async function read(name: string): Promise<FakeRecord | null> {
    try {
      // A power failure may have left an empty file.
      const record = JSON.parse(readFileSync(pathOf(name), 'utf8') || 'null') as FakeRecord | null;
      return record?.boot_id === boot_id ? record : null;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
      throw error;
    }
  }

  let known: { readonly changed_ms: number; readonly records: readonly FakeRecord[] } | null = null;

  /**
   * Every change renames or removes a file, so the files are read again only when the directory has changed.
   */
  async function list(): Promise<readonly FakeRecord[]> {
    const changed_ms = statSync(dir, { throwIfNoEntry: false })?.ctimeMs;
    if (changed_ms === undefined) return [];
    if (known?.changed_ms === changed_ms) return known.records;
    const is_settled = Date.now() - changed_ms > clock_tick_ms;
    const found = await readRecords();
    known = is_settled ? { changed_ms, records: found } : null;
    return found;
  }

  async function readRecords(): Promise<readonly FakeRecord[]> {
    const files = await readdir(dir).catch((error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT') return [];
      throw error;
    });
    const found: FakeRecord[] = [];
    for (const file of files.filter((name) => name.endsWith('.json')).sort()) {
      const record = await read(file.slice(0, -'.json'.length));
      if (record !== null) found.push(record);
    }
    return found;
  }

  /**
   * Writes synchronously, so that two writes never share the temporary file. No guest outlives a reboot of
   * the host, so the file is not flushed.
   */
  async function write(record: FakeRecord): Promise<void> {
    mkdirSync(dir, { recursive: true, mode: 0o700 });
    const path = pathOf(record.guest.name);
    writeFileSync(`${path}.new`, `${JSON.stringify(record)}\n`, { mode: 0o600 });
    renameSync(`${path}.new`, path);
  }

  async function need(name: string): Promise<FakeRecord> {
    const record = await read(name);
    if (record === null) throw notRunning(name);
    return record;
  }

  async function change(name: string, update: (record: FakeRecord) => FakeRecord): Promise<void> {
    await write(update(await need(name)));
  }

  return { list, read, need, write, change, remove: (name) => rm(pathOf(name), { force: true }) };
}
