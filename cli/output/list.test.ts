import assert from 'node:assert/strict';
import { after, before, beforeEach, test } from 'node:test';
import { type FakeAgent, runCli, startFakeAgent } from '../testing/fake-agent.ts';
import { instances, resetFakeCluster } from '../testing/fake-rows.ts';

let agent: FakeAgent;
before(async () => {
  agent = await startFakeAgent();
});
after(() => agent.close());
beforeEach(() => resetFakeCluster(agent));

const run = (...argv: string[]) => runCli(agent.socket, argv);

test('instance list: Ganeti’s columns, aligned, within 80 columns', async () => {
  const { status, out } = await run('instance', 'list');
  assert.equal(status, 0);
  assert.equal(
    out,
    [
      'Instance Hypervisor OS           Primary_node Status         Memory',
      'db1      kvm        noop         n2           ADMIN_down          -',
      'web1     kvm        debian+small n1           running          1.5G',
      'web2     kvm        noop         n3           ERROR_nodedown      ?',
      '',
    ].join('\n'),
  );
  assert.ok(out.split('\n').every((line) => line.length < 80));
  assert.deepEqual(agent.requests, [
    {
      method: 'query2',
      params: {
        what: 'instance',
        fields: ['name', 'hypervisor', 'os', 'pnode', 'status', 'oper_ram'],
        filter: null,
        names: [],
        stale: false,
      },
    },
  ]);
});

test('list: short form, names, globs, fields, separator, units, no headers', async () => {
  assert.match((await run('list', 'web1')).out, /^Instance.*\nweb1 .*\n$/);
  assert.equal((await run('instance', 'list', 'web?', '-o', 'name', '--no-headers')).out, 'web1\nweb2\n');
  assert.equal(
    (
      await run(
        'instance',
        'list',
        '-o',
        'name,be/vcpus,disk.size/1,oper_ram,tags',
        '--separator',
        ':',
        '--no-headers',
        'db1',
        'web1',
      )
    ).out,
    'db1:2:512:-:\nweb1:1:-:1536:prod,web\n',
  );
  assert.match(
    (await run('instance', 'list', '-o', '+disk_template', 'web1')).out,
    /Memory Disk_template\n.* sharedfile\n$/,
  );
  assert.equal(
    (await run('instance', 'list', '-o', 'oper_ram', '--units', 'g', '--no-headers', 'web1')).out,
    '1.5\n',
  );
  const env = { GNT_INSTANCE_LIST: 'name,pnode' };
  assert.equal(
    (await runCli(agent.socket, ['instance', 'list', 'db1'], { env })).out,
    'Instance Primary_node\ndb1      n2\n',
  );
});

test('an unknown field is a column of ?? and status 14, an unknown name status 1; both say what to try', async () => {
  const field = await run('instance', 'list', '-o', 'name,colour', 'db1');
  assert.deepEqual(
    [field.status, field.out, field.err],
    [
      14,
      'Instance colour\ndb1      ??\n',
      'skein: unknown instance field: "colour"\nTry: skein instance list-fields\n',
    ],
  );
  const name = await run('instance', 'list', 'nosuch');
  assert.deepEqual(
    [name.status, name.err],
    [1, 'skein: instance "nosuch" does not exist\nTry: skein instance list\n'],
  );
});

test('filters: what no name can be, or anything after -F', async () => {
  const names = async (...args: string[]) =>
    (await run('instance', 'list', '-o', 'name', '--no-headers', ...args)).out.trim().split('\n');
  assert.deepEqual(await names('"web" in tags and status != "running"'), ['web2']);
  assert.deepEqual(await names('-F', 'tags'), ['web1', 'web2']);
  assert.deepEqual(await names('-F', 'name =* "web?"'), ['web1', 'web2']);
  const wrong = await run('instance', 'list', 'status = "running"');
  assert.equal(wrong.status, 2);
  assert.match(wrong.err, /^skein: filter, character 8: found "= \\"running\\"", expected/);
  const two = await run('instance', 'list', '-F', 'web1', 'web2');
  assert.equal(two.status, 2);
  assert.match(two.err, /2 arguments were given/);
  assert.equal((await run('job', 'list', '--pending', 'id > 1')).status, 2);
});

