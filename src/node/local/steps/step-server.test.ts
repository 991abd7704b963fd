import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { StateView } from '../../../config/api.ts';
import { stepKey } from '../../../config/keys.ts';
import { cluster } from '../../../config/testing/fixtures.ts';
import type { OsDriver } from '../../../drivers/os/types.ts';
import { createTestEnv, settled, type TestEnv } from '../../../runtime/testing/env.ts';
import type { StepCall } from '../../base/peer-calls.ts';
import { openJournal } from '../../base/steps/journal.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import { real_actions } from '../../start/actions.ts';
import { recordsIn } from '../../start/real-host.ts';
import { createStepServer, type StepServer } from './step-server.ts';

const catching_up = 'this node is behind';

interface OpenStep {
  node: string;
  verb: string;
  status: string;
  undo: { verb: string } | null;
}

interface Rig {
  readonly env: TestEnv;
  readonly server: StepServer;
  readonly steps: Map<string, OpenStep>;
  /** What happened, in order. */
  readonly acts: string[];
  /** Ends the program of os.create. */
  finish(): void;
  term: number;
  lease: string | null;
  /** If set, the program survives being killed. */
  stubborn: boolean;
}

const key = { job: 5, op: 0, step: 2, undo: false };
const create: StepCall = {
  key,
  term: 3,
  index: 10,
  verb: 'os.create',
  args: { instance: 'i1', reinstall: false, osparams: {} },
};
const undo: StepCall = {
  ...create,
  key: { ...key, step: 1, undo: true },
  verb: 'instance.cleanup',
  args: { instance: 'i1', name: 'web', hypervisor: 'fake' },
};

async function createRig(t: TestContext): Promise<Rig> {
  const dir = await mkdtemp(join(tmpdir(), 'skein-steps-'));
  t.after(() => rm(dir, { recursive: true, force: true }));
  const env = createTestEnv();
  const acts: string[] = [];
  let gate = Promise.withResolvers<void>();
  const os: Partial<OsDriver> = {
    create: async (_run, onLine, signal) => {
      acts.push('begins');
      onLine('working');
      signal.addEventListener('abort', () => {
        // A program takes its time to die.
        if (rig.stubborn) return;
        env.after(300, () => gate.reject(new Error('killed')));
      });
      gate = Promise.withResolvers<void>();
      await gate.promise.finally(() => acts.push('ended'));
    },
  };
  const steps = new Map<string, OpenStep>([
    [stepKey(5, 0, 2), { node: 'n1', verb: 'os.create', status: 'open', undo: null }],
    [
      stepKey(5, 0, 1),
      { node: 'n1', verb: 'disk.create', status: 'done', undo: { verb: 'instance.cleanup' } },
    ],
    [stepKey(6, 0, 0), { node: 'n1', verb: 'node.verify', status: 'open', undo: null }],
  ]);
  const instance = {
    uuid: 'i1',
    name: 'web',
    disks: [],
    nics: [],
    disk_template: 'diskless',
    os: 'noop',
    hypervisor: 'fake',
    owner: { node: 'n1', boot: 1, epoch: 1 },
    hvparams: {},
    beparams: {},
    osparams: {},
    tags: [],
  };
  const state = {
    get: (table: string, name: string) =>
      table === 'steps'
        ? steps.get(name)
        : table === 'instances' && name === 'i1'
          ? instance
          : table === 'cluster'
            ? cluster
            : undefined,
    list: () => [],
  } as unknown as StateView;
  const rig = { term: 3, lease: null as string | null, stubborn: false };
  const world = {
    env,
    state,
    drivers: {
      os,
      hypervisors: new Map([
        [
          'fake',
          {
            list: async () => [],
            cleanup: async () => {
              acts.push('undone');
            },
          },
        ],
      ]),
    },
    node_uuid: 'n1',
    boot: 1,
    log_dir: dir,
    version: '0',
    mayStart: () => rig.lease,
    isCatchingUp: () => rig.lease === catching_up,
    generations: { advance: async () => undefined },
    hash: () => ({ index: 0, hash: '' }),
  } as unknown as ActionWorld;
  const server = createStepServer({
    actions: real_actions,
    world,
    journal: await openJournal(recordsIn(await mkdtemp(join(dir, 'journal-')))),
    term: () => rig.term,
    waitApplied: async (index) => {
      assert.equal(index, 10);
    },
    acted: () => undefined,
  });
  return Object.assign(rig, { env, server, steps, acts, finish: () => gate.resolve() });
}

const quiet = () => undefined;
/** Waits until the program runs. This takes real I/O, because the step is first written to the journal. */
async function begun(rig: Rig): Promise<void> {
  while (!rig.acts.includes('begins')) await settled();
}

