/**
 * Tests `skein import` and `skein export` against a fake agent that uses the real state and the real opcodes.
 */
import assert from 'node:assert/strict';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, beforeEach, test } from 'node:test';
import type { Command } from '../../../src/config/commands.ts';
import { parseDocument } from '../../../src/ganeti/document.ts';
import { ganetiDocument, presentIn, uuidOf } from '../../../src/ganeti/testing/document.ts';
import { createFakeWorld, type FakeWorld } from '../../../src/ops/testing/fake-world.ts';
import { ended, lead, settle } from '../../../src/ops/testing/harness.ts';
import type { JobEngine, OpInput } from '../../../src/ops/types.ts';
import { parseTextCluster } from '../../../src/placement/formats/text-format.ts';
import { type FakeAgent, runCli, startFakeAgent } from '../../testing/fake-agent.ts';

let agent: FakeAgent;
let world: FakeWorld;
let engine: JobEngine;
let file: string;

before(async () => {
  agent = await startFakeAgent();
  file = join(agent.dir, 'config.data');
});
after(async () => {
  engine.stop();
  await agent.close();
});

beforeEach(() => {
  world = createFakeWorld(2);
  const changes = { enabled_hypervisors: ['fake'] };
  world.apply({ type: 'cluster-set', time: 1, changes });
  engine = lead(world, 1);
  agent.requests.length = 0;
  agent.handle('instance.dry-start', () => ({ problem: null, unchecked: [] }));
  agent.handle('config.get', () => presentIn(world.state));
  agent.handle('submit', ({ params }) => ({
    jobs: world.submit(...(params.jobs as { ops: OpInput[] }[]).map(({ ops }) => ops)),
  }));
  agent.handle('job.watch', async ({ params }) => {
    const id = Number(params.job);
    await settle(world, () => ended(world, id));
    return world.job(id);
  });
  const document = ganetiDocument(2, 5);
  for (const [at, { name }] of world.state.list('nodes').entries())
    document.nodes[uuidOf('b0b0', at)].name = name;
  document.cluster.zeroing_image = '/srv/zero.img';
  writeFileSync(file, JSON.stringify(document));
});

const run = (...argv: readonly string[]) => runCli(agent.socket, argv, { cwd: agent.dir });
const submitted = (): number => agent.requests.filter(({ method }) => method === 'submit').length;

test('--in-place leaves a guest that Ganeti has not let go, and prints its steps', async () => {
  const document = JSON.parse(readFileSync(file, 'utf8'));
  Object.assign(document.cluster, { master_node: uuidOf('b0b0', 0), volume_group_name: 'xenvg' });
  writeFileSync(file, JSON.stringify(document));
  const one = ['import', 'ganeti', '--in-place', '--instance', 'vm1.example.com', 'config.data'];
  const refused = await run(...one, '--yes');
  assert.match(refused.err, /instance vm1.example.com is up in Ganeti, and must be offline/);
  assert.deepEqual([refused.status, submitted()], [1, 0]);
  const all = await run('import', 'ganeti', '--in-place', '--yes', 'config.data');
  assert.match(all.out, /vm5.example.com: not imported: DRBD minor 0 on node/);
  assert.match(all.err, /Taken over in place: 0. Guests still under Ganeti: 4/);
  assert.deepEqual(
    world.state.list('disks').map(({ dev_type }) => dev_type),
    ['sharedfile', 'file'],
  );
  assert.equal((await run(...one, '--check')).status, 0);
  const steps =
    /--check .* &&\n +gnt-instance shutdown .* &&\n.*--offline .* &&\n.*--yes .* &&\n +skein instance startup vm1/;
  assert.match((await run(...one, '--steps')).out, steps);
});

test('without --yes it only says what would be', async () => {
  const { status, out, err } = await run('import', 'ganeti', 'config.data');
  assert.equal(status, 0, err);
  assert.match(out, /^Cluster ganeti.example.com of Ganeti 3.0, 2 nodes, 2 of them members here$/m);
  assert.match(out, /^instances +5 +0 +0$/m);
  assert.match(
    out,
    /^ {2}the cluster: zeroing_image is not imported: set it again, to a raw image that boots from virtio$/m,
  );
  assert.match(err, /Nothing was changed. To import, run the same command with --yes/);
  const both = await run('import', 'ganeti', '--yes', '--dry-run', 'config.data');
  assert.match(both.err, /Nothing was changed/);
  assert.equal(submitted(), 0);
});

