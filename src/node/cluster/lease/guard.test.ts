import assert from 'node:assert/strict';
import { afterEach, test } from 'node:test';
import type { StateView } from '../../../config/api.ts';
import type { Instance, Migration, OpStatus } from '../../../config/model.ts';
import { cluster, group, node } from '../../../config/testing/fixtures.ts';
import type { GuestInfo, HypervisorDriver } from '../../../drivers/hypervisor/types.ts';
import { createTestEnv, type TestEnv } from '../../../runtime/testing/env.ts';
import type { LeaseStage } from '../ha/ha-types.ts';
import { createGuard, type Guard } from './guard.ts';
import { createNodeLease, nextFenceAtMs } from './node-lease.ts';

interface FakeGuest {
  uuid: string;
  epoch: number;
  state: GuestInfo['state'];
}

interface Rig {
  readonly env: TestEnv;
  readonly guests: Map<string, FakeGuest>;
  readonly owners: Map<string, { node: string; boot: number; epoch: number }>;
  readonly migrations: Map<string, Migration>;
  /** The instances whose old process still holds memory that a post-copy migration needs. */
  readonly needed: Map<string, NonNullable<Instance['memory_from']>>;
  readonly acts: string[];
  /** The time at which each action in `acts` first happened. */
  readonly at: Map<string, number>;
  /** How often the guests were listed. */
  looks: number;
  /** Guests with mirrored disks. */
  readonly mirrored: Set<string>;
  /**
   * The guests whose pause never returns. `stop NAME` makes a guest's stop hang, and `list` the listing of
   * all guests.
   */
  readonly hung: Set<string>;
  /** The guests that are paused for the final phase of a migration. */
  readonly finishing: Set<string>;
  readonly unprotected: Set<string>;
  armed: boolean;
  /** Guests are still stopped when they are thawed. */
  stays_stopped?: boolean;
  /** The status that the fake state reports for any job. */
  job: OpStatus;
  stage: LeaseStage;
  left_ms: number;
  /**
   * When the lease reaches its next stage for pausing or killing guests, or null if no such stage is ahead.
   */
  next_at_ms: number | null;
  refusal: string | null;
  /** For how long the host was suspended. Timers do not count this time. */
  suspended_ms: number;
  /** Is called when the guard tells the keeper whether a guest is proven to be paused. */
  told: (name: string, proven: boolean) => void;
  start(): Guard;
}

const guards: Guard[] = [];
afterEach(() => {
  for (const guard of guards.splice(0)) guard.stop();
});
const never = new Promise<never>(() => undefined);

