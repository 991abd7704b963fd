/** Moves a record guest (test/long/record-guest.ts) to the other site and back, on any storage. */

import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { type CliResult, waitUntil } from '../../cluster/support.ts';
import { recordGuest, sector_bytes } from '../../long/record-guest.ts';
import { assertUnbroken, static_offset } from './record-backups.ts';
import { ok } from './uml-hosts.ts';

export interface StorageSite {
  readonly name: string;
  skein(line: string): Promise<CliResult>;
  /** Returns the console log of the guest `web`. */
  consoleLog(): Promise<string>;
  /** Reads each replica of its disk without Skein. */
  replicas(): Promise<readonly Buffer[]>;
  /** Overwrites some bytes of one replica at `static_offset`. */
  damage(): Promise<unknown>;
}

export const disk_mib = 20;
export const guest_options = `-s ${disk_mib}m -B memory=32m -H kvm:disk_cache=writethrough --no-nics --ignore-ipolicy`;
const timeout_ms = 120_000;

/** The boot sector, and random data that the guest never changes. */
export function guestImage(): Buffer {
  const image = Buffer.alloc(disk_mib << 20);
  recordGuest().copy(image);
  randomBytes(1 << 20).copy(image, static_offset);
  return image;
}

/** The number of the last line of this kind: `F` for a boot, and `A` for an acknowledged record. */
async function lastNumber(site: StorageSite, kind: 'F' | 'A'): Promise<number> {
  const lines = (await site.consoleLog()).matchAll(new RegExp(`${kind} ([0-9a-f]{8})`, 'g'));
  return Number.parseInt([...lines].at(-1)?.[1] ?? '0', 16);
}

async function recordAfter(site: StorageSite, earlier: number): Promise<number> {
  await waitUntil(
    async () => (await lastNumber(site, 'A')) > earlier,
    `records at ${site.name}`,
    timeout_ms,
    1_000,
  );
  return lastNumber(site, 'A');
}

async function move(from: StorageSite, to: StorageSite, image: Buffer): Promise<void> {
  await ok(from.skein('replication run'));
  await to.damage();
  const acknowledged = await recordAfter(from, 0);
  // Pause the reverse replication. Its recovery points would otherwise overwrite the disk that shows where
  // the guest has stopped.
  await ok(to.skein(`replication add --to ${from.name} --all --every 1h back`));
  await ok(to.skein('replication pause back'));
  const { code, stdout, stderr } = await from.skein(`site switch -f --shutdown-timeout 1 ${to.name}`);
  assert.equal(code, 0, stdout + stderr);
  assert.match(stdout + stderr, /has been repaired/);
  const [left] = await from.replicas();
  assertUnbroken(left!, acknowledged, image);
  const last = left!.readUInt32LE(sector_bytes);
  const continued = await recordAfter(to, last);
  assert.equal(await lastNumber(to, 'F'), last, 'the guest does not continue after its last record');
  await ok(to.skein('instance shutdown --timeout 0 web'));
  for (const replica of await to.replicas()) assertUnbroken(replica, continued, image);
}

/**
 * Switches to `dr` and back. The stopped instance `web` at `prod` must contain `image`. Its standby is
 * damaged before each switch, to test that the switch repairs it.
 */
export async function switchAndReturn(prod: StorageSite, dr: StorageSite, image: Buffer): Promise<void> {
  await ok(prod.skein('instance startup web'));
  await ok(prod.skein('replication add --to dr --all --every 1h'));
  await move(prod, dr, image);
  await ok(prod.skein('replication remove dr'));
  await ok(dr.skein('instance startup web'));
  await move(dr, prod, image);
}
