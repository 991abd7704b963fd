/**
 * Tests on random clusters that the optimized paths of placement give the same answers as the full
 * computation.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { openPlacing } from '../../placement/allocate/allocate.ts';
import { answerAsk, withoutPolicies } from '../../placement/answer-ask.ts';
import { randomFrom } from '../../placement/model/random.ts';
import { buildTable } from '../../placement/model/table.ts';
import type { AdmitAsk, PlacementAsk } from '../../placement/placement-ask.ts';
import { lossesOf, readLoss } from '../../placement/redundancy/loss.ts';
import { firstUnsurvivableLoss, lossOf } from '../../placement/redundancy/node-loss.ts';
import { openRedundancy } from '../../placement/redundancy/redundancy.ts';
import { soundRules } from '../../placement/rules/table-rules.ts';
import {
  aDisk,
  aGroup,
  aNode,
  anInstance,
  aPlanning,
  aReport,
  sceneState,
} from '../testing/placement-state.ts';
import { recordedChoices } from './choices.ts';
import { createPlacementQueue, direct_placement } from './placement-queue.ts';
import { createScope } from './placement-scope.ts';
import { createPlacementViewer } from './placement-view.ts';

const rounds = 1_000;
const one_group = [['a', 'b', 'c', 'd', 'e']];
const three_groups = [
  ['a', 'c', 'e', 'g'],
  ['b', 'd', 'f'],
  ['h', 'i'],
];
const rules = [
  'skein:anti-affinity:must:x',
  'skein:affinity:must:y',
  'skein:memory:exclusive',
  'skein:node:must:a',
  'skein:anti-affinity:must:z@rack',
  'skein:label:z',
  'skein:within:should:rack:r1',
];

/**
 * Returns a random, nearly full cluster with all kinds of disks, with placement rules, and with moves in
 * progress. A few of the moves go to another group.
 */
function drawn(seed: number, members = one_group) {
  const names = members.flat();
  const groups = members.map((_, at) => aGroup({ uuid: `g${at}`, name: `group${at}` }));
  const groupOf = (name: string) => members.findIndex((own) => own.includes(name));
  const random = randomFrom(seed);
  const pick = <T>(...of: readonly T[]): T => of[Math.floor(random() * of.length)]!;
  const otherThan = (uuid: string) =>
    pick(
      ...(random() < 0.06 ? names : members[groupOf(uuid.slice(2))]!)
        .map((name) => `u-${name}`)
        .filter((one) => one !== uuid),
    );
  const nodes = names.map((name) =>
    aNode(name, {
      group: `g${groupOf(name)}`,
      drained: random() < 0.1,
      tags: [`skein:domain:rack:r${pick(1, 2, 3)}`],
      ...(random() < 0.2 && { ailing: { since: 1, text: 'smoke' } }),
    }),
  );
  const instances = Array.from({ length: pick(4, 8, 14) + 5 * (members.length - 1) }, (_, at) =>
    anInstance(`vm${at}`, pick(...names), {
      admin_state: pick('up', 'up', 'down', 'offline'),
      beparams: { maxmem: pick(512, 1_024, 2_048) },
      disk_template: pick('sharedfile', 'file', 'mirror'),
      disks: [`d-vm${at}`],
      tags: seed % 2 === 0 && random() < 0.4 ? [pick(...rules)] : [],
      ...(random() < 0.1 && { forthcoming: true }),
    }),
  );
  const disks = instances.map(({ name, disk_template, owner: { node } }) => ({
    ...aDisk(name, name, pick(1_024, 8_192)),
    ...(disk_template === 'mirror' && {
      mirror: { nodes: [node, otherThan(node)], epoch: 1, in_sync: [node], since: 1 },
    }),
  }));
  const fresh = anInstance('new', pick(...names), {
    disk_template: pick('sharedfile', 'mirror'),
    tags: random() < 0.2 ? [pick(...rules)] : [],
  });
  const mirror = { nodes: [fresh.primary_node, otherThan(fresh.primary_node)] };
  const plans = [
    aPlanning(1, 'OP_INSTANCE_CREATE', {
      instance: fresh,
      disks: fresh.disk_template === 'mirror' ? [{ size: 1_024, mirror }] : [],
    }),
    ...instances
      .slice(0, 2)
      .map((facts, at) =>
        aPlanning(2 + at, 'OP_INSTANCE_MIGRATE', { facts, target: { uuid: otherThan(facts.owner.node) } }),
      ),
  ];
  const reports = new Map(
    nodes.map(({ uuid }) => {
      const running = instances.filter(({ owner }) => owner.node === uuid && random() < 0.5);
      const free = { free_memory_mib: pick(1_024, 3_072, 6_000), free_disk_mib: pick(8_192, 50_000) };
      const guests = running.map(({ name }) => [name, 512] as const);
      return [uuid, aReport({ ...free, age_ms: random() < 0.15 ? 60_000 : 0 }, guests)];
    }),
  );
  const [jobs, steps] = [plans.map(({ job }) => job), plans.map(({ step }) => step)];
  const state = sceneState({ groups, nodes, instances, disks, jobs, steps });
  const live = (uuid: string) => reports.get(uuid);
  return {
    state,
    live,
    pick,
    otherThan,
    view: createPlacementViewer(state).view(live, recordedChoices(state)),
  };
}

