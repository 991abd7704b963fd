/**
 * Tests the reboot plan for a live cluster: which nodes reboot together, what is refused, and which instances
 * are stopped or moved.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import * as fc from 'fast-check';
import type { PlacementCluster, PlacementInstance } from '../model/cluster.ts';
import type { PlacementView, Refusal } from '../placement-ask.ts';
import { cluster, instance, node } from '../testing/allocation.ts';
import { frozen } from '../testing/requests.ts';
import { type RebootPlanRequest, rebootPlan } from './reboot-plan.ts';

function viewOf(of: PlacementCluster, refusals: Readonly<Record<string, Refusal>> = {}): PlacementView {
  const nodes = of.nodes.map((each) => ({ ...each, offline: each.name in refusals }));
  return frozen({ cluster: { ...of, nodes }, refusals: nodes.map(({ name }) => refusals[name] ?? null) });
}

const on = (name: string, at: number, changes: Partial<PlacementInstance> = {}): PlacementInstance =>
  instance(name, { template: 'sharedfile', primary: at, ...changes });

function plan(view: PlacementView, changes: Partial<RebootPlanRequest> = {}) {
  const nodes = view.cluster.nodes.map(({ uuid }) => uuid);
  return rebootPlan(view, { nodes, together: false, at_once: null, offline: false, ...changes });
}

const groupsOf = (answer: ReturnType<typeof plan>): string =>
  'problem' in answer
    ? answer.problem
    : answer.groups.map(({ nodes }) => nodes.map(({ name }) => name).join()).join(' ');

const stepsOf = (answer: ReturnType<typeof plan>): readonly string[] =>
  'problem' in answer
    ? []
    : answer.groups.flatMap(({ steps }) =>
        steps.flatMap(({ action }) =>
          'instance' in action ? [`${action.kind} ${action.instance.name}`] : [],
        ),
      );

describe('reboot plan', () => {
  const four = ['a', 'b', 'c', 'd'].map((name) => node(name));

  it('takes few hosts at a time, or as many as it is told to', () => {
    const view = viewOf(cluster(four, [on('x', 0)]));
    assert.equal(groupsOf(plan(view)).split(' ').length, 4);
    assert.equal(groupsOf(plan(view, { at_once: 3 })).split(' ').length, 2);
    assert.equal(
      groupsOf(plan(view, { nodes: ['b', 'c'].map((name) => node(name).uuid), together: true })),
      'b,c',
    );
  });

  it('takes fewer where no other host could be lost meanwhile, and says so where one is too many', () => {
    const many = Array.from({ length: 20 }, (_, at) => node(`n${String(at).padStart(2, '0')}`));
    const filled = (memory_mib: number) =>
      viewOf(
        cluster(
          many,
          many.map((_, at) => on(`x${at}`, at, { memory_mib })),
        ),
      );
    // A node can run two instances of 6,000 MiB, but not three.
    const sizes = (answer: ReturnType<typeof plan>) =>
      'problem' in answer ? answer.problem : answer.groups.map(({ nodes }) => nodes.length);
    assert.deepEqual(sizes(plan(filled(6_000))), Array(10).fill(2));
    const half = many.map((one, at) =>
      at < 18 ? one : { ...one, total_memory_mib: 32_768, free_memory_mib: 32_768 },
    );
    // Only the two large nodes have free capacity, each for two more instances.
    const tight = viewOf(
      cluster(
        half,
        half.flatMap((_, at) => (at < 18 ? [on(`x${at}`, at, { memory_mib: 12_000 })] : [])),
      ),
    );
    const some = { nodes: many.slice(0, 4).map(({ uuid }) => uuid) };
    assert.deepEqual(sizes(plan(tight, some)), [2, 2]);
    const tighter = viewOf({
      ...tight.cluster,
      nodes: tight.cluster.nodes.map((one, at) =>
        at < 19 ? one : { ...one, free_memory_mib: 14_000, node_memory_mib: 18_768 },
      ),
    });
    // With capacity for one instance less, rebooting two nodes at a time would leave no reserve for a further
    // node failure.
    const careful = plan(tighter, some);
    assert.ok(!('problem' in careful) && careful.groups.every(({ risk }) => risk === null));
    const asked_for = plan(tighter, { ...some, at_once: 2 });
    assert.ok(!('problem' in asked_for) && asked_for.groups.some(({ risk }) => risk !== null));
    assert.ok(sizes(careful).length > sizes(asked_for).length);
    const three = viewOf(
      cluster(four.slice(0, 3), [on('x', 0, { memory_mib: 9_000 }), on('y', 1, { memory_mib: 9_000 })]),
    );
    const risky = plan(three, { nodes: [four[2]!.uuid] });
    if ('problem' in risky) throw new Error(risky.problem);
    const [reboot] = risky.groups[0]!.steps.filter(({ action }) => action.kind === 'reboot');
    assert.match(
      reboot?.why ?? '',
      /^no redundancy during the reboot: if node a failed, x needs 9000 MiB of memory, but at most 7384 MiB is free, on b/,
    );
  });

  it('moves what other hosts reach, stops what is on local disks, and puts both back', () => {
    const of = cluster(four, [on('x', 0), on('y', 0, { template: 'file' })]);
    const only = { nodes: [of.nodes[0]!.uuid] };
    assert.deepEqual(stepsOf(plan(viewOf(of), only)), ['migrate x', 'stop y', 'start y', 'migrate x']);
    const fixed = viewOf(cluster(four, [on('x', 0, { migratable: false })]));
    assert.deepEqual(stepsOf(plan(fixed, only)), ['failover x', 'failover x']);
    assert.deepEqual([...stepsOf(plan(viewOf(of), { ...only, offline: true }))].sort(), [
      'start x',
      'start y',
      'stop x',
      'stop y',
    ]);
  });

  it('says how long a migration takes: its memory at 32 MiB/s', () => {
    const of = cluster(four, [on('x', 0, { memory_mib: 3_200 })]);
    const answer = plan(viewOf(of), { nodes: [of.nodes[0]!.uuid] });
    if ('problem' in answer) throw new Error(answer.problem);
    const [first] = answer.groups[0]!.steps.filter(({ action }) => action.kind === 'migrate');
    assert.deepEqual([first?.mib, first?.seconds, first?.down_s, first?.why], [3_200, 100, 0, null]);
    assert.deepEqual([answer.mib, answer.seconds, answer.down_s], [6_400, 100 + 300 + 30 + 100, 0]);
  });

  it('refuses hosts that are not well, and takes those that are drained', () => {
    const of = cluster(four, []);
    const lost = viewOf(of, { b: { code: 'not-well', text: 'is lost' } });
    assert.equal(groupsOf(plan(lost)), 'node b is lost');
    const drained = viewOf(of, { b: { code: 'drained', text: 'is drained' } });
    assert.equal(groupsOf(plan(drained, { nodes: [of.nodes[1]!.uuid] })), 'b');
    assert.equal(groupsOf(plan(viewOf(of), { nodes: [] })), 'there is no node to reboot');
  });

  it('says so when there is no room elsewhere', () => {
    const big = { memory_mib: 10_000 };
    const of = cluster(four.slice(0, 2), [on('x', 0, big), on('y', 1, big)]);
    assert.match(groupsOf(plan(viewOf(of))), /the other nodes lack the capacity/);
    assert.equal(groupsOf(plan(viewOf(of), { offline: true })).split(' ').length, 2);
    const local = { ...big, template: 'file' } as const;
    const stopped = cluster(four.slice(0, 2), [on('x', 0, local), on('y', 1, local)]);
    assert.equal(groupsOf(plan(viewOf(stopped))).split(' ').length, 2, 'what is stopped needs no room');
  });

  it('reboots each host asked for once, in no larger groups than asked for', async () => {
    const draw = fc.record({
      homes: fc.array(fc.integer({ min: 0, max: 3 }), { maxLength: 8 }),
      wanted: fc.subarray([0, 1, 2, 3], { minLength: 1 }),
      at_once: fc.integer({ min: 1, max: 4 }),
    });
    await fc.assert(
      fc.property(draw, ({ homes, wanted, at_once }) => {
        const of = cluster(
          four,
          homes.map((home, nth) => on(`i${nth}`, home, { memory_mib: 256 })),
        );
        const nodes = wanted.map((at) => of.nodes[at]!.uuid);
        const answer = plan(viewOf(of), { nodes, at_once });
        if ('problem' in answer) throw new Error(answer.problem);
        const rebooted = answer.groups.flatMap((group) => group.nodes.map(({ uuid }) => uuid));
        assert.deepEqual([...rebooted].sort(), [...nodes].sort());
        assert.ok(answer.groups.every((group) => group.nodes.length <= at_once));
      }),
    );
  });
});
