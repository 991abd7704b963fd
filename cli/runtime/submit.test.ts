import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, beforeEach, test } from 'node:test';
import {
  type FakeAgent,
  FakeError,
  fakeJob,
  no_answer,
  runCli,
  startFakeAgent,
} from '../testing/fake-agent.ts';
import { cluster, instances, nodes, resetFakeCluster, serveRows } from '../testing/fake-rows.ts';

let agent: FakeAgent;
before(async () => {
  agent = await startFakeAgent();
});
after(() => agent.close());
beforeEach(() => resetFakeCluster(agent));

const run = (...argv: string[]) => runCli(agent.socket, argv);

/** Returns the submitted opcodes, and asserts that there was exactly one submit request. */
function submitted(): unknown[] {
  const [found, ...more] = agent.requests.filter(({ method }) => method === 'submit');
  assert.ok(found && more.length === 0);
  return (found.params.jobs as { ops: unknown[] }[]).flatMap(({ ops }) => ops);
}

test('each command that submits a job builds the same opcode as Ganeti’s command', async () => {
  const table: readonly [string, unknown[]][] = [
    ['instance startup web1', [{ OP_ID: 'OP_INSTANCE_STARTUP', instance_name: 'web1' }]],
    [
      'instance start web1 --paused -B memory=1g',
      [
        {
          OP_ID: 'OP_INSTANCE_STARTUP',
          instance_name: 'web1',
          beparams: { memory: 1024 },
          startup_paused: true,
        },
      ],
    ],
    [
      'instance stop web1 --timeout 5',
      [{ OP_ID: 'OP_INSTANCE_SHUTDOWN', instance_name: 'web1', timeout: 5 }],
    ],
    [
      'instance reboot web1 -t full',
      [{ OP_ID: 'OP_INSTANCE_REBOOT', instance_name: 'web1', reboot_type: 'full' }],
    ],
    ['instance reboot web1', [{ OP_ID: 'OP_INSTANCE_REBOOT', instance_name: 'web1', reboot_type: 'hard' }]],
    [
      'instance failover -f -n n2 web1',
      [{ OP_ID: 'OP_INSTANCE_FAILOVER', instance_name: 'web1', target_node: 'n2' }],
    ],
    [
      'instance modify web1 --disk add:size=1g --disk -1:remove --net 0:ip=none,link=br1 --net lan:add',
      [
        {
          OP_ID: 'OP_INSTANCE_SET_PARAMS',
          instance_name: 'web1',
          disks: [
            ['add', -1, { size: 1024 }],
            ['remove', -1, {}],
          ],
          nics: [
            ['modify', 0, { ip: 'none', link: 'br1' }],
            ['add', 'lan', {}],
          ],
        },
      ],
    ],
    [
      'instance change-group web1 --to rack2',
      [{ OP_ID: 'OP_INSTANCE_CHANGE_GROUP', instance_name: 'web1', target_groups: ['rack2'] }],
    ],
    [
      'instance recreate-disks web1 --disk 1',
      [{ OP_ID: 'OP_INSTANCE_RECREATE_DISKS', instance_name: 'web1', disks: [1] }],
    ],
    [
      'backup export -f -n n2 web1',
      [{ OP_ID: 'OP_BACKUP_EXPORT', instance_name: 'web1', target_node: 'n2' }],
    ],
    [
      'backup import --src-node n2 --src-dir old -n n1 -t file web9',
      [
        {
          OP_ID: 'OP_INSTANCE_CREATE',
          mode: 'import',
          instance_name: 'web9',
          disks: [],
          nics: [],
          start: false,
          src_node: 'n2',
          src_path: 'old',
          pnode: 'n1',
          disk_template: 'file',
        },
      ],
    ],
    ['backup remove web1', [{ OP_ID: 'OP_BACKUP_REMOVE', instance_name: 'web1' }]],
    ['instance rename web1 web2', [{ OP_ID: 'OP_INSTANCE_RENAME', instance_name: 'web1', new_name: 'web2' }]],
    [
      'instance reinstall -f -o debian+minimal -O locale=de web1',
      [
        {
          OP_ID: 'OP_INSTANCE_REINSTALL',
          instance_name: 'web1',
          os_type: 'debian+minimal',
          osparams: { locale: 'de' },
        },
      ],
    ],
    [
      'instance move -f -n n2 --shutdown-timeout 5 web1',
      [{ OP_ID: 'OP_INSTANCE_MOVE', instance_name: 'web1', target_node: 'n2', shutdown_timeout: 5 }],
    ],
    ['instance activate-disks web1', [{ OP_ID: 'OP_INSTANCE_ACTIVATE_DISKS', instance_name: 'web1' }]],
    [
      'instance deactivate-disks -f web1',
      [{ OP_ID: 'OP_INSTANCE_DEACTIVATE_DISKS', instance_name: 'web1', force: true }],
    ],
    ['instance remove -f web1', [{ OP_ID: 'OP_INSTANCE_REMOVE', instance_name: 'web1' }]],
    [
      'instance modify web1 -B vcpus=2 -H acpi=no',
      [
        {
          OP_ID: 'OP_INSTANCE_SET_PARAMS',
          instance_name: 'web1',
          beparams: { vcpus: 2 },
          hvparams: { acpi: false },
        },
      ],
    ],
    [
      'instance modify web1 -t mirror -n n2',
      [
        {
          OP_ID: 'OP_INSTANCE_SET_PARAMS',
          instance_name: 'web1',
          disk_template: 'mirror',
          remote_node: 'n2',
        },
      ],
    ],
    [
      'instance add -t diskless -o noop --no-nics new1',
      [
        {
          OP_ID: 'OP_INSTANCE_CREATE',
          mode: 'create',
          instance_name: 'new1',
          disk_template: 'diskless',
          os_type: 'noop',
          disks: [],
          nics: [],
          start: true,
        },
      ],
    ],
    [
      'node modify -D yes -O no n1',
      [{ OP_ID: 'OP_NODE_SET_PARAMS', node_name: 'n1', drained: true, offline: false }],
    ],
    [
      'instance migrate -f -n n2 --non-live --allow-failover --ignore-ipolicy web1',
      [
        {
          OP_ID: 'OP_INSTANCE_MIGRATE',
          instance_name: 'web1',
          target_node: 'n2',
          mode: 'non-live',
          ignore_ipolicy: true,
          allow_failover: true,
        },
      ],
    ],
    [
      'group add rack2 --alloc-policy last_resort --ipolicy-vcpu-ratio 2 --node-parameters spindle_count=4',
      [
        {
          OP_ID: 'OP_GROUP_ADD',
          group_name: 'rack2',
          alloc_policy: 'last_resort',
          ipolicy: { 'vcpu-ratio': 2 },
          ndparams: { spindle_count: '4' },
        },
      ],
    ],
    ['group rename rack2 r2', [{ OP_ID: 'OP_GROUP_RENAME', group_name: 'rack2', new_name: 'r2' }]],
    ['group remove r2', [{ OP_ID: 'OP_GROUP_REMOVE', group_name: 'r2' }]],
    [
      'group assign-nodes --force r2 n1 n2',
      [{ OP_ID: 'OP_GROUP_ASSIGN_NODES', group_name: 'r2', nodes: ['n1', 'n2'], force: true }],
    ],
    [
      'cluster rename -f --master-ip 192.0.2.9 new.example',
      [{ OP_ID: 'OP_CLUSTER_RENAME', name: 'new.example', master_ip: '192.0.2.9' }],
    ],
    ['cluster redist-conf', [{ OP_ID: 'OP_CLUSTER_REDIST_CONF' }]],
    [
      'os modify --hidden yes --blacklisted no -H kvm:acpi=no -O dhcp=yes noop',
      [
        {
          OP_ID: 'OP_CLUSTER_SET_PARAMS',
          hidden_os: [['add', 'noop']],
          blacklisted_os: [['remove', 'noop']],
          os_hvp: { noop: { kvm: { acpi: false } } },
          osparams: { noop: { dhcp: 'yes' } },
        },
      ],
    ],
    ['node remove -f n2', [{ OP_ID: 'OP_NODE_REMOVE', node_name: 'n2' }]],
    [
      'tag add instance web1 a b',
      [{ OP_ID: 'OP_TAGS_SET', kind: 'instance', tags: ['a', 'b'], name: 'web1' }],
    ],
    ['tag add cluster a', [{ OP_ID: 'OP_TAGS_SET', kind: 'cluster', tags: ['a'] }]],
    [
      'tag remove group default a',
      [{ OP_ID: 'OP_TAGS_DEL', kind: 'nodegroup', tags: ['a'], name: 'default' }],
    ],
    [
      'cluster modify -B memory=1g -H kvm:acpi=no --ha lease_ms=5000,autorepair=off',
      [
        {
          OP_ID: 'OP_CLUSTER_SET_PARAMS',
          beparams: { memory: 1024 },
          hvparams: { kvm: { acpi: false } },
          ha: { lease_ms: 5000, autorepair: 'off' },
        },
      ],
    ],
    [
      'cluster modify --balancing moves-per-hour=4,start-gain=0.2,allow-restart=yes',
      [
        {
          OP_ID: 'OP_CLUSTER_SET_PARAMS',
          balancing: { moves_per_hour: 4, start_gain: 0.2, allow_restart: true },
        },
      ],
    ],
    ['cluster modify --balancing off', [{ OP_ID: 'OP_CLUSTER_SET_PARAMS', balancing: 'off' }]],
    ['cluster destroy --yes-do-it', [{ OP_ID: 'OP_CLUSTER_DESTROY' }]],
  ];
  for (const [line, ops] of table) {
    agent.requests.length = 0;
    const { status, err } = await run(...line.split(' '));
    assert.equal(status, 0, `${line}: ${err}`);
    assert.deepEqual(submitted(), ops, line);
  }
});

