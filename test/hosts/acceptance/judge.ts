/**
 * Runs one event of the acceptance test under the client's load, and makes the checks that every event must
 * pass.
 */
import assert from 'node:assert/strict';
import { lostCommits, type Observed } from './client.ts';
import type { Event } from './events.ts';
import type { Site } from './site.ts';

export interface Result extends Observed {
  /** The IDs of the lost commits, including those that were acknowledged during earlier events. */
  readonly lost: readonly number[];
}

/** Resolves when commits have resumed, and the cluster is healthy and protects the guest again. */
export async function measure(site: Site, event: Event): Promise<Result> {
  const { cluster, guest, client } = site;
  const roles = await cluster.roles(guest.name);
  await cluster.makeLeader(roles[event.leader]);
  const observed = await client.during(event.connection === 'survives' ? 'none' : 'short', async () => {
    await event.happen({ ...site, ...roles });
    await cluster.protects(guest.name);
  });
  return { ...observed, lost: await lostCommits(guest, client.acknowledged()) };
}

export async function judge({ cluster, guest }: Site, event: Event, result: Result): Promise<void> {
  assert.deepEqual(result.lost, [], 'acknowledged commits are lost');
  if (event.connection === 'survives') {
    assert.deepEqual(result.errors, [], 'the client has seen errors');
    assert.equal(result.connections, 1, 'the client has lost its connection');
  } else assert.ok(result.connections > 1, 'the event was expected to break the connection');
  // Compare the replicas now. The client reads only the primary, and a later resync could hide what the
  // secondary has lost.
  await cluster.skein('instance', 'verify-disks', guest.name);
}
