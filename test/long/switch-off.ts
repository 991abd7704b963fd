/**
 * Simulates a failed switch by cutting all links for a while. No host can take over, so the guests must pause
 * as described in docs/internals/fencing.md, "Rules for the node", and then continue.
 */
import assert from 'node:assert/strict';
import { labCut, labHeal } from '../../cli/lab/faults.ts';
import { pause_at } from '../../src/node/cluster/lease/node-lease.ts';
import { sleep, waitUntil } from '../cluster/support.ts';
import { guestProcesses } from '../cluster/support-guest.ts';
import { type GuestName, haOf, mirrored, placeOf, shared } from './record-world.ts';
import type { Round } from './round.ts';

/** The longest expected time between two records of a running guest, on a busy machine. */
const max_between_records_ms = 1_000;
/**
 * The time allowed for reconnecting, electing a leader and granting a lease. A mirrored guest also waits for
 * the mirror's timeout or for a new connection.
 */
const max_until_resumed_ms = 20_000;

/**
 * @throws Error if a guest pauses too early, too late or for too long, or runs in another process afterwards
 */
export async function switchOff({ lab, world, say }: Round, off_ms: number): Promise<void> {
  const guests = [mirrored, shared] as const;
  const { lease_ms, guard_slack_ms } = haOf(lab);
  const processes = () =>
    guests.flatMap((guest) => guestProcesses(lab, guest)).map(({ pid, node }) => `${pid} on ${node}`);
  const lastRecordMs = (guest: GuestName): number => {
    world.recorders[guest].look();
    return world.recorders[guest].acknowledged_at_ms;
  };
  const before = processes();
  const { home } = await placeOf(lab, shared);
  await Promise.all(lab.nodes.map(({ name }) => labCut(lab, name)));
  const cut_ms = Date.now();
  const { lease_left_ms } = await lab.node(home).call('status', {});
  await sleep(off_ms);

  const ranMs = (guest: GuestName): number => lastRecordMs(guest) - cut_ms;
  const ran = (guest: GuestName): string => `${guest} wrote for ${ranMs(guest)} ms after the cut`;
  // Only the guest on the shared disk must keep running until then. The mirrored guest stalls at its next
  // write, regardless of its lease.
  const due_ms = Math.min(off_ms, lease_left_ms - (1 - pause_at) * lease_ms);
  assert.ok(
    due_ms <= 0 || ranMs(shared) >= due_ms - max_between_records_ms,
    `${ran(shared)}: expected ${due_ms} ms`,
  );
  for (const guest of guests)
    assert.ok(ranMs(guest) <= lease_ms + guard_slack_ms, `${ran(guest)}: expected at most L + K`);
  say(guests.map(ran).join(', '));

  await Promise.all(lab.nodes.map(({ name }) => labHeal(lab, name)));
  const healed_ms = Date.now();
  await waitUntil(
    () => guests.every((guest) => lastRecordMs(guest) > healed_ms),
    'guests to go on',
    max_until_resumed_ms,
  );
  say(`both again ${Date.now() - healed_ms} ms after its end`);
  assert.deepEqual(processes(), before);
}