test('--submit, --print-jobid, --priority, --reason and --dry-run take effect', async () => {
  const sent = await run('instance', 'start', 'web1', '--submit', '--priority', 'low', '--reason', 'because');
  assert.deepEqual([sent.status, sent.out], [0, '40\n']);
  assert.ok(!agent.requests.some(({ method }) => method === 'job.watch'));
  const [job] = (agent.requests[0]?.params.jobs ?? []) as [{ priority: number; reason: unknown[][] }];
  assert.equal(job.priority, 10);
  assert.equal(job.reason.pop()?.[0], 'skein:local');
  assert.deepEqual(job.reason, [
    ['gnt:user', 'because', 1_700_000_000_000_000_000],
    ['gnt:client:skein', 'instance startup', 1_700_000_000_000_000_000],
  ]);
  assert.equal((await run('instance', 'start', 'web1', '--print-jobid')).out, '40\n');
  agent.requests.length = 0;
  const dry = await run('instance', 'start', 'web1', '--dry-run');
  assert.equal(dry.status, 0);
  assert.match(dry.err, /This was a dry run: nothing was changed/);
  assert.deepEqual(submitted(), [{ OP_ID: 'OP_INSTANCE_STARTUP', instance_name: 'web1', dry_run: true }]);
});

test('--tags and --node select the instances to stop, and --all asks for confirmation', async () => {
  assert.equal((await run('instance', 'stop', '--tags', 'web', '--force-multiple')).status, 0);
  assert.deepEqual(
    submitted().map((op) => (op as { instance_name: string }).instance_name),
    ['web1', 'web2'],
  );
  agent.requests.length = 0;
  assert.equal((await run('instance', 'stop', '--node', 'n2', '--force-multiple')).status, 0);
  assert.deepEqual(
    submitted().map((op) => (op as { instance_name: string }).instance_name),
    ['db1'],
  );
  const asked = await run('instance', 'stop', '--all');
  assert.equal(asked.status, 13);
  assert.match(asked.err, /db1, web1, web2/);
  assert.equal((await run('instance', 'stop', '--all', 'web1')).status, 2);
});

