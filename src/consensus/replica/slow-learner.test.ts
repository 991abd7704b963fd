import assert from 'node:assert/strict';
import { test } from 'node:test';
import { bytes, Cluster } from '../testing/replicas.ts';

/** The virtual times at which a new learner applies four long entries, if each takes it `cost_ms`. */
async function applyTimes(cost_ms) {
  const cluster = await Cluster.of(1);
  for (let count = 0; count < 4; count++)
    await cluster.wait(cluster.replica(1).propose(bytes('x'.repeat(5_000))));
  const empty = { voters: [], voters_outgoing: [], learners: [], learners_next: [], auto_leave: false };
  const { node, machine } = await cluster.found(2, empty);
  const apply = machine.apply.bind(machine);
  const times = [];
  node.now_ms = () => cluster.clock.now_ms() + times.length * cost_ms;
  machine.apply = (entries) => {
    for (const { kind } of entries) if (kind === 'command') times.push(cluster.clock.now_ms());
    return apply(entries);
  };
  await cluster.wait(cluster.replica(1).changeMembers([{ type: 'add-learner', id: 2 }]));
  await cluster.clock.run(5_000);
  return times.map((time) => Math.round((time - times[0]) / 100) * 100);
}

test('a learner that lacks CPU time leaves half of it to other work', async () => {
  assert.deepEqual(await applyTimes(400), [0, 400, 800, 1_200]);
});

test('a learner with enough CPU time does not wait', async () => {
  assert.deepEqual(await applyTimes(10), [0, 0, 0, 0]);
});