function createRig(): Rig {
  const env = createTestEnv();
  const guests = new Map<string, FakeGuest>();
  const acts: string[] = [];
  const at = new Map<string, number>();
  const note = (act: string) => {
    acts.push(act);
    if (!at.has(act)) at.set(act, rig.env.now_ms());
  };
  const driver: Partial<HypervisorDriver> = {
    name: 'fake',
    list() {
      rig.looks += 1;
      if (rig.hung.has('list')) return never;
      return Promise.resolve(
        [...guests].map(([name, guest]) => ({ name, ...guest, memory_mib: 1, vcpus: 1, pid: 1 })),
      );
    },
    async stop(name) {
      note(`stop ${name}`);
      if (rig.hung.has(`stop ${name}`)) return never;
      guests.delete(name);
      return [];
    },
    async cleanup(name) {
      note(`cleanup ${name}`);
    },
    async pause(name) {
      note(`pause ${name}`);
      if (rig.hung.has(name)) return never;
      guests.get(name)!.state = 'paused';
      return !rig.finishing.has(name);
    },
    async resume(name) {
      note(`resume ${name}`);
      guests.get(name)!.state = 'running';
    },
  };
  let listed: { readonly text: string; readonly owners: readonly unknown[] } = { text: '', owners: [] };
  const state = {
    /** Like the real state, this returns the same array until something changes. */
    list() {
      const text = JSON.stringify([...rig.owners, ...rig.migrations, ...rig.needed]);
      if (text !== listed.text) listed = { text, owners: [...rig.owners] };
      return listed.owners;
    },
    get(table: string, key: string) {
      const owner = rig.owners.get(key);
      const migration = rig.migrations.get(key);
      const memory_from = rig.needed.get(key);
      const under_way = { ...(migration && { migration }), ...(memory_from && { memory_from }) };
      if (table === 'instances')
        return owner
          ? ({
              uuid: key,
              owner,
              disks: [],
              disk_template: rig.mirrored.has(key) ? 'mirror' : 'sharedfile',
              ...under_way,
            } as Partial<Instance>)
          : undefined;
      if (table === 'jobs') return { status: rig.job };
      return { cluster, groups: group, nodes: node }[table];
    },
  } as unknown as StateView;
  const rig: Rig = {
    env: { ...env, now_ms: () => env.now_ms() + rig.suspended_ms },
    guests,
    owners: new Map(),
    migrations: new Map(),
    needed: new Map(),
    acts,
    at,
    looks: 0,
    mirrored: new Set(),
    hung: new Set(),
    finishing: new Set(),
    unprotected: new Set(),
    stage: 'ok',
    left_ms: 3_500,
    next_at_ms: null,
    job: 'running',
    armed: true,
    refusal: null,
    suspended_ms: 0,
    told: () => undefined,
    start() {
      const guard = createGuard({
        env: rig.env,
        state,
        drivers: { hypervisors: new Map([['fake', driver as HypervisorDriver]]), storage: new Map() },
        node_uuid: 'n1',
        boot: 1,
        stage: () => rig.stage,
        left_ms: () => rig.left_ms,
        nextFence_ms: () => (rig.next_at_ms === null ? null : rig.next_at_ms - rig.env.now_ms()),
        mayStart: () => rig.refusal,
        isProtected: (instance) => !rig.unprotected.has(instance.uuid),
        async setPaused(name, proven) {
          note(`keeper ${name} ${proven}`);
          rig.told(name, proven);
        },
        async hold(name) {
          note(`hold ${name}`);
          Object.assign(guests.get(name)!, { state: 'paused', held: true });
        },
        async letGo(name) {
          note(`let ${name} go`);
          Object.assign(guests.get(name)!, { state: rig.stays_stopped ? 'paused' : 'running', held: false });
          return true;
        },
        isArmed: () => rig.armed,
        changed: () => undefined,
      });
      guards.push(guard);
      return guard;
    },
  };
  return rig;
}

function add(rig: Rig, name: string, epoch = 1, owner_epoch = epoch): void {
  rig.guests.set(name, { uuid: `u-${name}`, epoch, state: 'running' });
  rig.owners.set(`u-${name}`, { node: 'n1', boot: 1, epoch: owner_epoch });
}

function set(rig: Rig, stage: LeaseStage): void {
  rig.stage = stage;
  rig.refusal = stage === 'ok' ? null : `stage ${stage}`;
}

test('the keeper is told after a guest is paused, and before it is resumed under a new lease', async () => {
  const rig = createRig();
  add(rig, 'web');
  add(rig, 'own');
  rig.unprotected.add('u-own');
  rig.start();
  await rig.env.advance(3_000);
  assert.deepEqual(rig.acts, []);
  set(rig, 'pause');
  await rig.env.advance(1_000);
  assert.deepEqual(rig.acts, ['pause web', 'keeper web true']);
  assert.equal(rig.guests.get('own')!.state, 'running');
  set(rig, 'suspect');
  await rig.env.advance(1_000);
  assert.equal(rig.acts.length, 2, 'nothing is resumed on a lease in doubt');
  set(rig, 'ok');
  await rig.env.advance(1_000);
  assert.deepEqual(rig.acts.slice(2), ['keeper web false', 'resume web']);
});