test('a destructive command says what would be lost, and exits with 13 unless it is confirmed', async () => {
  const silent = await run('instance', 'remove', 'web1');
  assert.equal(silent.status, 13);
  assert.match(silent.err, /web1 \(running on n1\); its disks will be deleted \(2048 MiB, sharedfile\)/);
  const no = await runCli(agent.socket, ['instance', 'remove', 'web1'], { tty: true, input: 'n\n' });
  assert.equal(no.status, 13);
  assert.ok(!agent.requests.some(({ method }) => method === 'submit'));
  const yes = await runCli(agent.socket, ['instance', 'remove', 'web1'], { tty: true, input: 'y\n' });
  assert.equal(yes.status, 0, yes.err);
  for (const line of ['node remove n1', 'cluster destroy', 'instance failover web1']) {
    assert.equal((await run(...line.split(' '))).status, 13, line);
  }
});

test('an unanswered confirmation prompt names the option that skips it', async () => {
  assert.match(
    (await run('instance', 'startup', 'web1', 'db1')).err,
    /^Try: the same command with --force-multiple$/m,
  );
  assert.match((await run('node', 'powercycle', 'n1')).err, /^Try: the same command with --yes$/m);
  assert.match((await run('instance', 'remove', 'web1')).err, /^Try: the same command with --force$/m);
});

