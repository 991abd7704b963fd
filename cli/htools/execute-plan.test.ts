/**
 * Tests `hbal -X`: which jobs it submits, how it groups them into job sets, and how it exits. The expected
 * output was compared with that of Ganeti 3.0.2 over LUXI.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { PlacementCluster } from '../../src/placement/model/cluster.ts';
import { smallCluster } from '../../src/placement/testing/small-cluster.ts';
import { type Agent, AgentError, type AgentJob, type EndedJob } from './agent.ts';
import { hbal } from './hbal.ts';
import { runProgram } from './program.ts';
import { type TestWorld, testWorld } from './testing/world.ts';

const names = ['1', '2', '3', '4'];
/** Two nodes have four instances each, and two nodes are empty. Balancing takes two sets of two jobs. */
const lopsided = smallCluster({
  nodes: [['a'], ['b'], ['c'], ['d']],
  instances: [
    ...names.map((at) => [`i${at}`, 'a', { memory_mib: 2_048 }] as const),
    ...names.map((at) => [`j${at}`, 'c', { memory_mib: 2_048 }] as const),
  ],
});
/** A cluster with a node that must be evacuated, and whose instances are stopped. */
const drained = smallCluster({
  nodes: [['a', { offline: true, drained: true }], ['b'], ['c']],
  instances: [
    ['i1', 'a', { status: 'ADMIN_down' }],
    ['i2', 'a', { status: 'USER_down' }],
  ],
});

interface Scene {
  readonly cluster: PlacementCluster;
  /** Returns the result of the job with this ID. IDs start at 101. */
  readonly end?: (id: number, world: TestWorld) => Promise<EndedJob> | EndedJob;
}

interface Seen {
  readonly submitted: (readonly AgentJob[])[];
  readonly sockets: (string | null)[];
  open: number;
}

const well = (id: number): EndedJob => ({ id, status: 'success', problem: null });

async function run(
  { cluster, end = well }: Scene,
  ...args: string[]
): Promise<Seen & { status: number; out: string; err: string }> {
  const seen: Seen = { submitted: [], sockets: [], open: 0 };
  let last = 100;
  const agent: Agent = {
    cluster: async () => cluster,
    submit: async (jobs) => {
      seen.submitted.push(jobs);
      return jobs.map(() => ++last);
    },
    ended: async (id) => end(id, world),
    close: async () => {
      seen.open -= 1;
    },
  };
  const world = testWorld({
    agent: (socket) => {
      seen.sockets.push(socket);
      seen.open += 1;
      return agent;
    },
  });
  const status = await runProgram(hbal, ['-L', ...args], world);
  const out = world.printed.out.split('\n');
  const from = out.findIndex((line) => line.startsWith('Solution length='));
  return { ...seen, status, out: out.slice(from + 1).join('\n'), err: world.printed.err };
}

const moved = ({ submitted }: Seen): readonly (readonly string[])[] =>
  submitted.map((jobs) =>
    jobs.map(
      ({ ops: [op] }) =>
        `${op?.OP_ID} ${op?.instance_name} ${op?.target_node} ${op?.target_node_uuid} ${op?.allow_failover}`,
    ),
  );

const migration = (name: string, node: string): string =>
  `OP_INSTANCE_MIGRATE ${name} ${node} uuid-${node} true`;
const both_sets = [
  [migration('i1', 'b'), migration('j1', 'd')],
  [migration('i2', 'b'), migration('j2', 'd')],
];
const first_set_ran = [
  'Exiting early due to user request, ',
  '1jobset(s) submitted: ',
  '[("Executing jobset for instances i1,j1",[(101,JOB_STATUS_SUCCESS),(102,JOB_STATUS_SUCCESS)])]',
  '1 jobset(s) not submitted:',
  '["Executing jobset for instances i2,j2"]',
  '',
];

