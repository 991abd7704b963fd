/** Tests which hosts the leader powers off, how often it tries, and what it records. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from '../../../../config/commands.ts';
import { default_ha } from '../../../../config/defaults.ts';
import { horizonMs } from '../../../../config/ha/failover-timeout.ts';
import type { HaParams, Instance, Node } from '../../../../config/model.ts';
import {
  cluster,
  group,
  instanceAdd,
  node,
  stateWith,
  three_nodes,
} from '../../../../config/testing/fixtures.ts';
import { createTestEnv, settled } from '../../../../runtime/testing/env.ts';
import { no_memory } from '../observe.ts';
import type { HaWorld } from '../world.ts';
import { createPowerOff, nodesToPowerOff, type Wanted } from './power-off.ts';

const T = horizonMs(default_ha, default_ha);
const minute = 60_000;

interface Scene {
  readonly ha?: Partial<HaParams>;
  readonly silent_ms?: number;
  readonly led_ms?: number;
  readonly also_silent?: number;
  readonly storm?: boolean;
  readonly off?: boolean;
  readonly unseen?: boolean;
  readonly node?: Partial<Node>;
  readonly instance?: Partial<Instance>;
  readonly program?: string;
}

/**
 * Returns the nodes to power off in a cluster of ten, in which node-1 is unreachable and owns the instance
 * web.
 */
function wantedIn(scene: Scene): readonly Wanted[] {
  const state = stateWith(...three_nodes, instanceAdd('web'));
  const web = { ...state.list('instances')[0]!, guarded: false, ...scene.instance };
  const now_ms = 100 * minute;
  const nodes = Array.from(
    { length: 10 },
    (_, at): Node => ({ ...node, uuid: `node-${at + 1}`, name: `node${at + 1}` }),
  );
  nodes[0] = { ...nodes[0]!, ...scene.node };
  const heard = (uuid: string, ago_ms: number) => {
    const { lease_ms, guard_slack_ms, kill_ms } = default_ha;
    return [
      uuid,
      { uuid, heard_at_ms: now_ms - ago_ms, boot: 1, lease_ms, guard_slack_ms, kill_ms },
    ] as const;
  };
  const silent_ms = scene.silent_ms ?? T;
  const world: HaWorld = {
    now_ms,
    leader_since_ms: now_ms - (scene.led_ms ?? 60 * minute),
    ha: default_ha,
    nodes,
    instances: [web],
    heard: new Map(
      nodes.map(({ uuid }, at) => heard(uuid, at <= (scene.also_silent ?? 0) ? silent_ms : 100)),
    ),
    unseen: new Map(scene.unseen ? [['node-1', false]] : []),
    no_power: new Map(scene.off ? [['node-1', { boot: 1, text: 'off' }]] : []),
    live: new Map(),
    busy: new Set(),
    state,
    attempts: new Map(),
    wall_s: 1_700_000_000,
    cluster: { ...cluster, ha: { ...default_ha, power_off: 'yes', ...scene.ha } },
    groups: [group],
    disks: state.list('disks'),
    memory: { ...no_memory, storm: { on: scene.storm ?? false, below_since_ms: null } },
  };
  return nodesToPowerOff(world, [
    { uuid: 'node-1', name: 'node1', boot: world.nodes[0]!.boot, program: scene.program ?? '/oob' },
  ]);
}

test('who has been silent for T, with an instance that nobody ends there and that may be started elsewhere', () => {
  const [wanted, ...rest] = wantedIn({});
  assert.deepEqual(rest, []);
  assert.deepEqual([wanted!.name, wanted!.boot], ['node1', 1]);
  assert.match(
    wanted!.reason,
    /^no heartbeat for 25 s; instances that cannot fail over until it is powered off: web$/,
  );
  assert.equal(wantedIn({ silent_ms: 5 * minute, ha: { power_off_after_ms: 4 * minute } }).length, 1);
  assert.equal(wantedIn({ also_silent: 2 }).length, 1, 'three of ten are no storm');
});

