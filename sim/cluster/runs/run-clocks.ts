/**
 * A short run in which only wall clocks go wrong. It checks that wrong clocks neither shorten nor extend
 * lifetimes (oracle O28), and also tests failovers, `ha disarm` and the health check under them.
 */
import { createFactCollector } from '../../../src/node/services/health/collect-facts.ts';
import { findProblems } from '../../../src/node/services/problems/find-problems.ts';
import { Knobs } from '../../kit/knobs.ts';
import { Breach } from '../cluster.ts';
import { timed_kinds } from '../oracles/lifetimes.ts';
import type { Turn } from '../virtual-time.ts';
import { type QuietCluster, startQuietCluster } from './quiet-cluster.ts';
import { settle } from './run-seed.ts';

const month_s = 30 * 86_400;
/** A clock that is wrong by a time zone shows a plausible time, unlike one that is wrong by years. */
const hour_in_years = 1 / (365 * 24);

function setClocks({ acts }: QuietCluster, hosts: readonly { name: string }[], years: number): void {
  for (const { name } of hosts) acts.perform({ do: 'wrong-clock', host: name, years });
}

async function issueAll({ cluster, acts }: QuietCluster, knobs: Knobs): Promise<void> {
  for (const kind of timed_kinds)
    for (const for_s of [knobs.integer(10, 60), month_s])
      acts.perform({ do: 'issue', host: knobs.pick(cluster.hosts).name, kind, for_s });
  await cluster.run(5_000);
}

async function expectNamed({ cluster }: QuietCluster, names: readonly string[]): Promise<void> {
  await cluster.run(10_000);
  const problems = findProblems(createFactCollector(cluster.leader()!.member).basic(true));
  const named = problems.filter(({ kind }) => kind === 'clock-wrong').map(({ subject }) => subject.name);
  if (`${named}` !== `${names}`)
    throw new Breach(`O28: the health check names the clocks of [${named}] instead of [${names}]`);
}

async function oneHost(quiet: QuietCluster, knobs: Knobs, years: number): Promise<void> {
  const { cluster } = quiet;
  for (const host of [cluster.leader()!.host, knobs.pick(cluster.hosts)]) {
    setClocks(quiet, [host], years);
    await issueAll(quiet, knobs);
    await expectNamed(quiet, [host.name]);
    setClocks(quiet, [host], 0);
    await expectNamed(quiet, []);
  }
}

async function oneBoot(quiet: QuietCluster, knobs: Knobs, years: number): Promise<void> {
  const { cluster, acts } = quiet;
  // With the wrong date, the run must last long enough for the leader to check for jobs to archive.
  for (const [by_years, for_ms] of [
    [years, 630_000],
    [0, 130_000],
  ] as const) {
    for (const { name } of cluster.hosts) acts.perform({ do: 'power-off', host: name });
    setClocks(quiet, cluster.hosts, by_years);
    for (const { name } of cluster.hosts) acts.perform({ do: 'power-on', host: name });
    await cluster.until('a leader', 60_000, () => cluster.leader() !== null);
    await issueAll(quiet, knobs);
    await cluster.run(for_ms);
  }
}

/**
 * Checks that `ha disarm` ends on time. The leader changes several times during the period, so that no leader
 * sees all of it.
 */
async function disarm(quiet: QuietCluster, years: number): Promise<void> {
  const { cluster, acts } = quiet;
  const isDisarmed = (): boolean => cluster.leader()?.member.state.list('meta')[0]?.disarmed !== undefined;
  acts.perform({ do: 'disarm', host: cluster.hosts[0]!.name, for_s: 100 });
  await cluster.until('the disarm period', 10_000, isDisarmed);
  setClocks(quiet, cluster.hosts, years);
  for (const passed_s of [40, 80, 120]) {
    acts.perform({ do: 'transfer', host: cluster.leader()!.host.name });
    await cluster.run(40_000);
    if (isDisarmed() !== passed_s < 100)
      throw new Breach(`O28: HA is ${isDisarmed() ? 'disarmed' : 'armed'} after ${passed_s} s of 100 s`);
  }
  setClocks(quiet, cluster.hosts, 0);
}

/**
 * Checks that an expired suspension of repairs does not return when the clock is set back. Oracle O16 checks
 * the failover that follows.
 */
async function failover(quiet: QuietCluster, years: number): Promise<void> {
  const { cluster, acts, finish } = quiet;
  const { member } = cluster.leader()!;
  const until = Math.ceil(member.env.wall_s()) + 20;
  const tags = [`ganeti:watcher:autorepair:suspend:${until}`, `ganeti:watcher:pause:until:${until}`];
  await finish([{ OP_ID: 'OP_TAGS_SET', kind: 'cluster', tags }]);
  setClocks(quiet, cluster.hosts, years);
  await cluster.run(30_000);
  if (member.state.list('cluster')[0]!.tags.some((tag) => tags.includes(tag)))
    throw new Breach('O28: repair is still suspended after 30 s of 20 s');
  const victim = cluster.hosts.find((host) => (host.kernel?.guests.size ?? 0) > 0)!;
  acts.perform({ do: 'drill-host', host: victim.name });
  await cluster.run(90_000);
  acts.healAll();
}

/** @throws Breach if an oracle is violated. */
export async function runClocks(seed: number, turn: Turn): Promise<void> {
  const quiet = await startQuietCluster(seed, 4, turn);
  const knobs = new Knobs(seed);
  for (const sign of [1, -1]) {
    const years = sign * knobs.integer(1, 30);
    await issueAll(quiet, knobs);
    await oneHost(quiet, knobs, years);
    await oneBoot(quiet, knobs, years);
    await disarm(quiet, years);
    await disarm(quiet, sign * hour_in_years);
    await failover(quiet, years);
    await settle(quiet.cluster, quiet.acts);
  }
}
