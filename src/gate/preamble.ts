/**
 * The messages that two disk gates (the processes that replicate the writes of mirrored disks) exchange
 * before NBD begins. They are the primary's preamble, which names the disk, and the secondary's answer. Each
 * is one JSON object, preceded by its length. This file does no I/O.
 */
import type { DiskIdentity } from './control-protocol.ts';

export const preamble_version = 1;

export type RefusalCode = 'version' | 'unknown-disk' | 'mismatch' | 'door-closed' | 'busy' | 'export';

export interface Refusal {
  readonly code: RefusalCode;
  readonly reason: string;
}

type Answer =
  | {
      readonly v: typeof preamble_version;
      readonly ok: true;
      readonly size_bytes: number;
      readonly sums?: true;
      readonly keyed_sums?: true;
      readonly fast_path?: true;
    }
  | ({ readonly v: typeof preamble_version; readonly ok: false } & Refusal);

/**
 * Returns the answer that accepts a connection. An older gate ignores the fields that it does not know.
 * @param sums whether the primary may request block checksums
 * @param fast_path whether the primary may hand the connection over to native threads (fast-path.ts)
 */
export const acceptance = (size_bytes: number, sums = false, fast_path = false): Answer => ({
  v: preamble_version,
  ok: true,
  size_bytes,
  ...(sums && { sums, keyed_sums: true }),
  ...(fast_path && { fast_path }),
});
export const refusalAnswer = (refusal: Refusal): Answer => ({ v: preamble_version, ok: false, ...refusal });

const identity_fields = ['cluster', 'instance', 'disk', 'epoch', 'replica', 'size_bytes'] as const;

/** @throws Error if the frame is not a JSON object */
export function parseObject(frame: Uint8Array): Readonly<Record<string, unknown>> {
  const value: unknown = JSON.parse(new TextDecoder().decode(frame));
  if (value === null || typeof value !== 'object' || Array.isArray(value))
    throw new Error('the frame is not a JSON object');
  return value as Record<string, unknown>;
}

export const encodeObject = (value: object): Uint8Array => new TextEncoder().encode(JSON.stringify(value));

export function preambleOf(disk: DiskIdentity): Readonly<Record<string, unknown>> {
  const { cluster, instance, epoch, replica, size_bytes } = disk;
  return { v: preamble_version, cluster, instance, disk: disk.disk, epoch, replica, size_bytes };
}

/** The refusal for a disk that this gate does not have, or that expects another peer. */
export const unknownDisk = (preamble: Readonly<Record<string, unknown>>): Refusal => ({
  code: 'unknown-disk',
  reason: `disk ${shown(preamble['disk'])} is not replicated here`,
});

/** Returns the reason why a preamble does not match `expected` exactly, or null if it matches. */
export function preambleRefusal(
  preamble: Readonly<Record<string, unknown>>,
  expected: DiskIdentity,
): Refusal | null {
  if (preamble['v'] !== preamble_version)
    return { code: 'version', reason: `version is ${shown(preamble['v'])}, expected ${preamble_version}` };
  for (const field of identity_fields) {
    if (preamble[field] !== expected[field])
      return {
        code: 'mismatch',
        reason: `${field} is ${shown(preamble[field])}, expected ${shown(expected[field])}`,
      };
  }
  const count = Object.keys(preamble).length;
  return count === identity_fields.length + 1
    ? null
    : { code: 'mismatch', reason: `${count} fields, expected ${identity_fields.length + 1}` };
}

/**
 * Returns the secondary's refusal, or null if it accepts the connection.
 * @throws Error if the answer is malformed
 */
export function readAnswer(answer: Readonly<Record<string, unknown>>, size_bytes: number): Refusal | null {
  if (answer['v'] !== preamble_version)
    throw new Error(`answer has version ${shown(answer['v'])}, expected ${preamble_version}`);
  if (answer['ok'] === true) {
    if (answer['size_bytes'] !== size_bytes)
      throw new Error(`the replica's size_bytes is ${shown(answer['size_bytes'])}, expected ${size_bytes}`);
    return null;
  }
  const { code, reason } = answer;
  if (answer['ok'] !== false || typeof code !== 'string' || typeof reason !== 'string')
    throw new Error('the answer neither accepts nor refuses the connection');
  return { code: code as RefusalCode, reason };
}

const shown = (value: unknown): string => (JSON.stringify(value) ?? 'missing').slice(0, 80);
