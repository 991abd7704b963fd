/**
 * Disconnects the two hosts of a record guest's mirrored disk for ten seconds, and measures how much their
 * disk gate sends to resync.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { connectGate, type Fields } from '../../src/drivers/mirror/gate-client.ts';
import { type Lab, othersThan, patience_ms, rowOf, sleep, waitUntil } from '../cluster/support.ts';
import { giveLead } from './lead.ts';
import { cutPair, healPairs } from './pair-cut.ts';
import { sector_bytes } from './record-guest.ts';
import { mirrored, placeOf } from './record-world.ts';
import type { Recorder } from './recorder.ts';

const apart_ms = 10_000;
/**
 * How much more than the guest wrote may be sent. QEMU tracks changes in pieces of 64 KiB, and resends a
 * piece that is written again meanwhile. The limit is an eighth of the disk's random data.
 */
export const most_excess_bytes = 1 << 20;

/**
 * The bytes that the guest wrote and that the gate sent, from the cut until both replicas are in sync again.
 */
export interface Resynchronised {
  readonly written_bytes: number;
  readonly sent_bytes: number;
}

async function sentBytes(lab: Lab, home: string): Promise<number> {
  const gate = await connectGate(join(lab.node(home).run_dir, 'mirror', 'gate.sock'), patience_ms);
  const { disks } = await gate.ask('status').finally(() => gate.close());
  return Number((disks as readonly Fields[]).find(({ role }) => role === 'primary')?.bytes_sent);
}

/** Runs the measurement with the guest {@link mirrored}. */
export async function apart(lab: Lab, { judge }: Recorder): Promise<Resynchronised> {
  const { home, second } = await placeOf(lab, mirrored);
  const [third = ''] = othersThan(lab, home, second);
  const mirrorIs = (state: string) =>
    waitUntil(
      async () => String((await rowOf(lab, third, 'instance', mirrored)).mirror).startsWith(state),
      `the mirror to be ${state}`,
    );
  await giveLead(lab, third);
  await mirrorIs('in sync');
  const [first, before_bytes] = [judge.acknowledged, await sentBytes(lab, home)];
  await cutPair(lab, home, second);
  await Promise.all([sleep(apart_ms), mirrorIs('behind')]);
  await healPairs(lab);
  await mirrorIs('in sync');
  const records = judge.acknowledged - first;
  const sent_bytes = (await sentBytes(lab, home)) - before_bytes;
  assert.ok(sent_bytes > 0 && records > 0, `nothing to judge: ${records} records, ${sent_bytes} bytes sent`);
  return { written_bytes: 2 * sector_bytes * records, sent_bytes };
}
