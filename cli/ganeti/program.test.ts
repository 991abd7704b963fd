import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { after, before, beforeEach, test } from 'node:test';
import { createProgram, groups } from '../command-line.ts';
import { processTerminal } from '../runtime/terminal.ts';
import { type FakeAgent, FakeError, runCli, startFakeAgent } from '../testing/fake-agent.ts';
import { resetFakeCluster, serveRows } from '../testing/fake-rows.ts';
import { ganeti_nouns } from './nouns.ts';
import { ganetiProgram } from './program.ts';

let agent: FakeAgent;
before(async () => {
  agent = await startFakeAgent();
});
after(() => agent.close());
beforeEach(() => resetFakeCluster(agent));

const run = (line: string) => runCli(agent.socket, line.split(' '));
/** Returns the opcodes of all submitted jobs. */
const submitted = () =>
  agent.requests
    .filter(({ method }) => method === 'submit')
    .flatMap(({ params }) => (params.jobs as { ops: Record<string, unknown>[] }[]).flatMap(({ ops }) => ops));

test('every command of Ganeti is known, and every option of those that are there', async () => {
  const wrap = () => async () => undefined;
  const programs = new Map(
    await Promise.all(
      ganeti_nouns.map(async (noun) => {
        const program = createProgram(processTerminal());
        const name = `gnt-${noun}`;
        return [name, await ganetiProgram(name, { program, groups, wrap, asked: null })] as const;
      }),
    ),
  );
  const lines = readFileSync(new URL('./commands.txt', import.meta.url), 'utf8')
    .trim()
    .split('\n')
    .slice(1);
  const lacking = lines.flatMap((line) => {
    const [program = '', name = '', ...options] = line.split(' ');
    const command = programs
      .get(program)
      ?.commands.find((one) => one.name() === name || one.aliases().includes(name));
    if (!command) return [`${program} ${name}`];
    if (command.description().startsWith('not supported')) return [];
    return options
      .filter((text) => {
        const option = command.options.find(({ short, long }) =>
          [short, long].includes(text.replace('=', '')),
        );
        return !option || option.required !== text.endsWith('=');
      })
      .map((option) => `${program} ${name} ${option}`);
  });
  assert.deepEqual(lacking, []);
});

test('gnt-debug locks --interval lists until Ctrl-C', async (t) => {
  serveRows(agent, { lock: [{ name: 'node/n1' }] });
  const { status, out } = await runCli(
    agent.socket,
    'gnt-debug locks --no-headers -o name --interval 0.02'.split(' '),
    {
      onStart(interrupt) {
        const presses = setInterval(() => agent.requests.length >= 3 && interrupt(), 5);
        t.after(() => clearInterval(presses));
      },
    },
  );
  assert.equal(status, 0);
  assert.match(out, /^(node\/n1\n\n){2,}node\/n1\n$/);
  assert.match((await run('gnt-debug locks --interval soon')).err, /"soon": expected seconds/);
});

test('replace-disks gives up no copy unless told which', async () => {
  for (const how of ['', '--disks=0 ', '-a -s '])
    assert.equal((await run(`gnt-instance replace-disks --submit ${how}web1`)).status, 2);
  assert.deepEqual(submitted(), []);
});

test('replace-disks ends when the new copy counts, where one is being made', async () => {
  serveRows(agent, {
    instance: [
      { name: 'web1', admin_state: 'up' },
      { name: 'db1', admin_state: 'down' },
    ],
  });
  for (const rest of ['-n n3 --early-release web1', '-s db1', '-s --dry-run web1', '-a web1'])
    await run(`gnt-instance replace-disks --submit ${rest}`);
  const [first, wait, ...others] = submitted();
  assert.equal(first?.early_release, true);
  assert.deepEqual(wait, { OP_ID: 'OP_INSTANCE_AWAIT_SYNC', instance_name: 'web1' });
  assert.deepEqual(
    others.map(({ mode }) => mode),
    ['replace_on_secondary', 'replace_on_secondary', 'replace_auto'],
  );
});

