/**
 * The file in which a host keeps the dirty bitmaps of a guest's earlier QEMU process. Losing the file only
 * makes one backup slower.
 */

import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { gunzip, gzip } from 'node:zlib';
import * as z from 'zod';
import { type ChangedRange, max_changed_ranges } from '../../capture-types.ts';
import type { GuestFiles } from '../guest-directory.ts';

const bytes = z.int().nonnegative();
const carried = z.strictObject({
  /** Identifies the bitmap in which the guest's next QEMU process records all later writes. */
  token: z.string(),
  volumes: z.array(
    z.strictObject({
      uuid: z.string(),
      size_bytes: bytes,
      /**
       * A value that changes with any write to the volume (file-stamps.ts). It is present only while the
       * guest is stopped.
       */
      stamp: z.exactOptional(z.string()),
      /**
       * The changed ranges as [offset, length] in bytes. The key is `SERIES/ID`: the name of a sequence of
       * backups, and the ID of the backup since which the ranges have changed.
       */
      bitmaps: z.record(z.string(), z.array(z.tuple([bytes, bytes]))),
    }),
  ),
});

export type Carried = z.infer<typeof carried>;
export type CarriedVolume = Carried['volumes'][number];

/**
 * The path of the file. It is outside the guest's directory, because that directory is removed when the guest
 * stops.
 */
const pathOf = ({ directory }: GuestFiles): string =>
  join(dirname(directory), '.changes', basename(directory));

/** Serializes and compresses the bitmaps. The gzip format also provides a checksum. */
export function pack(value: Carried): Promise<Uint8Array> {
  const all = value.volumes.flatMap(({ bitmaps }) => Object.values(bitmaps));
  if (all.reduce((sum, { length }) => sum + length, 0) > max_changed_ranges)
    throw new Error('the changes are too scattered');
  return promisify(gzip)(JSON.stringify(value), { level: 1 });
}

/**
 * Returns whether the guest's changes are tracked. The file exists for every tracked guest, even if empty, so
 * that all work on bitmaps can be skipped for other guests.
 */
export const isTracked = (files: GuestFiles): boolean => existsSync(pathOf(files));

/** Null if the file is missing, empty or damaged. */
export function readCarried(files: GuestFiles): Promise<Carried | null> {
  return readFile(pathOf(files))
    .then((packed) => promisify(gunzip)(packed, { maxOutputLength: 16 << 20 }))
    .then((text) => carried.parse(JSON.parse(String(text))))
    .catch(() => null);
}

export async function writeCarried(files: GuestFiles, packed: Uint8Array): Promise<void> {
  const temporary = `${pathOf(files)}.${randomUUID()}`;
  await mkdir(dirname(temporary), { recursive: true, mode: 0o700 });
  try {
    await writeFile(temporary, packed);
    await rename(temporary, pathOf(files));
  } finally {
    await rm(temporary, { force: true });
  }
}

export const removeCarried = (files: GuestFiles): Promise<void> => rm(pathOf(files), { force: true });

export function union(a: readonly ChangedRange[], b: readonly ChangedRange[]): ChangedRange[] {
  const merged: ChangedRange[] = [];
  for (const [offset, length] of [...a, ...b].sort((x, y) => x[0] - y[0])) {
    const last = merged.at(-1);
    if (last && offset <= last[0] + last[1]) last[1] = Math.max(last[1], offset + length - last[0]);
    else merged.push([offset, length]);
  }
  return merged;
}
