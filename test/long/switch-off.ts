/**
 * No cable carries anything for a while. Nobody can take over: guests stand still as
 * docs/internals/fencing.md, "Rules for the node", says, and go on.
 */
import assert from 'node:assert/strict';
import { labCut, labHeal } from '../../cli/lab/faults.ts';
import { pause_at } from '../../src/node/cluster/lease/node-lease.ts';
import { sleep, waitUntil } from '../cluster/support.ts';
import { guestProcesses } from '../cluster/support-guest.ts';
import { type GuestName, haOf, mirrored, placeOf, shared } from './record-world.ts';
import type { Round } from './round.ts';

/** Between two records of a guest that runs, on a busy machine. */
const most_between_records_ms = 1_000;
/**
 * Links are dialled again, a leader is elected, a lease is granted; for a mirror also its patience, or a new
 * connection.
 */
const most_until_resumed_ms = 20_000;

/**
 * @throws Error when a guest stands still too early, too late or for too long, or is another process
 * afterwards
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
  // The mirrored one stalls with its next write, whatever its lease says.
  const due_ms = Math.min(off_ms, lease_left_ms - (1 - pause_at) * lease_ms);
  assert.ok(
    due_ms <= 0 || ranMs(shared) >= due_ms - most_between_records_ms,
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
    most_until_resumed_ms,
  );
  say(`both again ${Date.now() - healed_ms} ms after its end`);
  assert.deepEqual(processes(), before);
}