test('when the lease expires, only guests that are not proven to be paused are killed', async () => {
  const rig = createRig();
  add(rig, 'paused');
  add(rig, 'hangs');
  rig.hung.add('hangs');
  rig.start();
  set(rig, 'pause');
  rig.left_ms = 300;
  await rig.env.advance(310);
  assert.deepEqual(rig.guests.get('paused')!.state, 'paused', 'one that hangs holds up no other');
  set(rig, 'kill');
  rig.left_ms = 0;
  await rig.env.advance(400);
  assert.deepEqual([...rig.guests.keys()], ['paused']);
  assert.ok(rig.acts.includes('stop hangs'));
  // A guest counts as paused only while the hypervisor says so. Here something else has resumed it.
  rig.guests.get('paused')!.state = 'running';
  await rig.env.advance(1_000);
  assert.deepEqual([...rig.guests.keys()], []);
});

test('one kill that hangs does not keep the others alive', async () => {
  const rig = createRig();
  add(rig, 'a');
  add(rig, 'b');
  rig.hung.add('stop a');
  set(rig, 'kill');
  rig.start();
  await rig.env.advance(100);
  assert.deepEqual([...rig.guests.keys()], ['a']);
});

test('a guest with mirrored disks is frozen, not paused, and thawed if this node still owns it', async () => {
  const rig = createRig();
  for (const name of ['web', 'taken', 'leaving']) {
    add(rig, name);
    rig.mirrored.add(`u-${name}`);
  }
  rig.migrations.set('u-leaving', { job: 1, node: 'n2', boot: 1, epoch: 2, guarded: true });
  rig.start();
  set(rig, 'pause');
  await rig.env.advance(500);
  assert.deepEqual(rig.acts, ['hold web', 'hold taken', 'hold leaving']);
  set(rig, 'kill');
  await rig.env.advance(5_000);
  assert.equal(rig.guests.size, 3, 'what is held is proven');
  rig.owners.set('u-taken', { node: 'n2', boot: 4, epoch: 2 });
  set(rig, 'ok');
  await rig.env.advance(1_000);
  assert.deepEqual(rig.acts.slice(3).sort(), ['cleanup taken', 'let leaving go', 'let web go', 'stop taken']);
});

test('a guest paused by the end of a migration is frozen, because it could resume by itself', async () => {
  const rig = createRig();
  add(rig, 'web');
  rig.finishing.add('web');
  rig.start();
  set(rig, 'pause');
  await rig.env.advance(500);
  assert.deepEqual(rig.acts, ['pause web', 'hold web']);
  set(rig, 'ok');
  await rig.env.advance(1_000);
  assert.deepEqual(rig.acts.slice(2), ['let web go']);
});

test('a guest that was paused before it was frozen, as with a TPM, is resumed after the thaw', async () => {
  const rig = createRig();
  add(rig, 'web');
  rig.finishing.add('web');
  rig.stays_stopped = true;
  rig.start();
  set(rig, 'pause');
  await rig.env.advance(500);
  set(rig, 'ok');
  await rig.env.advance(1_000);
  assert.deepEqual(rig.acts, ['pause web', 'hold web', 'let web go', 'keeper web false', 'resume web']);
});

test('a pause that took effect after its timeout is undone when the lease is renewed', async () => {
  const rig = createRig();
  add(rig, 'web');
  rig.hung.add('web');
  rig.start();
  set(rig, 'pause');
  await rig.env.advance(1_100);
  rig.guests.get('web')!.state = 'paused';
  rig.hung.delete('web');
  set(rig, 'ok');
  await rig.env.advance(1_000);
  assert.equal(rig.guests.get('web')!.state, 'running');
});

test('a paused guest that another node has taken over is stopped, and never resumed', async () => {
  const rig = createRig();
  add(rig, 'web');
  rig.start();
  set(rig, 'pause');
  await rig.env.advance(500);
  rig.owners.set('u-web', { node: 'n2', boot: 4, epoch: 2 });
  set(rig, 'ok');
  await rig.env.advance(1_000);
  assert.deepEqual([...rig.guests.keys()], []);
  assert.ok(!rig.acts.includes('resume web'));
});