test('the shutdown timeout accepts a unit', async () => {
  await run('instance', 'stop', 'web1', '--timeout', '5m');
  assert.deepEqual(submitted(), [{ OP_ID: 'OP_INSTANCE_SHUTDOWN', instance_name: 'web1', timeout: 300 }]);
});

test('the prompt before a move names the nodes, and an unknown name is refused before it', async () => {
  for (const verb of ['migrate', 'failover']) {
    const asked = await run('instance', verb, 'web1');
    assert.equal(asked.status, 13);
    assert.match(asked.err, /instance web1 from n1 to an automatically chosen node/);
    assert.match((await run('instance', verb, '-n', 'n2', 'web1')).err, /web1 from n1 to n2/);
    const mistyped = await run('instance', verb, 'wbe1');
    assert.equal(mistyped.status, 1);
    assert.match(mistyped.err, /instance "wbe1" does not exist/);
    assert.match((await run('instance', verb, '-n', 'n9', 'web1')).err, /node "n9" does not exist/);
  }
  for (const line of ['instance move -n n2 wbe1', 'instance reinstall wbe1', 'backup export -n n2 wbe1'])
    assert.match((await run(...line.split(' '))).err, /instance "wbe1" does not exist/, line);
  assert.ok(agent.requests.every(({ method }) => method === 'query'));
});

test('a migration to a named node allows a new replica from level 7, except in Ganeti’s command', async () => {
  for (const [line, feature_level, allows] of [
    ['instance migrate -f -n n2 web1', 7, true],
    ['instance migrate -f -n n2 web1', 6, undefined],
    ['instance migrate -f web1', 7, undefined],
    ['gnt-instance migrate -f -n n2 web1', 7, undefined],
  ] as const) {
    resetFakeCluster(agent);
    serveRows(agent, { instance: instances, node: nodes, cluster: [{ ...cluster[0], feature_level }] });
    await run(...line.split(' '));
    assert.equal(Object(submitted()[0]).allow_new_replica, allows, `${line} at level ${feature_level}`);
  }
});

test('the question before a migration announces a new replica', async () => {
  for (const second of ['n2', 'n3']) {
    const instance = [{ ...instances[0], name: 'web1', pnode: 'n1', snodes: [second] }];
    serveRows(agent, { instance, node: nodes, cluster: [{ ...cluster[0], feature_level: 7 }] });
    const { err } = await run('instance', 'migrate', '-n', 'n2', 'web1');
    assert.equal(
      err.includes('first copied to n2, and its replica on n3 is then deleted'),
      second === 'n3',
      err,
    );
  }
});