test('-v spells out why there is no value', async () => {
  const { out } = await run(
    'node',
    'list',
    '-v',
    '-o',
    'name,mfree,colour',
    '--no-headers',
    '--separator',
    ' ',
  );
  assert.equal(out, 'n1 21952 (unknown)\nn2 (offline) (unknown)\n');
  assert.match((await run('instance', 'list', '-v')).out, /db1 .* \(unavail\)\n.*\n.* \(nodata\)\n$/);
});

test('list-fields: Ganeti’s columns, all fields or those named', async () => {
  for (const noun of ['instance', 'node', 'group', 'job', 'os']) {
    const { status, out } = await run(noun, 'list-fields');
    assert.equal(status, 0, noun);
    assert.match(out, /^Name +Type +Title +Description\n/, noun);
  }
  const named = await run('node', 'list-fields', 'mfree', 'colour', '--no-headers', '--separator', '|');
  assert.deepEqual(
    [named.status, named.out],
    [
      14,
      "mfree|Storage size|MFree|Memory available for instance allocations\ncolour|Unknown|colour|Unknown field 'colour'\n",
    ],
  );
});

test('node, group, job and os lists', async () => {
  assert.equal(
    (await run('node', 'list')).out,
    [
      'Node DTotal DFree MTotal MNode MFree Pinst Sinst Condition Flags  Version',
      'n1   100.0G 50.0G  23.4G  2.0G 21.4G     1     0 member    leader 0.2.0',
      'n2        *     *      *     *     *     1     0 lost      -      *',
      '',
    ].join('\n'),
  );
  assert.equal(
    (await run('group', 'list')).out,
    'Group   Nodes Instances AllocPolicy NDParams\ndefault     2         3 preferred\n',
  );
  assert.equal(
    (await run('job', 'list')).out,
    'ID Status  Summary\n 1 success INSTANCE_CREATE(web1)\n12 waiting INSTANCE_REMOVE(db1),TEST_DELAY(5)\n',
  );
  assert.equal((await run('job', 'list', '--pending', '--no-headers', '-o', 'id')).out, '12\n');
  assert.equal((await run('os', 'list')).out, 'Name\ndebian+small\nnoop\n');
});

test('--json prints rows as they are, or only the fields asked for; before or after the command', async () => {
  // A field that a row lacks is printed as null.
  const nothing = Object.fromEntries(
    instances.flatMap((row) => Object.keys(row).map((name) => [name, null])),
  );
  assert.deepEqual(
    JSON.parse((await run('instance', 'list', '--json')).out),
    JSON.parse(JSON.stringify(instances.map((row) => ({ ...nothing, ...row })))),
  );
  assert.deepEqual(JSON.parse((await run('--json', 'instance', 'list', '-o', 'name,be/vcpus', 'db1')).out), [
    { name: 'db1', 'be/vcpus': 2 },
  ]);
  assert.deepEqual(JSON.parse((await run('tag', 'list', 'instance', 'web1', '--json')).out), ['prod', 'web']);
});

test('--stale says how old the answer is', async () => {
  const { err, out } = await run('node', 'list', '--stale', '-o', 'name', '--no-headers');
  assert.equal(out, 'n1\nn2\n');
  assert.match(err, /1\.5 s old/);
  assert.equal(agent.requests[0]?.params.stale, true);
});

test('info prints every field, times readable', async () => {
  const { out, status } = await run('cluster', 'info');
  assert.equal(status, 0);
  assert.match(out, /^Cluster lab\n {2}Leader: /);
  assert.match(out, /\n {2}Created: 1970-01-01 00:00:00\n/);
  assert.match(out, /\nHigh availability\n(.*\n)* {2}ha:\n {4}lease_ms: 10s\n/);
  assert.match((await run('instance', 'info', 'web1')).out, /^Instance web1\n(.*\n)* {2}Disk 0: +2\.0 GiB\n/);
  assert.match((await run('node', 'info', 'n2')).out, /Tags: +rack1/);
  assert.equal((await run('instance', 'info')).status, 2);
});