const not: Readonly<Record<string, Scene>> = {
  'unless the cluster says so': { ha: { power_off: 'no' } },
  'before T': { silent_ms: T - 1 },
  'before T for all that less was asked for': { silent_ms: T - 1, ha: { power_off_after_ms: 1 } },
  'before the patience that was asked for': {
    silent_ms: 4 * minute - 1,
    ha: { power_off_after_ms: 4 * minute },
  },
  'by a leader of less than T': { silent_ms: 5 * minute, led_ms: T - 1 },
  'in a storm': { storm: true },
  'while more than three tenths are silent, in whatever time': { also_silent: 3 },
  'for a guarded instance': { instance: { guarded: true } },
  'for an instance that is down': { instance: { admin_state: 'down' } },
  'for one of an earlier boot': { instance: { owner: { node: 'node-1', boot: 0, epoch: 1 } } },
  'for one whose policy forbids it': { instance: { tags: ['ganeti:watcher:autorepair:suspend'] } },
  'for one whose disks are there alone': { instance: { disk_template: 'file' } },
  'without a program': { program: '' },
  'once its board says that it is off': { off: true },
  'of a node that is marked offline': { node: { offline: true } },
  'of a node not seen since a recovery': { unseen: true },
};
for (const [what, scene] of Object.entries(not))
  test(`not ${what}`, () => assert.deepEqual(wantedIn(scene), []));

/**
 * Sets up a leader's power switch for `count` nodes. The nodes in `rig.wanted`, initially `names`, are to be
 * powered off.
 */
function setUp(count: number, ...names: readonly string[]) {
  const env = createTestEnv();
  const nodes = new Map<string, Node>();
  for (let at = 1; at <= count; at += 1)
    nodes.set(`n${at}`, { ...node, uuid: `n${at}`, name: `n${at}`, boot: 3 });
  const rig = {
    env,
    nodes,
    wanted: [...names],
    wall_s: 1_700_000_000,
    run: [] as string[],
    ran: [] as string[],
    recorded: [] as string[],
    fails: false,
    /** Is called with each command before it is applied. */
    onRoute: (): void => undefined,
    onPropose: (_command: Extract<Command, { type: 'node-power-off' }>): void => undefined,
    leader: () =>
      createPowerOff({
        now_ms: env.now_ms,
        wall_s: () => rig.wall_s + env.now_ms() / 1000,
        log: () => undefined,
        nodes: () => [...nodes.values()],
        async propose(command) {
          assert.equal(command.type, 'node-power-off');
          const told = command as Extract<Command, { type: 'node-power-off' }>;
          rig.onPropose(told);
          const before = nodes.get(told.uuid)!;
          const tries = (before.power_off?.boot === told.if_boot ? before.power_off.tries : 0) + 1;
          const { state: now, text, time, if_boot: boot } = told;
          rig.recorded.push(`${told.uuid} ${now}`);
          const power_off =
            now === 'begun'
              ? { boot, time, tries, state: now, reason: text, result: '' }
              : { ...before.power_off!, state: now, result: text };
          nodes.set(told.uuid, { ...before, power_off });
        },
        async powerOff(program, name, confirm) {
          rig.onRoute();
          confirm();
          rig.run.push(`${program} ${name}`);
          if (rig.fails) throw new Error('no route to the board');
        },
        wanted: () =>
          rig.wanted.flatMap((name) => {
            const { boot = 0 } = nodes.get(name) ?? {};
            return [{ uuid: name, name, boot, program: '/oob', reason: 'silent' }];
          }),
        ran: (uuid) => void rig.ran.push(uuid),
      }),
    async look(power_off: { look(): void }, passed_ms = 0) {
      for (let left_ms = passed_ms; left_ms > 0; left_ms -= 5_000) {
        await env.advance(Math.min(5_000, left_ms));
        power_off.look();
        await settled();
      }
      power_off.look();
      await settled();
    },
  };
  return rig;
}