test('a guest is not resumed if its owner changes or the lease ends while the keeper is told', async () => {
  for (const spoil of [
    (rig: Rig) => rig.owners.set('u-web', { node: 'n2', boot: 4, epoch: 2 }),
    (rig: Rig) => {
      rig.refusal = 'gone';
    },
  ]) {
    const rig = createRig();
    add(rig, 'web');
    const guard = rig.start();
    set(rig, 'pause');
    await rig.env.advance(500);
    rig.told = (_name, proven) => {
      if (!proven) spoil(rig);
    };
    set(rig, 'ok');
    guard.wake();
    await rig.env.advance(60);
    assert.ok(!rig.acts.includes('resume web'));
    const told = rig.acts.filter((act) => act.startsWith('keeper'));
    assert.deepEqual(told.slice(0, 3), ['keeper web true', 'keeper web false', 'keeper web true']);
  }
});

test('unknown guests and those of another boot or epoch are stopped, but only under a lease', async () => {
  const rig = createRig();
  add(rig, 'ours', 3);
  add(rig, 'old', 2, 3);
  add(rig, 'unknown');
  rig.owners.delete('u-unknown');
  add(rig, 'boot');
  rig.owners.set('u-boot', { node: 'n1', boot: 2, epoch: 1 });
  rig.refusal = 'no lease yet';
  rig.stage = 'suspect';
  rig.start();
  await rig.env.advance(3_000);
  assert.deepEqual(rig.acts, [], 'before the first grant it does nothing');
  set(rig, 'ok');
  await rig.env.advance(2_000);
  assert.deepEqual([...rig.guests.keys()], ['ours']);
});

test('a new guest with the name of an outdated one is not stopped in its place', async () => {
  const rig = createRig();
  add(rig, 'web', 1, 2);
  let lists = 0;
  const get = rig.guests.entries.bind(rig.guests);
  rig.guests[Symbol.iterator] = () => {
    lists += 1;
    if (lists === 2) rig.guests.set('web', { uuid: 'u-web', epoch: 2, state: 'running' });
    return get();
  };
  rig.start();
  await rig.env.advance(10);
  assert.deepEqual(rig.acts, []);
});

test('a guest that an earlier agent has paused is resumed', async () => {
  const rig = createRig();
  add(rig, 'web');
  rig.guests.get('web')!.state = 'paused';
  rig.start();
  await rig.env.advance(100);
  assert.equal(rig.guests.get('web')!.state, 'running');
});

test('a paused guest that is being migrated is resumed only after the migration has ended', async () => {
  const rig = createRig();
  add(rig, 'web');
  rig.guests.get('web')!.state = 'paused';
  rig.migrations.set('u-web', { job: 1, node: 'n2', boot: 1, epoch: 2, guarded: true });
  const guard = rig.start();
  await rig.env.advance(2_000);
  assert.equal(rig.acts.length, 0);
  // Meanwhile the node's lease nearly expires and is then renewed.
  rig.stage = 'pause';
  guard.wake();
  await rig.env.advance(100);
  rig.stage = 'ok';
  guard.wake();
  await rig.env.advance(2_000);
  assert.ok(!rig.acts.includes('resume web'));
  rig.migrations.clear();
  guard.wake();
  await rig.env.advance(100);
  assert.equal(rig.guests.get('web')?.state, 'running');
});

test('a guest stays paused if a migration begins just before it would be resumed', async () => {
  const rig = createRig();
  add(rig, 'web');
  rig.guests.get('web')!.state = 'paused';
  rig.told = (_name, proven) => {
    if (!proven) rig.migrations.set('u-web', { job: 1, node: 'n2', boot: 1, epoch: 2, guarded: true });
  };
  rig.start();
  await rig.env.advance(2_000);
  assert.deepEqual(rig.acts.slice(0, 2), ['keeper web false', 'keeper web true']);
  assert.ok(!rig.acts.includes('resume web'));
});