for (const [line, status] of [
  ['shutdown --force-multiple --tags nosuch', 1],
  ['reinstall --force-multiple web1', 0],
  ['rename -f --no-name-check web1 web9', 0],
] as const)
  test(`gnt-instance ${line} ends with ${status}`, async () => {
    assert.equal((await run(`gnt-instance ${line} --submit`)).status, status);
  });

test('the same commands, options, output and exit statuses as Ganeti’s', async () => {
  const list = await run('gnt-instance list --no-headers --separator=| -o name,pnode,oper_ram');
  assert.deepEqual([list.status, list.out], [0, 'db1|n2|-\nweb1|n1|1536\nweb2|n3|?\n']);
  assert.equal(agent.requests.at(-1)?.params.ganeti, true, 'it is asked for in the words of Ganeti');
  assert.equal((await run('gnt-node list -o nosuch')).status, 14);
  assert.equal((await run('gnt-instance remove web1')).status, 13);
  const { err } = await run('gnt-instance remove web1');
  assert.match(err, /will remove instance web1 .*its disks will be deleted \(2048 MiB/);
  const { out, status } = await run('gnt-instance start --submit --force-multiple web1 db1');
  assert.deepEqual([status, out], [0, '40: web1\n41: db1\n']);
  assert.equal((await run('gnt-instance start --submit web1')).err, 'JobID: 40\n');
  assert.deepEqual(
    submitted().map((op) => [op.OP_ID, op.instance_name]),
    [
      ['OP_INSTANCE_STARTUP', 'web1'],
      ['OP_INSTANCE_STARTUP', 'db1'],
      ['OP_INSTANCE_STARTUP', 'web1'],
    ],
  );
});

test('drbd in a file of opcodes is mirror', async () => {
  const file = `${agent.socket}.json`;
  writeFileSync(file, '[{"OP_ID": "OP_INSTANCE_CREATE", "disk_template": "drbd", "os_type": "drbd"}]');
  await run(`gnt-debug submit-job --submit ${file}`);
  await run(`gnt-instance batch-create --submit ${file}`);
  const op = { OP_ID: 'OP_INSTANCE_CREATE', disk_template: 'mirror', os_type: 'drbd' };
  assert.deepEqual(submitted(), [op, { OP_ID: 'OP_INSTANCE_MULTI_ALLOC', instances: [op] }]);
});

test('no node is the wrong one: exit status 11 is never used', async () => {
  agent.handle('query2', () => {
    throw new FakeError('no-quorum', 'nobody leads');
  });
  assert.equal((await run('gnt-instance list')).status, 1);
});

test('options that Skein lacks go into the opcode, which takes or refuses them', async () => {
  const add = 'gnt-instance add -t file -s 1g -o noop -n n1';
  await run(
    `${add.replace('file', 'drbd')} -I hail --no-name-check --no-ip-check --opportunistic-locking new1`,
  );
  await run('gnt-instance modify --disk add:size=2g --disk 0:mode=ro --net 1:remove web1');
  await run('gnt-cluster modify --maintain-node-health=no -N mode=bridged');
  const [created, modified, cluster] = submitted();
  assert.deepEqual(
    [created!.iallocator, created!.opportunistic_locking, 'name_check' in created!, created!.disk_template],
    ['hail', true, false, 'mirror'],
  );
  assert.deepEqual(modified, {
    OP_ID: 'OP_INSTANCE_SET_PARAMS',
    instance_name: 'web1',
    disks: [
      ['add', -1, { size: 2048 }],
      ['modify', 0, { mode: 'ro' }],
    ],
    nics: [['remove', 1, {}]],
  });
  assert.deepEqual([cluster!.maintain_node_health, cluster!.nicparams], [false, { mode: 'bridged' }]);
});

test('what is not there says so by name, with a reason, and does nothing', async () => {
  for (const [line, reason] of [
    [
      'gnt-cluster renew-crypto --new-cluster-certificate',
      /renew-crypto --new-cluster-certificate: there are no shared certificates/,
    ],
    ['gnt-node list-drbd', /gnt-node list-drbd: Skein shows the minor numbers/],
  ] as const) {
    const { status, err } = await run(line);
    assert.equal(status, 1, line);
    assert.match(err, reason);
    assert.match(err, /\nTry: .+\n$/);
  }
  assert.deepEqual(agent.requests, []);
  assert.deepEqual((await run('gnt-nothing list')).status, 2);
  assert.deepEqual((await run('gnt-instance')).status, 2);
  assert.match((await run('gnt-node --version')).out, /^gnt-node \(ganeti v3\.0\.\d+\) 3\.0\.\d+\n$/);
  assert.match((await run('gnt-instance list --help')).out, /^Usage: gnt-instance list /);
});

test('instances are chosen by nodes, second copies and tags', async () => {
  const chosen = async (options: string) => {
    agent.requests.length = 0;
    await run(`gnt-instance stop --submit --force-multiple ${options}`);
    return submitted().map((op) => op.instance_name);
  };
  assert.deepEqual(await chosen('--node n1'), ['web1']);
  assert.deepEqual(await chosen('--pri-node-tags rack1'), ['db1']);
  assert.deepEqual(await chosen('--secondary n1'), []);
  assert.deepEqual(await chosen('--tags web'), ['web1', 'web2']);
  assert.deepEqual(await chosen('--all'), ['db1', 'web1', 'web2']);
  assert.equal((await run('gnt-instance stop --all --tags web')).status, 2);
});

test('gnt-cluster: who leads, and whether repair is paused', async () => {
  let tags: readonly string[] = [];
  const cluster = () => ({
    rows: [{ master: 'n2', tags, watcher_pause: tags.length > 0 ? 4e9 : null }],
    stale_ms: null,
    index: 1,
  });
  agent.handle('query', cluster);
  assert.equal((await run('gnt-cluster getmaster')).out, 'n2\n');
  assert.equal((await run('gnt-cluster watcher info')).out, 'The watcher is not paused.\n');
  tags = ['ganeti:watcher:autorepair:suspend:4000000000', 'ganeti:watcher:pause:until:4000000000'];
  assert.match(
    (await run('gnt-cluster watcher info')).out,
    /^The watcher is paused until (Mon|Tue) Oct {2}[12] \d\d:\d\d:40 2096\.\n$/,
  );
  await run('gnt-cluster watcher continue');
  assert.deepEqual(submitted(), [{ OP_ID: 'OP_TAGS_DEL', kind: 'cluster', tags }]);
  assert.equal((await run('gnt-cluster watcher pause')).status, 2);
});

test('info has the words that scripts look for', async () => {
  const { out } = await run('gnt-instance info web1');
  assert.match(out, /^- Instance name: web1\n {2}UUID: u-web1\n/);
  assert.match(out, /\n {2}Disk template: sharedfile\n {2}Disks: \n {4}- disk\/0: sharedfile, size 2.0G\n/);
  assert.match(out, /\n {4}maxmem: default \(1536\)\n/);
  const nodes = (await run('gnt-node info')).out;
  assert.match(
    nodes,
    /^- Node name: n1\n[\s\S]*offline: False\n[\s\S]*- Node name: n2\n[\s\S]*offline: True\n/,
  );
  agent.handle('cluster.info', () => ({ name: 'lab', master: 'n2', architecture: ['64bits', 'x86_64'] }));
  assert.match((await run('gnt-cluster info')).out, /^Cluster name: lab\n[\s\S]*\nMaster node: n2\n/);
  assert.equal((await run('gnt-instance info')).status, 2);
});

test('info of networks, groups and definitions, too', async () => {
  const network = {
    name: 'net1',
    uuid: 'u',
    network: '10.0.0.0/25',
    gateway: '10.0.0.1',
    mac_prefix: null,
    group_list: [['default', 'bridged', 'br0', '']],
    inst_list: ['web1'],
    free_count: 32,
    reserved_count: 96,
    map: `${'X'.repeat(96)}${'.'.repeat(32)}`,
  };
  serveRows(agent, { network: [network] });
  const { out } = await run('gnt-network info net1');
  assert.match(out, /^Network name: net1\nUUID: u\n[\s\S]*\n {2}Size: 128\n {2}Free: 32 \(25.00%\)\n/);
  assert.match(out, /\n {7}64 X{32}\.{32} 127\n/);
  assert.match(out, /\n {2}connected to node groups:\n {4}default \(mode:bridged link:br0 vlan:\)\n/);
  serveRows(agent, { network: [{ ...network, network: null, free_count: null, reserved_count: null }] });
  assert.doesNotMatch((await run('gnt-network info net1')).out, /Size|Free/);
  const nics = { 'nic.macs': ['m'], 'nic.ips': ['10.0.0.2'], 'nic.addresses': ['10.0.0.2+fd00::2+10.0.0.9'] };
  serveRows(agent, { instance: [{ name: 'web1', ...nics }] });
  assert.match((await run('gnt-instance info web1')).out, /IP: 10.0.0.2\n +further IPs: fd00::2, 10.0.0.9\n/);
  resetFakeCluster(agent);
  assert.match((await run('gnt-group info')).out, /^- Node group: default\n {2}Node parameters:/);
  assert.match((await run('gnt-os info noop')).out, /^noop:\n {2}- valid: True\n/);
});

test('gnt-cluster init: addresses are looked up unless given, and never loopback ones', async () => {
  agent.handle('status', () => ({ name: 'n1' }));
  agent.handle('cluster.init', () => ({ uuid: 'c' }));
  const { status, err } = await run('gnt-cluster init --primary-ip 192.0.2.1 localhost');
  assert.equal(status, 1);
  assert.match(err, /localhost resolves to .*, which other hosts cannot reach\nTry: --master-ip ADDRESS/);
  await run('gnt-cluster init --primary-ip 192.0.2.1 192.0.2.9');
  const [, { params }] = agent.requests as [unknown, (typeof agent.requests)[0]];
  assert.deepEqual([params.primary_ip, params.master_ip], ['192.0.2.1', '192.0.2.9']);
});

test('gnt-cluster init and gnt-node add hand on what modify would set', async () => {
  agent.handle('status', () => ({ name: 'n1' }));
  agent.handle('cluster.init', () => ({ uuid: 'c' }));
  agent.handle('token.create', () => ({ token: 't', id: 'i', expires: 1 }));
  await run('gnt-cluster init --primary-ip 192.0.2.1 -s 10.0.0.1 -m aa:00:01 -I hail -B vcpus=2 192.0.2.9');
  const { secondary_ip, settings } = agent.requests.at(-2)!.params;
  assert.equal(secondary_ip, '10.0.0.1');
  assert.deepEqual(settings, { mac_prefix: 'aa:00:01', default_iallocator: 'hail', beparams: { vcpus: 2 } });
  await run(
    'gnt-node add -s 10.0.0.2 --disk-state plain/a:disk_total=1 --disk-state plain/b:disk_total=2 n2',
  );
  assert.deepEqual(agent.requests.at(-1)!.params.settings, {
    secondary_ip: '10.0.0.2',
    disk_state: { plain: { a: { disk_total: '1' }, b: { disk_total: '2' } } },
  });
});

test('gnt-group evacuate and gnt-cluster repair-disk-sizes are one job each', async () => {
  assert.equal((await run('gnt-group evacuate --to new --force-failover old')).status, 0);
  assert.equal((await run('gnt-cluster repair-disk-sizes web1')).status, 0);
  assert.deepEqual(submitted(), [
    { OP_ID: 'OP_GROUP_EVACUATE', group_name: 'old', target_groups: ['new'], force_failover: true },
    { OP_ID: 'OP_CLUSTER_REPAIR_DISK_SIZES', instances: ['web1'] },
  ]);
});
