/**
 * Helpers for both ends of a migration: QEMU's migration status and capabilities, and the record of where the
 * guest is being sent.
 */

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { steadyMs } from '../../../process/steady-clock.ts';
import { DriverError } from '../../../types.ts';
import type { MigrationProgress } from '../../types.ts';
import type { GuestFiles } from '../guest-directory.ts';
import { command_timeout_ms } from '../guest-monitor.ts';
import type { QmpClient } from '../qmp.ts';

export interface MigrationInfo {
  readonly status?: string;
  readonly 'error-desc'?: string;
  readonly 'total-time'?: number;
  readonly downtime?: number;
  readonly 'socket-address'?: readonly { readonly host?: string; readonly port?: string }[];
  readonly ram?: {
    readonly transferred: number;
    readonly remaining: number;
    readonly mbps: number;
    /**
     * How often QEMU has looked for changed pages: before each pass and, in QEMU 10, every five seconds after
     * the first.
     */
    readonly 'dirty-sync-count'?: number;
    readonly 'postcopy-bytes'?: number;
  };
}

export const query = async (client: QmpClient): Promise<MigrationInfo> =>
  ((await client.execute('query-migrate', undefined, command_timeout_ms)) ?? {}) as MigrationInfo;

const ended_statuses: ReadonlySet<string | undefined> = new Set([
  undefined,
  'none',
  'completed',
  'failed',
  'cancelled',
]);
const known_statuses: ReadonlySet<string | undefined> = new Set([
  ...ended_statuses,
  'setup',
  'active',
  'pre-switchover',
  'device',
  'wait-unplug',
  'cancelling',
  'failing',
  'postcopy-device',
  'postcopy-active',
  'postcopy-paused',
  'postcopy-recover-setup',
  'postcopy-recover',
]);

/** A status that a newer QEMU has added never counts as an end. */
export const hasEnded = ({ status }: MigrationInfo): boolean => ended_statuses.has(status);

export const isKnown = ({ status }: MigrationInfo): boolean => known_statuses.has(status);

export const unknownStatus = ({ status }: MigrationInfo): DriverError =>
  new DriverError(
    'unsupported',
    `QEMU reports the migration status "${status}", which Skein does not know`,
    'this version of QEMU may need a newer version of Skein',
  );

/** Returns a value that QEMU must report in the current migration status, or throws if it is missing. */
export function reported(field: string, value: number | undefined): number {
  if (value !== undefined) return value;
  throw new DriverError('unsupported', `QEMU's answer to query-migrate lacks the field "${field}"`);
}

/** The TLS-PSK user name under which both ends look up the key of a migration. */
export const key_user = 'skein';

export const uriHost = (host: string): string => (host.includes(':') ? `[${host}]` : host);

export interface SentTo {
  readonly host: string;
  /** The port for the memory, and the port for the disks if they are copied too. */
  readonly ports: readonly number[];
}

/**
 * The file that records the migration's target ({@link SentTo}). It is needed to cut the connections, and to
 * reconnect.
 */
export const sentToFile = (files: GuestFiles): string => join(files.migration_key, 'sent-to.json');

/** Reads the migration's target. Rejects with ENOENT if this guest is not being sent anywhere. */
export const readSentTo = async (files: GuestFiles): Promise<SentTo> =>
  JSON.parse(await readFile(sentToFile(files), 'utf8')) as SentTo;

export const isTimeout = (error: unknown): boolean =>
  error instanceof DriverError && error.code === 'timeout';

/** The error for a migration that has ended without success. */
export const migrationFailure = (what: string, info: MigrationInfo): DriverError =>
  new DriverError(
    'failed',
    `${what} ${info.status ?? 'did not start'}: ${info['error-desc'] ?? 'QEMU gives no reason'}`,
  );

/** The migration capabilities that this QEMU has, and whether each is enabled. */
export async function capabilitiesOf(client: QmpClient): Promise<ReadonlyMap<string, boolean>> {
  const all = await client.execute('query-migrate-capabilities', undefined, command_timeout_ms);
  return new Map(
    (all as { capability: string; state: boolean }[]).map(({ capability, state }) => [capability, state]),
  );
}

export async function setCapabilities(
  client: QmpClient,
  wanted: Readonly<Record<string, boolean>>,
): Promise<void> {
  const capabilities = Object.entries(wanted).map(([capability, state]) => ({ capability, state }));
  await client.execute('migrate-set-capabilities', { capabilities }, command_timeout_ms);
}

/** Reports each change in the number of bytes sent, and measures how long that number has not changed. */
export class ProgressWatch {
  readonly #what: MigrationProgress['what'];
  readonly #onProgress: (progress: MigrationProgress) => void;
  #sent_bytes = -1;
  #changed_at_ms = steadyMs();

  constructor(what: MigrationProgress['what'], onProgress: (progress: MigrationProgress) => void) {
    this.#what = what;
    this.#onProgress = onProgress;
  }

  update(sent_bytes: number, left_bytes: number): void {
    if (sent_bytes === this.#sent_bytes) return;
    this.#sent_bytes = sent_bytes;
    this.#changed_at_ms = steadyMs();
    this.#onProgress({ what: this.#what, sent_bytes, left_bytes });
  }

  get stalled_ms(): number {
    return steadyMs() - this.#changed_at_ms;
  }
}
