/**
 * Tests a real guest that powers itself off. It stays down if user shutdowns are allowed, and is restarted
 * otherwise.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { connectApi } from '../../src/node/services/api/api-client.ts';
import { cliOk, type Lab, leaderOf, othersThan, rowOf, suiteLab, waitUntil } from './support.ts';
import { addGuest, countOnConsole, guestProcesses, runsOnce } from './support-guest.ts';

const instance = 'web1';

/** Runs `poweroff` on the guest's console, as a logged-in user would. */
async function powerOffFromWithin(lab: Lab, via: string): Promise<void> {
  const client = await connectApi(lab.node(via).socket);
  try {
    const { stream } = await client.attachConsole(instance, 10_000);
    const pid = guestProcesses(lab, instance)[0]?.pid;
    await waitUntil(
      async () => {
        if (guestProcesses(lab, instance)[0]?.pid !== pid) return true;
        stream.write(Buffer.from('\npoweroff -f\n'));
        return false;
      },
      'the guest to be off',
      60_000,
      1_000,
    );
  } finally {
    client.close();
  }
}

describe('a guest that shuts itself down', { timeout: 480_000 }, () => {
  const started = suiteLab({ hypervisor: 'kvm' });

  test('is started again, unless the cluster and the instance say that it may stay down', async () => {
    const lab = started();
    const leader = await leaderOf(lab);
    const [home = ''] = othersThan(lab, leader);
    await addGuest(lab, leader, instance, home);
    await countOnConsole(lab, leader, instance);
    const { pid } = await runsOnce(lab, leader, instance);
    await powerOffFromWithin(lab, leader);
    assert.notEqual((await runsOnce(lab, leader, instance)).pid, pid);

    await cliOk(lab, leader, ['cluster', 'modify', '--user-shutdown', 'yes']);
    await cliOk(lab, leader, ['instance', 'modify', '-H', 'user_shutdown=true', instance]);
    await countOnConsole(lab, leader, instance);
    await powerOffFromWithin(lab, leader);
    await waitUntil(
      async () => (await rowOf(lab, leader, 'instance', instance)).status === 'USER_down',
      'it to be recorded as shut down by its user',
    );
    assert.deepEqual(guestProcesses(lab, instance), []);
    await cliOk(lab, leader, ['instance', 'startup', instance]);
    await runsOnce(lab, leader, instance);
    assert.equal((await rowOf(lab, leader, 'instance', instance)).admin_state_source, 'admin');
  });
});