test('a failed or canceled job exits with status 1, and a failure prints its reason and advice', async () => {
  agent.handle('job.watch', () =>
    fakeJob(40, 'error', { result: ['OpPrereqError', ['Instance web1 is not known', 'unknown_entity']] }),
  );
  const failed = await run('instance', 'start', 'web1');
  assert.equal(failed.status, 1);
  assert.equal(failed.err, 'skein: job 40 failed: Instance web1 is not known\n');
  agent.handle('job.watch', () =>
    fakeJob(40, 'error', { result: ['OpPrereqError', ['there is no node "n9"', 'unknown_entity']] }),
  );
  assert.match((await run('instance', 'start', 'web1')).err, /^Try: skein node list$/m);
  const policy =
    'no suitable node: n1: excluded by policy: disk-size/0 64 MiB is below the minimum of 1024 MiB';
  agent.handle('job.watch', () =>
    fakeJob(40, 'error', { result: ['OpPrereqError', [policy, 'insufficient_resources']] }),
  );
  assert.match((await run('instance', 'start', 'web1')).err, /^Try: .*--ignore-ipolicy$/m);
  for (const [OP_ID, message, code, advice] of [
    ['OP_INSTANCE_RENAME', 'web1 must be stopped', 'wrong_state', 'Try: skein instance stop web1\n'],
    ['OP_INSTANCE_GROW_DISK', 'a disk cannot shrink', 'wrong_state', 'Try: skein instance info web1\n'],
    [
      'OP_INSTANCE_STARTUP',
      'its node is offline',
      'wrong_state',
      'Try: skein instance why web1\nRunbook: /usr/share/doc/skein/runbooks/guest-does-not-start.md\n',
    ],
    ['OP_INSTANCE_MIGRATE', 'it is down; use skein instance failover', 'wrong_state', ''],
    [
      'OP_INSTANCE_FAILOVER',
      'n2 is no longer confirmed to be down',
      'wrong_state',
      'Try: skein instance info web1\n',
    ],
    ['OP_INSTANCE_CREATE', 'invalid MAC address', 'wrong_input', ''],
  ]) {
    const op = { input: { OP_ID, instance_name: 'web1' }, result: ['OpPrereqError', [message, code]] };
    agent.handle('job.watch', () => fakeJob(40, 'error', op));
    assert.equal((await run('job', 'watch', '40')).err, `skein: job 40 failed: ${message}\n${advice}`);
  }
  const result = ['OpPrereqError', ['OP_TAGS_SET: too many tags', 'wrong_input']];
  agent.handle('job.watch', () => fakeJob(40, 'error', { result }));
  assert.equal((await run('job', 'watch', '40')).err, 'skein: job 40 failed: too many tags\n');
  agent.handle('job.watch', () => fakeJob(40, 'canceled'));
  const canceled = await run('instance', 'start', 'web1');
  assert.equal(canceled.status, 1);
  assert.match(canceled.err, /job 40 was canceled/);
});

test('a submission is retried over a new connection with the same request id, and says so', async () => {
  let calls = 0;
  agent.handle('submit', ({ drop }) => {
    calls++;
    if (calls === 1) drop();
    if (calls === 2) throw new FakeError('unknown-outcome', 'the leader went away');
    return calls <= 2 ? no_answer : { jobs: [41] };
  });
  const { status, err } = await run('instance', 'start', 'web1');
  assert.equal(status, 0, err);
  const ids = agent.requests
    .filter(({ method }) => method === 'submit')
    .map(({ params }) => params.request_id);
  assert.equal(ids.length, 3);
  assert.equal(new Set(ids).size, 1);
  assert.match(String(ids[0]), /^[0-9a-f-]{36}$/);
  assert.match(err, /retrying in 0\.1 s/);
});

test('a refused submission is not retried', async () => {
  agent.handle('submit', () => {
    throw new FakeError('refused', 'the queue is full');
  });
  assert.equal((await run('instance', 'start', 'web1')).status, 1);
  assert.equal(agent.requests.length, 1);
});