test('--json shows the jobs without what is private in them', async () => {
  const document = JSON.parse(readFileSync(file, 'utf8'));
  document.instances[uuidOf('f0f0', 0)].osparams_private = { root_pw: 'hunter2' };
  writeFileSync(file, JSON.stringify(document));
  const { out } = await run('--json', 'import', 'ganeti', 'config.data');
  assert.match(out, /"root_pw": ?"<redacted>"/);
  assert.doesNotMatch(out, /hunter2/);
});

test('--yes enters it, once; --steps tells how its guests come', async () => {
  const { status, err } = await run('import', 'ganeti', '--yes', 'config.data');
  assert.equal(status, 0, err);
  assert.match(err, /Everything was imported. Guests still under Ganeti: 5/);
  assert.equal(world.state.count('instances'), 5);
  const jobs = submitted();
  const again = await run('import', 'ganeti', '--yes', 'config.data');
  assert.equal(again.status, 0, again.err);
  assert.match(again.out, /There is nothing to import/);
  assert.equal(submitted(), jobs);

  const steps = await run('import', 'ganeti', '--steps', '--node', 'n2', 'config.data');
  assert.match(steps.out, /^skein instance startup vm2.example.com$/m);
  assert.doesNotMatch(steps.out, /vm1.example.com/);
});

test('an instance that QEMU refuses is named, and no step stops its guest', async () => {
  agent.handle('instance.dry-start', ({ params }) => ({
    problem: params.instance === 'vm2.example.com' ? 'no such device' : null,
    unchecked: [],
  }));
  const entered = await run('import', 'ganeti', '--yes', 'config.data');
  assert.equal(entered.status, 1);
  assert.match(entered.err, /^vm2.example.com would not start on n2: no such device$/m);
  const steps = await run('import', 'ganeti', '--steps', 'config.data');
  assert.equal(steps.status, 1);
  assert.match(steps.out, /vm1.example.com/);
  assert.doesNotMatch(steps.out, /vm2.example.com/);
});

test('a job that fails ends it, and what was entered stays', async () => {
  // Another client takes an instance name after the import was planned and before its job is submitted.
  agent.handle('submit', ({ params }) => {
    const [ops = []] = (params.jobs as { ops: OpInput[] }[]).map((job) => job.ops);
    if (ops.some((op) => JSON.stringify(op).includes('instance-add'))) world.addInstance('vm1.example.com');
    return { jobs: world.submit(ops) };
  });
  const { status, err } = await run('import', 'ganeti', '--yes', 'config.data');
  assert.equal(status, 1);
  assert.match(err, /instance vm1.example.com already exists/);
  assert.match(
    err,
    /the import stopped at job \d+ of \d+, "5 instances": the earlier jobs are not rolled back/,
  );
  assert.equal(world.state.count('instances'), 1);
  assert.equal(world.state.count('networks'), 1);
});

test('a broken file is told where, and nothing is asked of the cluster', async () => {
  const document = JSON.parse(readFileSync(file, 'utf8'));
  document.instances[uuidOf('f0f0', 2)].nics[0].mac = ['\u001b[2J'];
  document.cluster.candidate_pool_size = '\u001b[2J';
  writeFileSync(file, JSON.stringify(document));
  const { status, err } = await run('import', 'ganeti', '--yes', 'config.data');
  assert.equal(status, 2);
  assert.match(err, /cluster.candidate_pool_size is "\\u001b\[2J": expected number/);
  assert.match(
    err,
    /instances.f0f00000-0000-4000-8000-000000000002.nics\[0\].mac is a list of 1: expected string/,
  );
  const missing = await run('import', 'ganeti', 'nothing.here');
  assert.deepEqual([missing.status, /nothing.here cannot be read/.test(missing.err)], [1, true]);
  const size = await run('import', 'ganeti', '--extent-size', '4m', 'config.data');
  assert.deepEqual([size.status, /--extent-size: invalid size "4m"/.test(size.err)], [2, true]);
  assert.equal(agent.requests.length, 0);
});

