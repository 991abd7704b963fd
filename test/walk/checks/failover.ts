/**
 * Checks that the guests of a dead host run elsewhere in time. It relies on their processes and disks, and
 * not on the cluster's reports.
 */
import assert from 'node:assert/strict';
import { eventually } from '../cluster.ts';
import { headOf, sector_bytes } from '../guest.ts';
import type { Instance } from '../model.ts';
import type { Walk } from '../walk.ts';
import { volumeOf } from './disks.ts';

/** What a failover may take beyond the failover timeout. */
const allowance_ms = 15_000;

/** @param died_at when the host lost power, by `Date.now` */
export async function checkFailsOver(
  walk: Walk,
  instance: Instance,
  died_at: number,
  failover_timeout_ms: number,
): Promise<void> {
  const { site } = walk;
  const { name, pnode, snodes, 'disk.uuids': uuids } = walk.row(instance);
  const bound_ms = failover_timeout_ms + allowance_ms;
  const late = `${name} does not run ${bound_ms} ms after ${pnode} lost power`;
  const volume = volumeOf(await site.volumes(), uuids[0]!, snodes[0] ?? null);
  const lastRecord = async (): Promise<number> => headOf((await site.read([volume], 2 * sector_bytes))[0]!).n;
  const inTime = (isMet: () => Promise<boolean>): Promise<void> =>
    eventually(async () => assert.ok(await isMet(), late), died_at + bound_ms - Date.now());

  const elsewhere = site.nodes.filter((node) => node !== pnode).map((node) => `${name} on ${node}`);
  await inTime(async () => (await site.guests()).some((guest) => elsewhere.includes(guest)));
  const before = await lastRecord();
  await inTime(async () => (await lastRecord()) > before);
  const took_ms = Date.now() - died_at;
  assert.ok(took_ms <= bound_ms, late);
  walk.note(`${name} writes again after ${took_ms} ms, of ${bound_ms} ms allowed`);
}
