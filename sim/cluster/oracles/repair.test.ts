/**
 * Tests that the oracles O16 and O36 (repair time) and O17 (predictions) accept a timely, predicted
 * repair and report any other.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { WhatIf } from '../../../src/node/services/api/plan-types.ts';
import type { Act } from '../acts.ts';
import { op } from '../recipes/recipe.ts';
import { type QuietCluster, startQuietCluster } from '../runs/quiet-cluster.ts';
import { hang_ms } from '../workload/recipe-jobs.ts';

const instance_name = 'stock1';
const start = (): Promise<QuietCluster> => startQuietCluster(1, 4, setImmediate);

function hostDies({ cluster }: QuietCluster): Extract<Act, { do: 'drill-host' }> {
  const [instance] = cluster.leader()!.member.state.find('instances', `name ${instance_name}`);
  return { do: 'drill-host', host: [...cluster.oracles.hostsRunning(instance!.uuid)][0]! };
}

async function judge({ cluster, acts }: QuietCluster, fault: Act): Promise<void> {
  await cluster.run(5_000);
  acts.perform(fault);
  await cluster.until('the verdict', 120_000, () => cluster.repairs.idle);
}

test('a guest whose migration hangs fails over in time, as ha what-if predicts', async () => {
  const quiet = await start();
  quiet.acts.perform({ do: 'slow-steps', verbs: ['instance.send'], ms: hang_ms });
  quiet.jobs.submit([op('INSTANCE_MIGRATE', { instance_name })]);
  await judge(quiet, hostDies(quiet));
  assert.ok(quiet.cluster.marks.count('drill: prediction compared') > 0);
});

for (const [what, faultOf] of [
  ['a restart', (): Act => ({ do: 'drill-guest', instance: instance_name })],
  ['a failover', hostDies],
] as const)
  test(`O16 reports ${what} that does not come`, async () => {
    const quiet = await start();
    await quiet.finish([
      op('TAGS_SET', { kind: 'cluster', tags: ['ganeti:watcher:pause:until:1900000000'] }),
    ]);
    await assert.rejects(judge(quiet, faultOf(quiet)), /O16: stock\d is still down/);
  });

test('O17 reports a failover that was not predicted', async () => {
  const quiet = await start();
  const agent = quiet.cluster.leader()!.host.agent!;
  const call = agent.call.bind(agent);
  agent.call = async (method, params) => ({ ...((await call(method, params)) as WhatIf), restarted: [] });
  await assert.rejects(judge(quiet, hostDies(quiet)), /O17: stock\d failed over/);
});

test('O36 reports a repair that takes a guest back to the host that it has left', async () => {
  const quiet = await start();
  const { cluster, acts } = quiet;
  const { host } = hostDies(quiet);
  acts.perform({ do: 'partial-fault', host, fault: 'guests-die' });
  acts.perform({ do: 'drill-partial' });
  while (acts.perform({ do: 'end-guest', host }));
  await cluster.run(40_000);
  quiet.jobs.submit([op('INSTANCE_MIGRATE', { instance_name, target_node: host, skein_repair: true })]);
  await assert.rejects(cluster.run(30_000), /O36: stock1 has moved back/);
});