test('a call is refused if it has an old term, matches no open step here, or lacks a lease', async (t) => {
  const rig = await createRig(t);
  const cases: readonly (readonly [string, StepCall, () => void])[] = [
    [
      'the call is from a former leader (term 2; the current term is 3)',
      { ...create, term: 2 },
      () => undefined,
    ],
    ['job 9 has no open step 0/2', { ...create, key: { ...key, job: 9 } }, () => undefined],
    [
      'step 0/2 of job 5 is for another node',
      create,
      () => rig.steps.set(stepKey(5, 0, 2), { node: 'n2', verb: 'os.create', status: 'open', undo: null }),
    ],
    [
      'step 0/2 of job 5 is failed',
      create,
      () => rig.steps.set(stepKey(5, 0, 2), { node: 'n1', verb: 'os.create', status: 'failed', undo: null }),
    ],
    [
      'step 0/2 of job 5 is disk.create, but the call is for os.create',
      create,
      () => rig.steps.set(stepKey(5, 0, 2), { node: 'n1', verb: 'disk.create', status: 'open', undo: null }),
    ],
    [
      'os.create needs a lease: none yet',
      create,
      () => {
        rig.steps.set(stepKey(5, 0, 2), { node: 'n1', verb: 'os.create', status: 'open', undo: null });
        rig.lease = 'none yet';
      },
    ],
  ];
  for (const [message, call, prepare] of cases) {
    prepare();
    await assert.rejects(rig.server.serve(call, quiet), { code: 'refused', message });
  }
  assert.deepEqual(rig.acts, []);
});

test('a new leader that repeats a call joins the running step, which runs only once', async (t) => {
  const rig = await createRig(t);
  const first = rig.server.serve(create, quiet);
  await begun(rig);
  rig.term = 4;
  const second = rig.server.serve({ ...create, term: 4 }, quiet);
  await settled();
  rig.finish();
  assert.deepEqual(await Promise.all([first, second]), [null, null]);
  assert.deepEqual(rig.acts, ['begins', 'ended']);
});

test('an undo first aborts the running steps of its opcode, and waits for them to end', async (t) => {
  const rig = await createRig(t);
  const forward = assert.rejects(rig.server.serve(create, quiet), {
    code: 'failed',
    message: 'the operation is being rolled back: killed',
  });
  await begun(rig);
  rig.steps.get(stepKey(5, 0, 2))!.status = 'failed';
  const undone = rig.server.serve(undo, quiet);
  await rig.env.advance(200);
  assert.deepEqual(rig.acts, ['begins']);
  await rig.env.advance(200);
  assert.equal(await undone, null);
  await forward;
  assert.deepEqual(rig.acts, ['begins', 'ended', 'undone']);
  await assert.rejects(rig.server.serve(create, quiet), { code: 'refused' }, 'late: finds nothing to do');
});

test('an undo is refused while a step of its opcode does not end', async (t) => {
  const rig = await createRig(t);
  rig.stubborn = true;
  const forward = rig.server.serve(create, quiet);
  await begun(rig);
  const refused = assert.rejects(rig.server.serve(undo, quiet), {
    code: 'refused',
    message: 'job 5 op 0 still has unfinished steps on this node (1)',
  });
  await rig.env.advance(20_000);
  await refused;
  assert.deepEqual(rig.acts, ['begins']);
  rig.finish();
  await forward;
});

test('the program of a step is killed when the Raft log says that the step has ended', async (t) => {
  const rig = await createRig(t);
  const served = rig.server.serve(create, quiet);
  await begun(rig);
  rig.server.wake();
  await rig.env.advance(1_000);
  assert.deepEqual(rig.acts, ['begins'], 'open: it goes on');
  rig.steps.get(stepKey(5, 0, 2))!.status = 'node-lost';
  rig.server.wake();
  const failed = assert.rejects(served, { code: 'failed', message: 'its step is node-lost: killed' });
  await rig.env.advance(1_000);
  await failed;
});

test('a lost lease kills a program that writes, and a closed server refuses new calls', async (t) => {
  const rig = await createRig(t);
  const served = assert.rejects(rig.server.serve(create, quiet), /this node lost its lease: killed/);
  await begun(rig);
  rig.server.leaseLost();
  await rig.env.advance(1_000);
  await served;
  await rig.server.close('this host leaves');
  await assert.rejects(
    rig.server.serve({ ...create, key: { job: 6, op: 0, step: 0, undo: false }, verb: 'node.verify' }, quiet),
    { code: 'refused', message: 'this host leaves' },
  );
});

test('a step waits for a node that is behind the log', async (t) => {
  const rig = await createRig(t);
  rig.lease = catching_up;
  const served = rig.server.serve(create, quiet);
  await settled();
  await rig.env.advance(5_000);
  assert.deepEqual(rig.acts, []);
  rig.lease = null;
  await rig.env.advance(1_000);
  await Promise.race([begun(rig), served]);
  rig.finish();
  await served;
});

test('a rollback leaves its cleanup to the host if a step hangs on its storage', async (t) => {
  const rig = await createRig(t);
  rig.stubborn = true;
  const forward = rig.server.serve(create, quiet).catch(quiet);
  await begun(rig);
  const answered: string[] = [];
  const rollBack = (verb: string) => {
    rig.steps.get(stepKey(5, 0, 1))!.undo = { verb };
    rig.server.serve({ ...undo, verb }, quiet).then(() => answered.push(verb), quiet);
    return settled();
  };
  await rollBack('disk.settle');
  await rig.env.advance(4_000);
  assert.deepEqual(answered, []);
  await rig.env.advance(1_000);
  await rollBack('disk.discard');
  await rollBack('disk.remove');
  assert.deepEqual(answered, ['disk.settle', 'disk.discard']);
  rig.steps.clear();
  rig.finish();
  await forward;
});
