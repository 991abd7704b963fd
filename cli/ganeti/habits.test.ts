/**
 * Tests what commands do with several nodes, and when they ask for confirmation. The comparison with a
 * single-node Ganeti cluster covers neither.
 */
import assert from 'node:assert/strict';
import { after, before, beforeEach, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { type FakeAgent, fakeJob, runCli, startFakeAgent } from '../testing/fake-agent.ts';
import { jobs, resetFakeCluster, serveRows } from '../testing/fake-rows.ts';

let agent: FakeAgent;
before(async () => {
  agent = await startFakeAgent();
});
after(() => agent.close());
beforeEach(() => {
  resetFakeCluster(agent);
  const node = [
    { name: 'n1', master: true, tags: ['b', 'a'] },
    { name: 'n2' },
    { name: 'n3' },
    { name: 'away', offline: true, health: 'lost', tags: ['a'] },
  ];
  serveRows(agent, { node, job: jobs });
});

function run(line: string) {
  agent.requests.length = 0;
  return runCli(agent.socket, line.split(' '));
}

async function opsOf(line: string) {
  await run(line);
  return agent.requests
    .filter(({ method }) => method === 'submit')
    .flatMap(({ params }) => (params.jobs as { ops: Record<string, unknown>[] }[]).flatMap(({ ops }) => ops));
}

test('a command runs on one host at a time', async () => {
  const seen: unknown[] = [];
  agent.handle('status', () => ({ name: 'n1' }));
  agent.handle('node.command', async ({ params }) => {
    seen.push(params.node);
    await setImmediate();
    seen.push('ended');
    return { code: 0, output: '' };
  });
  await run('gnt-cluster command true');
  assert.equal(seen.join(' '), 'n2 ended n3 ended n1 ended');
});

test('a new secondary moves no guest', async () => {
  const [op] = await opsOf('gnt-node evacuate -f -n n3 n2');
  assert.deepEqual([op!.mode, op!.remote_node], ['secondary-only', 'n3']);
  assert.equal((await run('gnt-node evacuate -f -p -n n3 n2')).status, 2);
});

test('what Ganeti asks about is not done unasked', async () => {
  agent.handle('job.cancel', () => ({ canceled: true, message: '' }));
  agent.handle('job.priority', () => null);
  for (const [line, flag] of [
    ['gnt-job cancel --pending', '-f'],
    ['gnt-job change-priority --priority low --waiting', '-f'],
    ['gnt-cluster deactivate-master-ip', '--yes'],
    ['gnt-cluster renew-crypto --new-rapi-certificate', '-f'],
  ] as const) {
    const acted = () => agent.requests.some(({ method }) => method !== 'query');
    assert.deepEqual([(await run(line)).status, acted()], [13, false], line);
    assert.deepEqual([(await run(`${line} ${flag}`)).status, acted()], [0, true], line);
  }
});

test('gnt-job ends a job that runs only with --kill --yes-do-it', async () => {
  agent.handle('job.cancel', () => ({ canceled: true, message: '' }));
  const asked = async (line: string) => [
    (await run(line)).status,
    ...agent.requests.map(({ params }) => params),
  ];
  assert.deepEqual(await asked('gnt-job cancel 7'), [0, { job: 7, unless_begun: true }]);
  assert.deepEqual(await asked('gnt-job cancel --kill 7'), [1]);
  assert.deepEqual(await asked('gnt-job cancel --kill --yes-do-it 7'), [0, { job: 7 }]);
});

test('an export asks only before an outage that nobody has allowed', async () => {
  const instance = [
    { name: 'up', admin_state: 'up', hypervisor: 'xen-pvm' },
    { name: 'kvm', admin_state: 'up', hypervisor: 'kvm' },
    { name: 'down', admin_state: 'down' },
  ];
  serveRows(agent, { instance, cluster: [{ feature_level: 2 }] });
  assert.equal((await run('gnt-backup export --submit -n n2 kvm')).status, 13);
  serveRows(agent, { instance, cluster: [{ feature_level: 3 }] });
  assert.equal((await run('backup export --submit -n n2 kvm')).status, 13);
  const status = async (words: string) => (await run(`gnt-backup export --submit -n n2 ${words}`)).status;
  assert.equal(await status('up'), 13);
  for (const words of ['down', 'kvm', '--long-sleep up', '--remove-instance up', '-f up'])
    assert.equal(await status(words), 0, words);
});

test('console says where the screen is of a guest that has nothing else, and --show-cmd what to run', async () => {
  const vnc = { instance: 'a', kind: 'vnc', host: '192.0.2.1', port: 5901, display: 1 };
  const ssh = {
    instance: 'b',
    kind: 'ssh',
    host: 'n2',
    user: 'root',
    command: ['skein', 'instance', 'console', 'b'],
  };
  serveRows(agent, { instance: [{ name: 'a', console: vnc }, { name: 'b', console: ssh }, { name: 'c' }] });
  const said = async (words: string) => {
    const { status, out } = await run(`gnt-instance console ${words}`);
    return `${status} ${out.trim()}`;
  };
  assert.match(await said('a'), /^0 Instance a has VNC listening on 192.0.2.1:5901 \(display 1\)/);
  assert.equal(await said('--show-cmd b'), '0 ssh -t root@n2 skein instance console b');
  assert.equal(await said('--show-cmd c'), '1 ');
});

test('power off marks offline first, but not by force and not the leader', async () => {
  const marks = async (words: string) =>
    (await opsOf(`gnt-node power off -f --submit ${words}`)).slice(0, -1);
  assert.deepEqual(await marks('n2 away'), [{ OP_ID: 'OP_NODE_SET_PARAMS', node_name: 'n2', offline: true }]);
  assert.deepEqual(await marks('n2 n1'), []);
  assert.deepEqual(await marks('--ignore-status n2'), []);
  const results = [
    [['offline', true]],
    [
      [
        [0, 'n2'],
        [0, null],
      ],
    ],
  ];
  const ops = results.flatMap((result) => fakeJob(40, 'success', { result }).ops);
  agent.handle('job.watch', () => ({ ...fakeJob(40, 'success'), ops }));
  assert.equal((await run('gnt-node power off -f --no-headers n2')).out, 'n2 invoked\n');
});

test('--readd clears the flags of a node that is back', async () => {
  assert.deepEqual(await opsOf('gnt-node add --readd n2'), [
    { OP_ID: 'OP_NODE_SET_PARAMS', node_name: 'n2', offline: false, drained: false },
  ]);
  assert.match((await run('gnt-node add --readd away')).err, /node away is lost/);
});

test('epo --on leaves offline nodes off', async () => {
  agent.handle('job.watch', () => fakeJob(40, 'success', { result: [] }));
  assert.deepEqual((await opsOf('gnt-cluster epo --on n2 away'))[0]!.node_names, ['n2']);
  assert.deepEqual(await opsOf('gnt-cluster epo --on away'), []);
});

test('tags are found in order, one space after their paths', async () => {
  assert.equal((await run('gnt-cluster search-tags .')).out, '/nodes/away a\n/nodes/n1 a\n/nodes/n1 b\n');
});

test('the True that info prints is taken as yes', async () => {
  assert.equal((await opsOf('gnt-node modify -D True n2'))[0]?.drained, true);
});

test('only skein asks before a node is removed', async () => {
  assert.deepEqual(await opsOf('gnt-node remove n2'), [{ OP_ID: 'OP_NODE_REMOVE', node_name: 'n2' }]);
  assert.equal((await run('node remove n2')).status, 13);
});

test('-H -kvm takes back what an OS has for kvm', async () => {
  assert.deepEqual(await opsOf('gnt-os modify -f -H -kvm noop'), [
    { OP_ID: 'OP_CLUSTER_SET_PARAMS', os_hvp: { noop: { kvm: null } }, force: true },
  ]);
});

test('a group of hosts may be named by its UUID', async () => {
  const node = [
    { name: 'n1', group: 'one' },
    { name: 'n2', group: 'two' },
  ];
  serveRows(agent, { node, group: [{ name: 'two', uuid: 'u-two' }] });
  agent.handle('status', () => ({ name: 'n1' }));
  agent.handle('node.command', ({ params }) => ({ code: 0, output: `on ${params.node}\n` }));
  const { out, status } = await run('gnt-cluster command -g u-two true');
  assert.deepEqual([status, out.match(/on n\d/g)], [0, ['on n2']]);
});

test('a command for a group that has none of the selected nodes says so', async () => {
  serveRows(agent, { node: [{ name: 'n1', group: 'one' }], group: [{ name: 'two', uuid: 'u-two' }] });
  const { err, status } = await run('gnt-cluster command -g two true');
  assert.notEqual(status, 0);
  assert.match(err, /none of the selected nodes is in group two/);
});

test('gnt-storage names a provider that no node has', async () => {
  const { status, err } = await run('gnt-storage info san');
  assert.equal(status, 1);
  assert.match(err, /there is no storage provider "san"/);
});

test('--readd does not take a silent node for one that is back', async () => {
  serveRows(agent, { node: [{ name: 'n2', health: 'member', condition: 'suspect' }], job: jobs });
  assert.deepEqual(await opsOf('node add --readd n2'), []);
  assert.match((await run('node add --readd n2')).err, /n2 is unreachable.*confirm-off n2/s);
});

test('the command for a SPICE console with TLS names the TLS port and the CA', async () => {
  agent.handle('instance.console', () => ({ node: 'n2', kind: 'serial', message: '' }));
  const said = async (hvparams: object) => {
    const row = { name: 'a', network_port: 5901, hvparams: { serial_console: false, ...hvparams } };
    serveRows(agent, { instance: [row] });
    return (await run('instance console --show-cmd a')).out;
  };
  assert.match(
    await said({ spice_bind: '2001:db8::1', spice_use_tls: true }),
    /^remote-viewer --spice-ca-file=spice-ca.pem 'spice:\/\/\[2001:db8::1]\?tls-port=5901' +# copy spice-ca.pem .* n2 /,
  );
  assert.equal(await said({ spice_bind: '0.0.0.0' }), 'remote-viewer spice://n2:5901\n');
  assert.equal(
    await said({ vnc_bind_address: '0.0.0.0', spice_use_tls: true }),
    'remote-viewer vnc://n2:5901\n',
  );
});
