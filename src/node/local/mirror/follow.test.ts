import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type FollowDeps, serveFollow } from './follow.ts';

test('a host whose data directory may be an old copy does not consult its state to admit a primary', async () => {
  let is_verified = false;
  const follower = serveFollow({
    env: { after: (_delay_ms: number, fn: () => void) => void setImmediate(fn) },
    state: { get: () => undefined },
    mesh: { handle: () => undefined },
    isVerified: () => is_verified,
  } as unknown as FollowDeps);
  const ask = { disk: 'disk-1', epoch: 1 };
  await assert.rejects(follower.ready(2, ask), /has not caught up with the cluster/);

  const waiting = follower.ready(2, ask);
  is_verified = true;
  await assert.rejects(waiting, /disk disk-1 is unknown on this node/);
});