test('the source of a post-copy migration is kept at every lease stage, until its job fails', async () => {
  const rig = createRig();
  add(rig, 'web');
  rig.guests.get('web')!.state = 'paused';
  rig.owners.set('u-web', { node: 'n2', boot: 1, epoch: 2 });
  rig.needed.set('u-web', { node: 'n1', boot: 1, epoch: 1, job: 7 });
  const guard = rig.start();
  for (const stage of ['ok', 'pause', 'kill', 'ok'] as const) {
    rig.stage = stage;
    guard.wake();
    await rig.env.advance(2_000);
  }
  assert.deepEqual(rig.acts, ['keeper web true'], 'the keeper freezes it without a lease, and ends it not');
  assert.ok(rig.looks < 60, `${rig.looks} looks`);
  // Once the migration's job has failed, the process is ended, although the state still lists its memory as
  // needed.
  rig.job = 'error';
  await rig.env.advance(2_000);
  assert.ok(!rig.guests.has('web'));
});

test('an incoming guest is left alone while its migration is recorded, and stopped otherwise', async () => {
  const rig = createRig();
  add(rig, 'web', 2);
  rig.guests.get('web')!.state = 'paused';
  rig.owners.set('u-web', { node: 'n2', boot: 1, epoch: 1 });
  rig.migrations.set('u-web', { job: 1, node: 'n1', boot: 1, epoch: 2, guarded: true });
  const guard = rig.start();
  await rig.env.advance(2_000);
  assert.deepEqual(rig.acts, []);
  for (const other of [{ epoch: 3 }, { boot: 2 }, { node: 'n3' }]) {
    rig.guests.set('web', { uuid: 'u-web', epoch: 2, state: 'paused' });
    rig.migrations.set('u-web', { job: 1, node: 'n1', boot: 1, epoch: 2, guarded: true, ...other });
    guard.wake();
    await rig.env.advance(2_000);
    assert.ok(!rig.guests.has('web'), JSON.stringify(other));
  }
});

test('a listing of the guests that hangs times out and is retried', async () => {
  const rig = createRig();
  add(rig, 'web');
  rig.hung.add('list');
  rig.start();
  set(rig, 'pause');
  await rig.env.advance(2_000);
  rig.hung.delete('list');
  await rig.env.advance(4_000);
  assert.deepEqual(rig.acts, ['pause web', 'keeper web true']);
});

test('a wake-up causes an immediate check only if something has changed', async () => {
  const rig = createRig();
  add(rig, 'web');
  const guard = rig.start();
  await rig.env.advance(0);
  const first = rig.looks;
  for (let wakes = 0; wakes < 20; wakes += 1) {
    guard.wake();
    await rig.env.advance(10);
  }
  assert.equal(rig.looks, first);
  await rig.env.advance(1_000);
  assert.equal(rig.looks, first + 1, 'the look of every second is put off by no wake');

  rig.refusal = 'the index of the lease is not applied yet';
  guard.wake();
  await rig.env.advance(0);
  assert.equal(rig.looks, first + 2);
  rig.refusal = null;
  guard.wake();
  await rig.env.advance(0);
  assert.equal(rig.looks, first + 3);
  rig.owners.set('u-web', { node: 'n2', boot: 1, epoch: 4 });
  guard.wake();
  await rig.env.advance(0);
  assert.deepEqual(rig.acts, ['stop web', 'cleanup web'], 'taken over');
});

/** Gives the rig a real lease of 10 s, granted for a renewal that is sent now. */
function lease(rig: Rig) {
  const held = createNodeLease();
  const { env } = rig;
  let sequence = 0;
  const grant = (lease_ms: number) => {
    sequence += 1;
    const sent_at_ms = env.now_ms();
    held.take({ sequence, sent_at_ms, term: 1, index: 0, lease_ms, guard_slack_ms: 2_000 });
  };
  grant(10_000);
  const begin_ms = env.now_ms();
  const lead = (name: keyof Rig, get: () => unknown) => Object.defineProperty(rig, name, { get });
  lead('stage', () => held.stage(env.now_ms()));
  lead('left_ms', () => Math.max(0, held.state().deadline_ms - env.now_ms()));
  lead('next_at_ms', () => nextFenceAtMs(env.now_ms(), held.state()));
  lead('refusal', () => held.mayStart(env.now_ms(), 0));
  return {
    grant,
    /**
     * Returns the time of an action in whole milliseconds after the first grant, or null if it did not
     * happen.
     */
    at: (act: string) => {
      const at_ms = rig.at.get(act);
      return at_ms === undefined ? null : Math.floor(at_ms - begin_ms);
    },
  };
}

