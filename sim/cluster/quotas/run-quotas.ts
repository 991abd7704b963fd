/**
 * A short run in which the jobs of one project compete for the last of its quota while leaders lose power.
 */
import { Knobs } from '../../kit/knobs.ts';
import { create_in_project, join_project, project, tight_quota } from '../recipes/projects.ts';
import { onInstance, op, type Recipe, whileStopped } from '../recipes/recipe.ts';
import { recipes } from '../recipes/table.ts';
import { startQuietCluster } from '../runs/quiet-cluster.ts';
import { settle } from '../runs/run-seed.ts';
import type { Turn } from '../virtual-time.ts';
import type { QuotaOracle } from './oracle.ts';

const rounds = 20;
const network = 'shop-net';

const add_disk = onInstance(
  'INSTANCE_SET_PARAMS',
  () => ({ disks: [['add', -1, { size: 2 }]] }),
  whileStopped,
);
const contenders: readonly Recipe[] = [
  create_in_project,
  onInstance('INSTANCE_SET_PARAMS', () => ({ nics: [['add', -1, {}]] }), whileStopped),
  onInstance('INSTANCE_SET_PARAMS', ({ knobs }) => ({ beparams: { memory: knobs.pick([128, 256, 512]) } })),
  ...recipes.filter(({ id }) =>
    /SNAPSHOT|CLONE|GROW|FAILOVER|DISK_REMOVE|RESTORE|INSTANCE_SET_PARAMS/.test(id),
  ),
];

/** @throws Breach if an oracle is violated. */
export async function runQuotas(seed: number, turn: Turn): Promise<QuotaOracle> {
  const { cluster, acts, jobs, finish, rest } = await startQuietCluster(seed, 4, turn);
  const knobs = new Knobs(seed);
  const instances = () => cluster.leader()!.member.state.list('instances');
  for (const instance of instances()) await finish(jobs.draw(join_project, instance));
  await finish([
    op('NETWORK_ADD', { network_name: network, network: '10.20.0.0/24', skein_overlay: true }),
    op('PROJECT_SET_PARAMS', { project_name: project, networks: [network] }),
  ]);
  for (let round = 0; round < rounds; round += 1) {
    await finish(jobs.draw(tight_quota));
    const all_add_disks = knobs.chance(0.25);
    for (const instance of instances())
      jobs.submit(jobs.draw(all_add_disks ? add_disk : knobs.pick(contenders), instance));
    if (knobs.chance(0.2)) {
      const host = cluster.leader()!.host.name;
      await cluster.run(knobs.integer(10, 1_000));
      acts.perform({ do: 'power-off', host });
      await cluster.run(60_000);
      acts.healAll();
    }
    await rest();
  }
  await settle(cluster, acts);
  return cluster.oracles.quotas;
}