test('a job’s log lines are printed once despite a reconnect, and progress only on a terminal', async () => {
  const line = (serial: number, text: string, kind = 'message') => [serial, [60, 0], kind, text];
  let calls = 0;
  agent.handle('job.watch', ({ event, drop }) => {
    calls++;
    event({ type: 'job', job: fakeJob(40, 'running', { log: [line(1, 'disk made')] }) });
    event({ type: 'progress', op: 0, step: 'install', text: 'unpacking', done: 5, total: 10, eta_s: 3 });
    if (calls === 1) {
      drop();
      return no_answer;
    }
    return fakeJob(40, 'success', { log: [line(1, 'disk made'), line(2, 'slow disk', 'warning')] });
  });
  const plain = await run('instance', 'start', 'web1');
  assert.equal(plain.status, 0);
  assert.equal(plain.err.split('disk made').length, 2);
  assert.match(plain.err, /00:01:00 disk made\n/);
  assert.match(plain.err, /00:01:00 WARNING: slow disk\n/);
  assert.ok(!plain.err.includes('unpacking') && !plain.err.includes('\u001b'));
  assert.match(plain.err, /^Started web1 \(job 40 succeeded\)\n$/m);
  const live = await runCli(agent.socket, ['job', 'watch', '40'], { tty: true });
  assert.ok(live.err.includes('install: unpacking [##########..........]  50 %, 3 s left'), live.err);
});

test('without a terminal, a wait is printed once, and the warning about a restart comes last', async () => {
  const text = 'waiting up to 120 s for instance web1 to shut down on node n2';
  agent.handle('job.watch', ({ event }) => {
    for (const eta_s of [115, 110])
      event({ type: 'progress', op: 0, step: 'stop', text, done: null, total: null, eta_s });
    return fakeJob(40, 'success', { result: { restarted: 'it cannot be migrated' } });
  });
  const { err } = await run('instance', 'start', 'web1');
  assert.equal(
    err,
    `${text}\nWARNING: job 40 restarted the guest instead of migrating it: it cannot be migrated\n`,
  );
});

test('Ctrl-C leaves the job running, and prints the command to watch it again', async () => {
  let press: () => void = () => undefined;
  agent.handle('job.watch', ({ event }) => {
    event({ type: 'job', job: fakeJob(40, 'running') });
    setImmediate(() => press());
    return no_answer;
  });
  const result = await runCli(agent.socket, ['instance', 'start', 'web1'], {
    onStart: (interrupt) => {
      press = interrupt;
    },
  });
  assert.equal(result.status, 1);
  assert.match(result.err, /The job keeps running/);
  assert.match(result.err, /skein job watch 40/);
  assert.ok(!agent.requests.some(({ method }) => method === 'job.cancel'));
});

test('batch-create accepts the field names of the remote API, and explains an invalid file', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'batch-'));
  const file = join(dir, 'many.json');
  try {
    await writeFile(file, JSON.stringify([{ name: 'a', os: 'noop', disks: [{ size: '1g' }] }]));
    assert.equal((await run('instance', 'batch-create', file)).status, 0);
    const instances = [{ instance_name: 'a', os_type: 'noop', disks: [{ size: '1g' }] }];
    assert.deepEqual(submitted(), [{ OP_ID: 'OP_INSTANCE_MULTI_ALLOC', instances }]);
    agent.handle('job.watch', () => fakeJob(40, 'success', { result: { jobs: [], failed: ['a'] } }));
    const left_out = await run('instance', 'batch-create', file);
    assert.equal(left_out.status, 1);
    assert.match(left_out.err, /Not created because of insufficient capacity: a\n/);
    for (const [text, why] of [
      ['{', /is not valid JSON/],
      ['{}', /must contain a list of objects/],
    ] as const) {
      await writeFile(file, text);
      const { status, err } = await run('instance', 'batch-create', file);
      assert.equal(status, 2);
      assert.match(err, why);
    }
  } finally {
    await rm(dir, { recursive: true });
  }
});