/**
 * Each case lists events, the time at which `web` must be paused, and the time at which `deaf` must be killed
 * because its pause hangs. Times count from the first grant.
 */
for (const { what, before, paused_ms, killed_ms, late_ms = 2 } of [
  { what: 'no renewal is granted any more', before: [], paused_ms: 6_500, killed_ms: 10_000 },
  {
    what: 'one more grant arrives while the lease is suspect',
    before: [[5_000, 'grant']],
    paused_ms: 11_500,
    killed_ms: 15_000,
  },
  {
    what: 'the next lease is shorter',
    before: [[100, 'grant for 1 s']],
    paused_ms: 750,
    killed_ms: 1_100,
  },
  {
    what: 'several renewals are granted first',
    before: [1, 2, 3, 4].map((s) => [s * 1_000, 'grant']),
    paused_ms: 10_500,
    killed_ms: 14_000,
  },
  {
    what: 'the host is suspended until after the pause is due',
    before: [[4_020, 'suspend']],
    paused_ms: 8_020,
    late_ms: 50,
    killed_ms: 10_000,
  },
  {
    what: 'the guests cannot be listed when the pause is due',
    before: [
      [6_400, 'hang list'],
      [6_900, 'list'],
    ],
    // The hung listing times out after five seconds.
    paused_ms: null,
    killed_ms: 11_500,
  },
] as readonly {
  what: string;
  before: readonly (readonly [number, string])[];
  paused_ms: number | null;
  killed_ms: number;
  late_ms?: number;
}[]) {
  test(`guests are paused and killed on time if ${what}`, async () => {
    const rig = createRig();
    add(rig, 'web');
    add(rig, 'deaf');
    rig.hung.add('deaf');
    const { grant, at } = lease(rig);
    // The odd offset keeps the periodic checks from coinciding with the start of a stage.
    let now_ms = 17;
    await rig.env.advance(now_ms);
    const guard = rig.start();
    for (const [at_ms, event] of before) {
      await rig.env.advance(at_ms - now_ms);
      now_ms = at_ms;
      if (event === 'suspend') {
        rig.suspended_ms += 4_000;
        now_ms += 4_000;
      } else if (event.startsWith('grant')) {
        grant(event === 'grant' ? 10_000 : 1_000);
        guard.wake();
      } else if (event === 'list') rig.hung.delete('list');
      else rig.hung.add('list');
    }
    await rig.env.advance(20_000 - now_ms);
    const late = (act: string, due_ms: number | null) => {
      const at_ms = at(act);
      if (due_ms === null) assert.equal(at_ms, null, act);
      else assert.ok(at_ms !== null && at_ms >= due_ms && at_ms <= due_ms + late_ms, `${act} at ${at_ms} ms`);
    };
    late('pause web', paused_ms);
    late('stop deaf', killed_ms);
    if (paused_ms !== null) assert.deepEqual([...rig.guests.keys()], ['web']);
  });
}

test('the guard checks rarely at every lease stage, unless a pause is still unproven', async () => {
  const rig = createRig();
  add(rig, 'web');
  const { at } = lease(rig);
  rig.start();
  let before = 0;
  for (const [stage, ms, most] of [
    ['ok', 2_999, 4],
    ['suspect', 3_500, 6],
    // This allows for one check that pauses the guest and one that confirms the pause.
    ['pause', 3_500, 6],
    ['kill', 10_000, 12],
  ] as const) {
    await rig.env.advance(ms);
    assert.equal(rig.stage, stage);
    assert.ok(rig.looks - before <= most, `${rig.looks - before} looks in stage ${stage}`);
    before = rig.looks;
  }
  assert.equal(at('pause web'), 6_500);
});