test('the attempt is in the log before the program is run, and what came of it after; once a boot', async () => {
  const rig = setUp(10, 'n2');
  let run_before = -1;
  rig.onPropose = ({ state }) => {
    if (state === 'begun') run_before = rig.run.length;
  };
  const leader = rig.leader();
  await rig.look(leader);
  assert.equal(run_before, 0);
  assert.deepEqual([rig.run, rig.ran, rig.recorded], [['/oob n2'], ['n2'], ['n2 begun', 'n2 done']]);
  await rig.look(leader, 60 * minute);
  await rig.look(rig.leader(), 60 * minute);
  assert.equal(rig.run.length, 1, 'not again, by the next leader neither');
  rig.nodes.set('n2', { ...rig.nodes.get('n2')!, boot: 4 });
  await rig.look(rig.leader(), 60 * minute);
  assert.equal(rig.run.length, 2, 'another boot');
});

test('one that was heard while the attempt was recorded is left alone', async () => {
  const rig = setUp(10, 'n2');
  rig.onPropose = () => {
    rig.wanted = [];
  };
  await rig.look(rig.leader());
  assert.deepEqual([rig.run, rig.recorded], [[], ['n2 begun', 'n2 failed']]);
});

test('a failure is tried again after 30 s, then later and later', async () => {
  const rig = setUp(10, 'n2');
  rig.fails = true;
  const leader = rig.leader();
  const at_ms: number[] = [];
  rig.onPropose = ({ state }) => {
    if (state === 'begun') at_ms.push(rig.env.now_ms());
  };
  await rig.look(leader, 60 * minute);
  const waits = at_ms.slice(1).map((at, nth) => Math.round((at - at_ms[nth]!) / 1000));
  assert.deepEqual(waits.slice(0, 6), [30, 60, 120, 240, 480, 600]);
  assert.ok(
    waits.slice(6).every((wait) => wait === 600),
    String(waits),
  );
  assert.deepEqual(rig.ran, []);
  assert.equal(rig.nodes.get('n2')!.power_off!.result, 'no route to the board');
});

test('of ten nodes one in ten minutes, of thirty three; a new leader counts what the log knows', async () => {
  const rig = setUp(10, 'n2', 'n3');
  await rig.look(rig.leader(), 9 * minute);
  assert.deepEqual(rig.run, ['/oob n2']);
  const next = rig.leader();
  await rig.look(next, 9 * minute);
  assert.deepEqual(rig.run, ['/oob n2'], 'ten minutes by its own clock, whatever clocks say of then');
  await rig.look(next, 2 * minute);
  assert.deepEqual(rig.run, ['/oob n2', '/oob n3']);

  const more = setUp(30, 'n2', 'n3', 'n4', 'n5');
  await more.look(more.leader(), 5 * minute);
  assert.equal(more.run.length, 3);
});

test('an attempt of days ago is no attempt of the last ten minutes', async () => {
  const rig = setUp(10, 'n2', 'n3');
  await rig.look(rig.leader());
  rig.wall_s += 3 * 86_400;
  await rig.look(rig.leader());
  assert.deepEqual(rig.run, ['/oob n2', '/oob n3']);
});

test('an attempt whose leader did not live to record its end counts as failed', async () => {
  const rig = setUp(10, 'n2');
  const power_off = {
    boot: 3,
    time: 1_700_000_000,
    tries: 1,
    state: 'begun',
    reason: 'silent',
    result: '',
  } as const;
  rig.nodes.set('n2', { ...rig.nodes.get('n2')!, power_off });
  const leader = rig.leader();
  await rig.look(leader, 29_000);
  assert.deepEqual(rig.run, []);
  await rig.look(leader, 6_000);
  assert.deepEqual(rig.run, ['/oob n2']);
});

test('a node that comes back while its BMC is being reached is not switched off', async () => {
  const rig = setUp(10, 'n2');
  rig.onRoute = () => {
    rig.wanted = [];
  };
  await rig.look(rig.leader());
  assert.deepEqual([rig.run, rig.recorded], [[], ['n2 begun', 'n2 failed']]);
});
