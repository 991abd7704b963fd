/** Real Ceph stops answering, and then returns to all hosts but one, which reaches only the monitor. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Health } from '../../src/node/services/health/health-types.ts';
import { cli, rowOf, waitUntil } from '../cluster/support.ts';
import { recorderOf } from '../long/add-record-guest.ts';
import { isolateFromRealCeph, whyNoCeph } from './support/ceph.ts';
import { addRbdRecordGuest, lostRecords, withCephLab } from './support/ceph-lab.ts';

const skip = await whyNoCeph();
if (!skip) await isolateFromRealCeph();

const timeout_ms = 210_000;

test('a partial failure of Ceph is reported, and its guests recover', { skip }, async (t) => {
  const world = await withCephLab(t, { lease: 'default' });
  const { lab, ceph } = world;
  // This tells a fault of Ceph itself from one of Skein.
  t.afterEach(async (each) => each.diagnostic((await ceph.run('ceph', 'pg', 'stat')).trim()));
  async function addGuest(name: string, node: string) {
    const recorder = recorderOf(lab, name);
    t.after(() => recorder.stop());
    await addRbdRecordGuest(world, name, node);
    await waitUntil(() => recorder.judge.acknowledged > 3, `records of ${name}`);
    return recorder.judge;
  }
  const [moves, stays] = await Promise.all([addGuest('moves', 'n2'), addGuest('stays', 'n3')]);
  const conditionOf = async (name: string) => (await rowOf(lab, 'n1', 'instance', name)).condition;
  const { address } = lab.node('n2');

  await t.test('an OSD that hangs for all hosts is one problem', async () => {
    ceph.signal('osd', 'SIGSTOP');
    for (const name of ['moves', 'stays'])
      await waitUntil(
        async () => (await conditionOf(name)) === 'unresponsive',
        `${name} to hang`,
        timeout_ms,
        1_000,
      );
    async function isOneProblem(): Promise<boolean> {
      const { failures = [] }: Health = JSON.parse(
        (await cli(lab, 'n1', ['alert', 'list', '--json'])).stdout,
      );
      const critical = failures.filter(({ severity }) => severity === 'critical');
      return critical.map(({ id }) => id).join() === 'storage-failing/cluster/ceph';
    }
    await waitUntil(isOneProblem, 'one problem for the whole cluster', 60_000, 3_000);
  });

  await t.test('a guest continues when the OSD returns to its host', async () => {
    const drop = `ip saddr ${address} tcp dport 6800-7300 drop`;
    await ceph.run('nft', `table ip osds { chain cut { type filter hook input priority 0; ${drop}; }; }`);
    const before = stays.acknowledged;
    ceph.signal('osd', 'SIGCONT');
    await waitUntil(() => stays.acknowledged > before + 3, 'further records');
    await waitUntil(async () => (await conditionOf('stays')) === 'running', 'the end of the hang');
    assert.equal(moves.starts, 1);
  });

  await t.test(
    'a guest whose host reaches only the monitor restarts elsewhere, and loses no write',
    async () => {
      await waitUntil(() => moves.starts === 2, 'the restart', timeout_ms);
      const before = moves.acknowledged;
      await waitUntil(
        () => moves.by !== 'n2' && moves.acknowledged > before + 3,
        'records from another node',
      );
      assert.deepEqual(
        Object.keys(await ceph.blocklist()).map((client) => client.split(':')[0]),
        [address],
      );
      assert.deepEqual(await lostRecords(world, 'moves', moves.acknowledged), []);
      assert.deepEqual([moves.breaches, stays.starts], [[], 1]);
    },
  );

  await t.test('a guest whose client is blocklisted is reported, and restarts elsewhere', async () => {
    await ceph.run('ceph', 'osd', 'blocklist', 'range', 'add', `${lab.node('n3').address}/32`);
    await waitUntil(
      async () => (await conditionOf('stays')) === 'unresponsive',
      'a report',
      timeout_ms,
      1_000,
    );
    const before = stays.acknowledged;
    await waitUntil(
      () => stays.by === 'n1' && stays.acknowledged > before + 3,
      'records from n1',
      timeout_ms,
    );
    assert.deepEqual(await lostRecords(world, 'stays', stays.acknowledged), []);
  });
});