test('an unproven pause is checked continuously, and a hung one every 250 ms', async () => {
  const rig = createRig();
  add(rig, 'begins');
  // The guest's CPUs have not started yet, so a pause does not prove that it will stay stopped.
  rig.guests.get('begins')!.state = 'starting';
  Object.defineProperty(rig.guests.get('begins')!, 'state', { get: () => 'starting', set: () => undefined });
  set(rig, 'pause');
  rig.start();
  await rig.env.advance(1_000);
  assert.ok(rig.looks >= 15, `${rig.looks} looks`);
  const slow = createRig();
  add(slow, 'web');
  slow.hung.add('web');
  set(slow, 'pause');
  slow.left_ms = 50;
  slow.start();
  await slow.env.advance(3_000);
  assert.ok(slow.looks >= 8 && slow.looks <= 12, `${slow.looks} looks`);
});

test('a guest that starts in the pause stage is paused when its step ends, or within a second', async () => {
  for (const [tells, most_ms] of [
    [true, 5],
    [false, 1_000],
  ] as const) {
    const rig = createRig();
    const { at } = lease(rig);
    const guard = rig.start();
    await rig.env.advance(7_300);
    add(rig, 'web');
    if (tells) guard.acted();
    await rig.env.advance(2_000);
    const at_ms = at('pause web') ?? Number.POSITIVE_INFINITY;
    assert.ok(at_ms <= 7_300 + most_ms, `paused at ${at_ms} ms`);
  }
});

test('a step that ends during a check causes another check', async () => {
  const rig = createRig();
  set(rig, 'pause');
  rig.owners.set('u-web', { node: 'n1', boot: 1, epoch: 1 });
  const guard = rig.start();
  await rig.env.advance(100);
  const all = rig.guests.entries.bind(rig.guests);
  rig.guests[Symbol.iterator] = () => {
    const listed = [...all()];
    if (!rig.guests.has('web')) {
      rig.guests.set('web', { uuid: 'u-web', epoch: 1, state: 'running' });
      guard.acted();
    }
    return listed[Symbol.iterator]();
  };
  await rig.env.advance(930);
  assert.deepEqual(rig.acts, ['pause web', 'keeper web true']);
});

test('a guest is resumed even if the lease was briefly lost during the first attempt', async () => {
  const rig = createRig();
  add(rig, 'web');
  set(rig, 'pause');
  const guard = rig.start();
  await rig.env.advance(100);
  rig.told = (_name, proven) => {
    rig.refusal = proven ? null : 'gone';
    if (proven) rig.told = () => undefined;
  };
  set(rig, 'ok');
  guard.wake();
  await rig.env.advance(10);
  assert.deepEqual(rig.acts.slice(2), [
    'keeper web false',
    'keeper web true',
    'keeper web false',
    'resume web',
  ]);
});

test('a guest is resumed without a wake-up once the Raft log entry of the lease is applied', async () => {
  const rig = createRig();
  add(rig, 'web');
  set(rig, 'pause');
  rig.next_at_ms = rig.env.now_ms() + 60_000;
  const guard = rig.start();
  await rig.env.advance(500);
  assert.deepEqual(rig.acts, ['pause web', 'keeper web true']);
  rig.stage = 'ok';
  guard.wake();
  await rig.env.advance(500);
  const before = rig.looks;
  rig.refusal = null;
  await rig.env.advance(55);
  assert.deepEqual(rig.acts.slice(2), ['keeper web false', 'resume web']);
  assert.ok(before <= 5, `${before} looks until then`);
});

test('a guest keeps running without a lease while HA is disarmed', async () => {
  const rig = createRig();
  add(rig, 'web');
  rig.armed = false;
  rig.start();
  set(rig, 'kill');
  await rig.env.advance(5_000);
  assert.deepEqual(rig.acts, []);
});

test('a guest that a job has left paused is resumed once it is adopted, and only under a lease', async () => {
  const rig = createRig();
  add(rig, 'web');
  const guard = rig.start();
  await rig.env.advance(500);
  rig.guests.get('web')!.state = 'paused';
  await rig.env.advance(2_000);
  rig.refusal = 'no lease';
  guard.adopt('web');
  await rig.env.advance(2_000);
  assert.deepEqual(rig.acts, []);
  rig.refusal = null;
  await rig.env.advance(2_000);
  assert.deepEqual(rig.acts, ['keeper web false', 'resume web']);
});
