/**
 * What two gates say to each other before the first NBD byte: the primary's preamble and the replica's answer, each one
 * JSON object with its length in front. Pure.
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
    }
  | ({ readonly v: typeof preamble_version; readonly ok: false } & Refusal);

/** @param sums checksums may be asked for; a primary that knows of none does not look at it */
export const acceptance = (size_bytes: number, sums = false): Answer => ({
  v: preamble_version,
  ok: true,
  size_bytes,
  ...(sums && { sums }),
});
export const refusalAnswer = (refusal: Refusal): Answer => ({ v: preamble_version, ok: false, ...refusal });

const identity_fields = ['cluster', 'instance', 'disk', 'epoch', 'replica', 'size_bytes'] as const;

/** @throws Error when the frame is no JSON object. */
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

/** For a disk that is not here, or not for this peer. */
export const unknownDisk = (preamble: Readonly<Record<string, unknown>>): Refusal => ({
  code: 'unknown-disk',
  reason: `disk ${shown(preamble['disk'])} is not replicated here`,
});

/** What keeps a preamble from being exactly that of `expected`; null: nothing. */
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

/** @returns the refusal, or null when the replica takes the disk. @throws Error on an answer that is none. */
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