test('what was imported is exported, and known again', async () => {
  await run('import', 'ganeti', '--yes', 'config.data');
  const { status, err } = await run('export', 'ganeti', '-o', 'out.data', '--master', 'n2');
  assert.equal(status, 0, err);
  const document = parseDocument(readFileSync(join(agent.dir, 'out.data'), 'utf8'));
  const before = parseDocument(readFileSync(file, 'utf8'));
  for (const [uuid, { name, serial_no, nics, tags }] of Object.entries(before.instances)) {
    const there = document.instances[uuid]!;
    assert.deepEqual([there.name, there.serial_no, there.tags], [name, serial_no, tags]);
    assert.deepEqual(
      there.nics.map(({ mac, ip, network }) => [mac, ip, network]),
      nics.map(({ mac, ip, network }) => [mac, ip, network]),
    );
  }
  const [net] = Object.values(document.networks);
  const [had] = Object.values(before.networks);
  assert.equal(net?.reservations, had?.reservations);
  assert.equal(net?.ext_reservations, had?.ext_reservations);
  assert.match((await run('import', 'ganeti', 'out.data')).out, /There is nothing to import/);

  const over = await run('export', 'ganeti', '-o', 'out.data');
  assert.deepEqual([over.status, /out.data cannot be written/.test(over.err)], [1, true]);
  const nobody = await run('export', 'ganeti', '--master', 'n9', '-o', 'other.data');
  assert.deepEqual([nobody.status, existsSync(join(agent.dir, 'other.data'))], [1, false]);
});

test('--text is what htools read', async () => {
  const text = readFileSync(new URL('../../htools/golden/racks.data', import.meta.url), 'utf8');
  agent.handle('placement.cluster', () => ({ cluster: parseTextCluster(text) }));
  const { status, out, err } = await run('export', 'ganeti', '--text');
  assert.equal(status, 0, err);
  assert.deepEqual(parseTextCluster(out), parseTextCluster(text));
});

test('job filters come when they are asked for, in their order, and go out again', async () => {
  agent.handle('filter.set', ({ params: { uuid, priority, predicates, action, reason } }) => {
    const filter = { uuid, priority, predicates, action, reason_trail: reason };
    world.apply({ type: 'filter-set', time: 1, filter } as Command);
    return { uuid };
  });
  const rule = {
    priority: 3,
    predicates: [['jobid', ['>', 'id', 'watermark']]],
    reason_trail: [['gnt:user', 'why', 1.7e18]],
  };
  const filters = {
    a: { ...rule, watermark: 91, action: 'REJECT' },
    b: { ...rule, watermark: 90, action: ['RATE_LIMIT', 2] },
    c: { ...rule, watermark: 92, action: 'PAUSE', predicates: [['jobid', ['<', 'id', 77]]] },
    d: { ...rule, watermark: 93, action: 'SHRUG' },
  };
  writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), filters }));
  const { out } = await run('import', 'ganeti', '--yes', file);
  assert.match(out, /job filter c: not imported: it refers to job IDs.*\n.*job filter d: not imported: /);
  await run('import', 'ganeti', '--filters', file);
  assert.deepEqual([world.state.count('instances'), world.state.count('filters')], [5, 0]);
  assert.match((await run('import', 'ganeti', '--steps', file)).out, /--yes --filters FILE\n$/);
  await run('import', 'ganeti', '--yes', '--filters', file);
  const watermark = submitted();
  assert.deepEqual(JSON.parse((await run('export', 'ganeti')).out).filters, {
    a: { ...filters.a, uuid: 'a', watermark, priority: 4 },
    b: { ...filters.b, uuid: 'b', watermark },
  });
  assert.match((await run('import', 'ganeti', file)).out, /There is nothing to import\./);
});

test('an instance whose network the imported group lacks: a refusal that says what to do', async () => {
  const [id] = world.submit([
    { OP_ID: 'OP_NETWORK_ADD', network_name: 'here', network: '198.51.100.0/24' },
    {
      OP_ID: 'OP_NETWORK_CONNECT',
      network_name: 'here',
      group_name: 'default',
      network_mode: 'bridged',
      network_link: 'br0',
    },
    {
      OP_ID: 'OP_INSTANCE_CREATE',
      instance_name: 'vm',
      mode: 'create',
      disk_template: 'diskless',
      disks: [],
      nics: [{ network: 'here', ip: 'pool' }],
      no_install: true,
      start: false,
      pnode: world.state.list('nodes')[0]!.name,
    },
  ]);
  await settle(world, () => ended(world, id!));
  assert.equal(world.job(id!).status, 'success', JSON.stringify(world.job(id!).ops));
  const { status, err } = await run('import', 'ganeti', 'config.data');
  assert.equal(status, 1);
  assert.match(err, /nothing was imported: node .* instance vm uses network here.*\nTry: .*NIC/);
});

test('config.data is read with a byte order mark and as UTF-16', async () => {
  const clean = await run('import', 'ganeti', 'config.data');
  const text = readFileSync(file, 'utf8');
  for (const encoding of ['utf8', 'utf16le'] as const) {
    writeFileSync(file, `\ufeff${text}`, encoding);
    assert.deepEqual(await run('import', 'ganeti', 'config.data'), clean);
  }
});
