/** Two sites agree on their guests through removals, restores, replacements and renames. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { cli, cliOk, waitUntil } from '../../cluster/support.ts';
import { withTwoSites } from '../support/two-sites.ts';

const add = 'instance add -t file -s 2m -o noop --no-install -B memory=16m';

test('the identity of replicated instances', { timeout: 600_000 }, async (t) => {
  const labs = await withTwoSites(t);
  const [prod, dr] = [labs.prod, labs.dr].map((lab) => async (...lines) => {
    let output = '';
    for (const line of lines) output = await cliOk(lab, 'n1', line.split(' '));
    return output.trim();
  });
  const field = (at, name, fields) => at(`instance list --no-headers --separator=, -o ${fields} ${name}`);
  const status = async (at) => JSON.parse(await at('site status --json'))[0];
  const row = async (at, uuid) => (await status(at)).replicas.find((each) => each.uuid === uuid);
  const remove = (name) => `instance remove -f --shutdown-timeout 0 ${name}`;
  const recreate = (name) => [
    `backup create ${name} --target nas`,
    remove(name),
    `backup restore ${name} --target nas`,
  ];
  await prod(`backup target add nas ${labs.prod.dir}/nas --shared`);
  await dr(`backup target add nas ${labs.dr.dir}/nas --shared`);
  await prod(
    'replication add --to dr --tags copied --every 1d --keep 1',
    `${add} --tags copied web`,
    'replication run',
  );
  const [web, mac] = (await field(prod, 'web', 'uuid,nic.macs')).split(',');

  await t.test('a restore continues the standby, and the point before it stays', async () => {
    const disks = await field(dr, 'web', 'disk.uuids');
    const kept = [];
    for (const lines of [recreate('web'), ['backup restore -f web --target nas']]) {
      kept.push((await row(dr, web)).points.at(-1).id);
      await prod(...lines, 'replication run', 'replication run', 'replication run');
    }
    const { points, before_restores, removed } = await row(dr, web);
    assert.deepEqual(
      [points.slice(0, -2).map(({ id }) => id), before_restores, removed],
      [kept, kept, false],
    );
    assert.equal(await field(dr, 'web', 'disk.uuids'), disks);
  });

  await t.test('a replacement gets its own standby, with the name and the MAC address', async () => {
    await prod('instance startup web', 'replication run', remove('web'));
    await prod(`${add} --tags copied --net 0:mac=${mac} web`, 'instance startup web', 'replication run');
    assert.equal(await field(dr, 'web', 'uuid,nic.macs'), await field(prod, 'web', 'uuid,nic.macs'));
    const { name, removed } = await row(dr, web);
    assert.deepEqual([name, removed], [`web-${web.slice(0, 8)}`, true]);
  });

  await t.test('the points of a removed instance expire only on request, except the newest', async () => {
    const { points } = await row(dr, web);
    assert.equal(points.length, 4);
    await dr('site modify prod --keep-removed 2s');
    await waitUntil(async () => (await row(dr, web)).points.length === 1, 'the expiry');
    assert.deepEqual((await row(dr, web)).points, points.slice(-1));
  });

  await t.test('a promotion skips a removed instance, and outlasts a restore', async () => {
    await dr('site modify prod --pause', 'site promote -f prod');
    assert.equal((await row(dr, web)).role, 'standby');
    await dr(...recreate('web'), 'instance startup web', 'site modify prod --resume');
    await waitUntil(
      async () => (await field(prod, 'web', 'site_role,status')) === 'diverged,ADMIN_down',
      'the stop',
    );
  });

  await t.test('a restore at the site that is not the primary cannot start', async () => {
    await prod(...recreate('web'));
    assert.match((await cli(labs.prod, 'n1', ['instance', 'startup', 'web'])).stderr, /has diverged/);
  });

  await t.test('a removed instance is promoted by name, with another MAC address', async () => {
    const { name } = await row(dr, web);
    await dr(`site promote -f prod ${name}`);
    assert.equal(await field(dr, name, 'status'), 'running');
    assert.notEqual(await field(dr, name, 'nic.macs'), mac);
  });

  await t.test('standbys follow two instances that exchange their names', async () => {
    const rename = (names) => `instance rename ${names}`;
    await prod(...['a', 'b'].map((name) => `${add} --no-start --tags copied ${name}`), 'replication run a b');
    await prod(rename('a c'), rename('b a'), rename('c b'), 'replication run a', 'replication run b');
    assert.equal(await field(dr, 'a b', 'name,uuid'), await field(prod, 'a b', 'name,uuid'));
    const uuid = await field(dr, 'a', 'uuid');
    await dr(remove('a'));
    const { name, standby } = await row(dr, uuid);
    assert.equal(name, 'a');
    assert.match(standby.warnings.join(), /no standby instance/);
  });

  await t.test(
    'running guests with one MAC address are a conflict, even if neither is replicated',
    async () => {
      for (const at of [prod, dr]) await at(`${add} --no-start --net 0:mac=aa:00:00:00:00:07 twin`);
      await prod('instance startup twin');
      assert.deepEqual((await status(prod)).conflicts, []);
      await dr('instance startup twin');
      for (const at of [prod, dr])
        assert.match(await at('site status'), /twin: conflict: .*aa:00:00:00:00:07/);
    },
  );
});
