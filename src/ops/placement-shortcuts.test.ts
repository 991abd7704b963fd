/** In drawn clusters, placement's short ways answer what the long ones do. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { openPlacing } from '../placement/allocate.ts';
import { answerAsk, withoutPolicies } from '../placement/answer-ask.ts';
import { lossesOf, readLoss } from '../placement/loss.ts';
import { firstUnbearable, lossOf } from '../placement/node-loss.ts';
import type { AdmitAsk } from '../placement/placement-ask.ts';
import { randomFrom } from '../placement/random.ts';
import { openRedundancy } from '../placement/redundancy.ts';
import { buildTable } from '../placement/table.ts';
import { soundRules } from '../placement/table-rules.ts';
import { recordedChoices } from './choices.ts';
import { createPlacementDesk, direct_placement } from './placement-desk.ts';
import { createPlacementViewer } from './placement-view.ts';
import { aDisk, aNode, anInstance, aPlanning, aReport, sceneState } from './test-placement-state.ts';

const rounds = 1_000;
const names = ['a', 'b', 'c', 'd', 'e'];
const rules = [
  'skein:anti-affinity:must:x',
  'skein:affinity:must:y',
  'skein:memory:exclusive',
  'skein:node:must:a',
];

/** Tight, with all kinds of disks, with rules, and with instances on their way. */
function drawn(seed: number) {
  const random = randomFrom(seed);
  const pick = <T>(...of: readonly T[]): T => of[Math.floor(random() * of.length)]!;
  const otherThan = (uuid: string) => pick(...names.map((name) => `u-${name}`).filter((one) => one !== uuid));
  const nodes = names.map((name) =>
    aNode(name, {
      drained: random() < 0.1,
      tags: [`skein:domain:rack:r${pick(1, 2, 3)}`],
      ...(random() < 0.2 && { ailing: { since: 1, text: 'smoke' } }),
    }),
  );
  const instances = Array.from({ length: pick(4, 8, 14) }, (_, at) =>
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
  const plans = [
    aPlanning(1, 'OP_INSTANCE_CREATE', { instance: anInstance('new', pick(...names)) }),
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
  const state = sceneState({ nodes, instances, disks, jobs, steps });
  const live = (uuid: string) => reports.get(uuid);
  return {
    state,
    live,
    pick,
    otherThan,
    view: createPlacementViewer(state).view(live, recordedChoices(state)),
  };
}

test('the desk admits to a node what a view of the whole cluster does', async () => {
  let refusals = 0;
  for (let seed = 0; seed < rounds; seed++) {
    const { state, live, pick, otherThan, view } = drawn(seed);
    const desk = createPlacementDesk({ state, live, engine: direct_placement });
    // Not those that move: the desk leaves out the move of the one that is asked about.
    for (const row of view.cluster.instances.slice(2)) {
      const own = view.cluster.nodes[row.primary]!.uuid;
      const node = pick(own, otherThan(own));
      const ask: AdmitAsk = {
        ...{ type: 'admit', node, admission: pick('off', 'off', 'off', 'warn') },
        instance: { ...row, status: 'running' },
        ...pick({}, {}, {}, { second: otherThan(node) }),
      };
      const answer = await desk.choose(ask, () => null);
      assert.deepEqual(answer, answerAsk(view, ask), `seed ${seed}, ${row.name}`);
      refusals += answer.refused.length;
    }
  }
  assert.ok(refusals > rounds, `${refusals} refusals`);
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
    assert.equal(firstUnbearable(redundancy)?.split(' were lost')[0], first, `seed ${seed}`);
    if (first === undefined) borne += 1;
  }
  assert.ok(borne > 0.1 * rounds && borne < 0.9 * rounds, `${borne} bear every loss`);
});
