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

test('an unreachable node is powered off if an instance on it cannot fail over otherwise', () => {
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
  'unless power_off is enabled': { ha: { power_off: 'no' } },
  'before the failover timeout': { silent_ms: T - 1 },
  'before the failover timeout, despite a shorter delay': { silent_ms: T - 1, ha: { power_off_after_ms: 1 } },
  'before the configured delay': {
    silent_ms: 4 * minute - 1,
    ha: { power_off_after_ms: 4 * minute },
  },
  'by a leader that has led for less than the failover timeout': { silent_ms: 5 * minute, led_ms: T - 1 },
  'during a mass failure': { storm: true },
  'while more than 30 % of the nodes are unreachable': { also_silent: 3 },
  'for an HA-managed instance': { instance: { guarded: true } },
  'for a stopped instance': { instance: { admin_state: 'down' } },
  'for an instance of an earlier boot': { instance: { owner: { node: 'node-1', boot: 0, epoch: 1 } } },
  'for an instance whose repair is suspended': { instance: { tags: ['ganeti:watcher:autorepair:suspend'] } },
  'for an instance with local disks': { instance: { disk_template: 'file' } },
  'without an OOB program': { program: '' },
  'once its BMC says that it is off': { off: true },
  'if it is marked offline': { node: { offline: true } },
  'if it has not been seen since a cluster recovery': { unseen: true },
};
for (const [what, scene] of Object.entries(not))
  test(`a node is not powered off ${what}`, () => assert.deepEqual(wantedIn(scene), []));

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

test('a power-off is recorded before and after its program runs, and happens once per boot', async () => {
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

test('a node that sends a heartbeat while the attempt is recorded is not powered off', async () => {
  const rig = setUp(10, 'n2');
  rig.onPropose = () => {
    rig.wanted = [];
  };
  await rig.look(rig.leader());
  assert.deepEqual([rig.run, rig.recorded], [[], ['n2 begun', 'n2 failed']]);
});

test('a failed power-off is retried after 30 s, and the delay doubles up to ten minutes', async () => {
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

test('at most a tenth of the nodes are powered off in ten minutes, even if the leader changes', async () => {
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

test('a power-off of days ago does not count towards the limit for ten minutes', async () => {
  const rig = setUp(10, 'n2', 'n3');
  await rig.look(rig.leader());
  rig.wall_s += 3 * 86_400;
  await rig.look(rig.leader());
  assert.deepEqual(rig.run, ['/oob n2', '/oob n3']);
});

test('a power-off whose leader died before it recorded the result is retried after 30 s', async () => {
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
