/** Tests failover, repair and their prediction with storage pools that only some nodes have. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Trace } from '../../kit/trace.ts';
import { SimCluster } from '../cluster.ts';
import { quietOptions } from './quiet-cluster.ts';

test('guests and replicas go only to nodes with their pools, and a guest without one starts once there is one', async () => {
  const cluster = new SimCluster(quietOptions(1, 5, (next) => void setImmediate(next), new Trace()));
  await cluster.found();
  await cluster.joinAll();
  const state = () => cluster.leader().member.state;
  const call = (method: string, params: object) =>
    cluster.done(method, 30_000, cluster.hosts[0].agent.call(method, params));
  let requests = 0;
  async function run(op: string, more: object): Promise<void> {
    const request_id = `request-${++requests}`;
    await call('submit', { request_id, jobs: [{ ops: [{ OP_ID: `OP_${op}`, ...more }] }] });
    const job = () =>
      state()
        .list('jobs')
        .find((one) => one.request_id === request_id);
    await cluster.until(op, 300_000, () => Boolean(job()?.end_timestamp));
    assert.equal(job().status, 'success', JSON.stringify(job().ops[0].result));
  }
  const instance = (name: string) => state().find('instances', `name ${name}`)[0];
  const hostsOf = (name: string) => [...cluster.oracles.hostsRunning(instance(name).uuid).keys()].join();
  const disk = () => state().get('disks', instance('db').disks[0]);
  const inSync = () =>
    disk()
      .mirror.in_sync.map((uuid) => state().get('nodes', uuid).name)
      .sort()
      .join();

  for (const [instance_name, pool, kind, nodes] of [
    ['db', 'fast', 'dir', ['n3', 'n4', 'n5']],
    ['web', 'nfs', 'shared-dir', ['n4', 'n5']],
    ['alone', 'own', 'shared-dir', ['n5']],
  ] as const) {
    await run('POOL_ADD', { pool_name: pool, kind, location: `/mnt/${pool}`, nodes });
    const storage =
      kind === 'dir' ? { disk_template: 'mirror', snode: 'n3' } : { disk_template: 'sharedfile' };
    const disks = [{ size: 1_024, pool }];
    await run('INSTANCE_CREATE', {
      mode: 'create',
      instance_name,
      ...storage,
      disks,
      nics: [],
      pnode: 'n5',
      no_install: true,
      start: false,
      ignore_ipolicy: true,
    });
    await run('INSTANCE_STARTUP', { instance_name });
  }
  await cluster.until('the first resync', 300_000, () => inSync() === 'n3,n5');

  const { losses } = await call('cluster.capacity', { lost: 'n5' });
  assert.deepEqual(
    losses[0].homeless.map(({ name }) => name),
    ['alone'],
  );
  assert.match(losses[0].homeless[0].text, /does not have storage pool own/);
  assert.match(
    JSON.stringify(await call('instance.why', { instance: 'web' })),
    /node n1 does not have storage pool nfs/,
  );
  assert.equal((await call('cluster.capacity', { pool: 'nfs' })).groups[0].usable, 2);
  await assert.rejects(call('cluster.capacity', { pool: 'none' }), /there is no storage pool "none"/);

  cluster.hosts[4].powerOff();
  await cluster.until('the failovers', 120_000, () => hostsOf('db') === 'n3' && hostsOf('web') === 'n4');
  await cluster.until('a new replica', 1_200_000, () => inSync() === 'n3,n4');
  assert.match(String(disk().logical_id[1]), /^\/mnt\/fast\//);
  assert.equal(hostsOf('alone'), '');

  await run('POOL_SET_PARAMS', { pool_name: 'own', nodes: ['n2', 'n5'] });
  await cluster.until('the last failover', 20_000, () => hostsOf('alone') === 'n2');
});