test('the queue admits to a node what a view of the whole cluster does', async () => {
  let refusals = 0;
  for (let seed = 0; seed < rounds; seed++) {
    const { state, live, pick, otherThan, view } = drawn(seed);
    const queue = createPlacementQueue({ state, live, engine: direct_placement });
    // Skip the instances that are moving, because the queue ignores the move of the instance that it is asked
    // about.
    for (const row of view.cluster.instances.slice(2)) {
      const own = view.cluster.nodes[row.primary]!.uuid;
      const node = pick(own, otherThan(own));
      const ask: AdmitAsk = {
        type: 'admit',
        node,
        admission: pick('off', 'off', 'off', 'warn'),
        instance: { ...row, status: 'running' },
        ...pick({}, {}, {}, { second: otherThan(node) }),
      };
      const answer = await queue.choose(ask, () => null);
      assert.deepEqual(answer, answerAsk(view, ask), `seed ${seed}, ${row.name}`);
      refusals += answer.refused.length;
    }
  }
  assert.ok(refusals > rounds, `${refusals} refusals`);
});

test('a question about one group is answered without the instances of others as it is with them', async () => {
  let [asked, scoped, unsafe, refused] = [0, 0, 0, 0];
  for (let seed = 0; seed < rounds; seed++) {
    const { state, live, pick, otherThan, view } = drawn(seed, three_groups);
    const queue = createPlacementQueue({ state, live, engine: direct_placement });
    const { nodes, groups, instances } = view.cluster;
    const staying = instances.filter(({ name }) => !['vm0', 'vm1', 'new'].includes(name));
    const judged = {
      admission: pick('warn', 'refuse'),
      loss: readLoss(pick('1', '1', '2', 'rack')),
    } as const;
    const row = pick(...staying);
    const other = otherThan(nodes[row.primary]!.uuid);
    const node = pick(...nodes).uuid;
    const tags = pick([], [], [pick(...rules)]);
    const wanted = { ...row, uuid: 'i-wanted', name: 'wanted', status: 'running', tags } as const;
    const mirrored = row.template === 'mirror';
    const asks: readonly PlacementAsk[] = [
      { type: 'admit', instance: { ...row, status: 'running' }, node: other, ...judged },
      { type: 'admit', instance: wanted, node, ...(mirrored && { second: otherThan(node) }), ...judged },
      { type: 'relocate', instance: row.uuid, may_stay: pick(true, false), to: pick(null, other, node) },
      {
        type: 'allocate',
        instance: wanted,
        node_count: mirrored ? 2 : 1,
        group: pick(...groups).uuid,
        exclude: [],
        check_policy: false,
        ...judged,
      },
    ];
    for (const ask of asks) {
      const answer = await queue.choose(ask, () => null);
      // The scores are not compared, because rules that are broken in other groups add a constant to every
      // node's score.
      assert.deepEqual(
        { ...answer, score: 0 },
        { ...answerAsk(view, ask), score: 0 },
        `seed ${seed}, ${ask.type}`,
      );
      asked += 1;
      if (createScope(state)(ask, recordedChoices(state)) === undefined) continue;
      scoped += 1;
      if (answer.unsafe !== null) unsafe += 1;
      if (answer.refused.length > 0) refused += 1;
    }
  }
  assert.ok(scoped > 0.3 * asked && unsafe > 20 && refused > 20, `${[asked, scoped, unsafe, refused]}`);
});

test('the first loss that cannot be borne is the one found by playing all through', () => {
  let borne = 0;
  for (let seed = 0; seed < rounds; seed++) {
    const { view, pick } = drawn(seed);
    const cluster = withoutPolicies(view.cluster);
    const { table, residents, nodes } = openPlacing(buildTable(cluster, { rules: soundRules(cluster) }));
    const loss = readLoss(pick('1', '2', 'rack'));
    const redundancy = openRedundancy(table, residents, nodes, { only_online: true, loss });
    const [first] = lossesOf(redundancy)
      .filter((lost) => lossOf(redundancy, lost.nodes).homeless.length > 0)
      .map(({ name }) => `if ${name}`)
      .sort();
    assert.equal(firstUnsurvivableLoss(redundancy)?.split(' failed')[0], first, `seed ${seed}`);
    if (first === undefined) borne += 1;
  }
  assert.ok(borne > 0.1 * rounds && borne < 0.9 * rounds, `${borne} bear every loss`);
});