describe('hbal -L -X', () => {
  it('submits set after set, each when the one before has ended', async () => {
    const order: string[] = [];
    const seen = await run(
      {
        cluster: lopsided,
        end: async (id, world) => {
          order.push(`${id} after ${world.printed.out.split('Got job IDs').length - 1} sets`);
          return well(id);
        },
      },
      '-X',
    );
    assert.equal(seen.err, '');
    assert.equal(seen.status, 0);
    assert.equal(seen.out, 'Got job IDs 101,102\nGot job IDs 103,104\n');
    assert.deepEqual(moved(seen), both_sets);
    assert.deepEqual(order, ['101 after 1 sets', '102 after 1 sets', '103 after 2 sets', '104 after 2 sets']);
    assert.equal(seen.submitted[0]?.[0]?.ops[0]?.instance_uuid, 'uuid-i1');
    assert.equal(seen.submitted[0]?.[0]?.priority, 0);
    assert.match(seen.submitted[0]?.[0]?.reason ?? '', /^hbal \(skein\) version \S+ called$/);
    assert.deepEqual(seen.sockets, [null, null]);
    assert.equal(seen.open, 0, 'all connections are closed');
  });

  it('takes a first set only, a reason, a priority and another socket; --exec-jobs is the same', async () => {
    const seen = await run(
      { cluster: lopsided },
      '-L/s',
      '--exec-jobs',
      '--first-job-group',
      '--reason',
      'x',
      '--priority=high',
    );
    assert.deepEqual(moved(seen), both_sets.slice(0, 1));
    assert.deepEqual(
      seen.submitted[0]?.map(({ priority, reason }) => [priority, reason]),
      [
        [-10, 'x'],
        [-10, 'x'],
      ],
    );
    assert.deepEqual(seen.sockets, ['/s', '/s']);
  });

  const mirrored = (status: 'running' | 'ADMIN_down') =>
    smallCluster({
      nodes: [['a'], ['b'], ['c'], ['d']],
      instances: names.map(
        (at) => [`i${at}`, 'a b', { memory_mib: 2_048, template: 'mirror', status }] as const,
      ),
    });

  it('makes copies elsewhere, and waits for each before it goes on', async () => {
    const cluster = mirrored('running');
    const { submitted, status, err } = await run({ cluster }, '-X');
    assert.deepEqual([status, err], [0, '']);
    // Replays the opcodes from the initial placement. An instance may only move to a node that has its
    // replica, and only after an opcode has waited for that replica to be in sync.
    const copies = new Map(cluster.instances.map(({ name }) => [name, ['a', 'b']]));
    let replaced = 0;
    for (const { ops } of submitted.flat()) {
      let synced = true;
      for (const op of ops) {
        const name = String(op['instance_name']);
        const [primary = '', secondary = ''] = copies.get(name)!;
        if (op.OP_ID === 'OP_INSTANCE_REPLACE_DISKS') {
          assert.ok(![primary, secondary].includes(String(op['remote_node'])));
          copies.set(name, [primary, String(op['remote_node'])]);
          synced = false;
          replaced += 1;
        } else if (op.OP_ID === 'OP_INSTANCE_AWAIT_SYNC') {
          synced = true;
        } else {
          assert.deepEqual([op['target_node'], synced], [secondary, true]);
          copies.set(name, [secondary, primary]);
        }
      }
      assert.ok(synced, 'the next job finds both copies');
    }
    assert.ok(replaced > 0);
    assert.ok(
      new Set([...copies.values()].map(([primary]) => primary)).size >= 3,
      JSON.stringify([...copies]),
    );
  });

  it('submits nothing when any move copies the disks of what is down, and names each', async () => {
    const refused = await run({ cluster: mirrored('ADMIN_down') }, '-X');
    assert.equal(refused.status, 1);
    assert.deepEqual(refused.submitted, []);
    assert.match(
      refused.err,
      /^Error: hbal: nothing was submitted.*\n {2}i\d: it is stopped, and hbal replaces only the replicas of running instances/,
    );
  });

  it('moves instances that are down', async () => {
    const seen = await run({ cluster: drained }, '-E', '-X');
    assert.equal(seen.err, '');
    assert.deepEqual(moved(seen), [[migration('i1', 'b')], [migration('i2', 'c')]]);
  });

  it('ends at the first set that has a job which did not end well, with the reason', async () => {
    const end = (id: number): EndedJob =>
      id === 101 ? { id, status: 'error', problem: 'no room on b (insufficient_resources)' } : well(id);
    const seen = await run({ cluster: lopsided, end }, '-X');
    assert.equal(seen.status, 1);
    assert.deepEqual(moved(seen), both_sets.slice(0, 1));
    assert.equal(seen.out, 'Got job IDs 101,102\n');
    assert.equal(
      seen.err,
      'job 101 (i1): no room on b (insufficient_resources)\n' +
        'Error: hbal: Not all jobs completed successfully: [(JobId {fromJobId = 101},JOB_STATUS_ERROR)]\nAborting.\n\n',
    );
  });

  it('SIGINT: ends well after the set that runs, and says what is left', async () => {
    const end = (id: number, world: TestWorld): EndedJob => {
      if (id === 101) world.raise('SIGINT');
      return well(id);
    };
    const seen = await run({ cluster: lopsided, end }, '-X');
    assert.equal(seen.status, 0);
    assert.deepEqual(moved(seen), both_sets.slice(0, 1));
    assert.deepEqual(seen.out.split('\n'), [
      'Got job IDs 101,102',
      'Cancel request registered, will exit at the end of the current job set...',
      ...first_set_ran,
    ]);
  });

  for (const signals of [['SIGTERM'], ['SIGINT', 'SIGINT']] as const) {
    it(`${signals.join(' and ')}: ends at once, and says which jobs go on`, async () => {
      const end = (_id: number, world: TestWorld): Promise<EndedJob> => {
        for (const signal of signals) world.raise(signal);
        return new Promise(() => undefined);
      };
      const seen = await run({ cluster: lopsided, end }, '-X');
      assert.equal(seen.status, 2);
      assert.deepEqual(moved(seen), both_sets.slice(0, 1));
      assert.match(seen.out, /Double cancel request, exiting now\.\.\.\nJobs still running: 101,102\n$/);
      assert.equal(seen.open, 0);
    });
  }

  it('lost sight of a job: fails, and says which jobs were under way', async () => {
    const end = (): EndedJob => {
      throw new AgentError('lost sight of job 101');
    };
    const seen = await run({ cluster: lopsided, end }, '-X');
    assert.equal(seen.status, 1);
    assert.equal(seen.err, 'Error: hbal: lost sight of job 101, while these jobs were running: 101,102\n');
  });

  it('without -L: Ganeti’s refusal, after the plan', async () => {
    const text = ['g|u|preferred||', '', 'a|16384|0|8192|9|9|8|M|u|1', 'b|16384|0|16384|9|9|8|N|u|1', ''];
    const web = names.map((at) => `web${at}|2048|0|1|running|Y|a||ext||1`);
    const world = testWorld({ read: () => [...text, ...web, '', ''].join('\n') });
    assert.equal(await runProgram(hbal, ['-t', 'file', '-X', '-q'], world), 1);
    assert.equal(world.printed.err, 'Error: hbal: Execution of commands possible only on LUXI\n');
    assert.match(world.printed.out, /Cluster score improved/);
  });
});
