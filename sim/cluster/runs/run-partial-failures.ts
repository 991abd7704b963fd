/**
 * A run that plays each fault of host/partial-faults.ts for oracle O36. Unlike the drills of a random run, it
 * also breaks several hosts at once, and has guests that cannot migrate or whose repair is suspended.
 */
import { suspend_tag } from '../../../src/config/ha/protected.ts';
import { Knobs } from '../../kit/knobs.ts';
import { Trace } from '../../kit/trace.ts';
import { Acts } from '../acts.ts';
import { SimCluster } from '../cluster.ts';
import { cutsOff, type PartialFault, partial_faults } from '../host/partial-faults.ts';
import { smallInstance } from '../recipes/instances.ts';
import { op } from '../recipes/recipe.ts';
import type { Turn } from '../virtual-time.ts';
import { quietOptions } from './quiet-cluster.ts';
import { settle } from './run-seed.ts';

const partial_salt = 0x9a27;
const watch_ms = 80_000;
/**
 * The hosts learn in this time that their bridges reach each other, and earlier repairs stop counting as
 * recent.
 */
const rest_ms = 65_000;

interface Episode {
  readonly fault: PartialFault;
  /** What ends the guests of the faulty hosts, if anything does. */
  readonly ending: 'crash' | 'reboot' | null;
  readonly hosts: 'one' | 'two' | 'all';
}

const wholeMillisecond = (cluster: SimCluster): Promise<unknown> =>
  cluster.run(Math.ceil(cluster.time.now_ms) - cluster.time.now_ms);

async function createGuests(cluster: SimCluster, acts: Acts, knobs: Knobs): Promise<void> {
  for (const [at, { name: pnode }] of cluster.hosts.entries()) {
    const snode = knobs.pick(cluster.hosts.filter(({ name }) => name !== pnode)).name;
    const create = (kind: string, template: string, more: object) =>
      op('INSTANCE_CREATE', { ...smallInstance(`${kind}${at}`, template), pnode, ...more });
    const ops = [
      create('mirrored', cluster.options.drbd ? 'drbd' : 'mirror', { snode }),
      create('shared', 'sharedfile', {}),
      knobs.chance(0.5)
        ? create('fixed', 'sharedfile', { beparams: { maxmem: 256, minmem: 256, always_failover: true } })
        : create('suspended', 'sharedfile', { tags: [suspend_tag] }),
    ];
    acts.perform({ do: 'submit', request: `partial-guests-${at}`, ops });
  }
  await settle(cluster, acts);
}

async function strike(
  cluster: SimCluster,
  acts: Acts,
  faulty: readonly string[],
  { fault, ending }: Episode,
): Promise<void> {
  for (const host of faulty) acts.perform({ do: 'partial-fault', host, fault });
  acts.perform({ do: 'drill-partial' });
  for (const host of faulty) {
    if (ending === 'reboot') acts.perform({ do: 'power-off', host });
    while (ending === 'crash' && acts.perform({ do: 'end-guest', host }));
  }
  await cluster.run(2_000);
  for (const host of faulty) acts.perform({ do: 'power-on', host });
}

async function playEpisode(cluster: SimCluster, acts: Acts, knobs: Knobs, episode: Episode): Promise<void> {
  const { fault, ending, hosts } = episode;
  const busy_first = cluster.hosts
    .map(({ name, kernel }) => ({ name, rank: knobs.random() + Math.min(1, kernel?.guests.size ?? 0) }))
    .sort((a, b) => b.rank - a.rank);
  const faulty = busy_first.slice(0, { one: 1, two: 2, all: Infinity }[hosts]).map(({ name }) => name);
  cluster.note('run', `${fault} on ${faulty.join(', ')}, ending: ${ending}`);
  await strike(cluster, acts, faulty, episode);
  await cluster.run(watch_ms);
  await cluster.until('the verdict', watch_ms, () => cluster.partial_failures.idle);
  await wholeMillisecond(cluster);
  acts.perform({ do: 'mend' });
  await settle(cluster, acts);
}

/**
 * Plays each fault once.
 * @throws Breach if an oracle is violated.
 */
export async function runPartialFailures(
  seed: number,
  turn: Turn,
  trace: Trace = new Trace(),
): Promise<void> {
  const knobs = new Knobs(seed ^ partial_salt);
  const options = quietOptions(seed, knobs.integer(3, 5), turn, trace);
  const habits = { ...options.habits, late_writes: 0, has_bridges: true };
  const cluster = new SimCluster({ ...options, habits, drbd: seed % 3 === 0 });
  await cluster.found();
  await cluster.joinAll();
  await wholeMillisecond(cluster);
  await cluster.run(5_000);
  const acts = new Acts(cluster);
  await createGuests(cluster, acts, knobs);
  const episodes: readonly Episode[] = [
    ...partial_faults.toReversed().map((fault): Episode => {
      const may_be_two = cluster.hosts.length > 3 && fault !== 'guests-die' && fault !== 'wrong-vlan';
      const ending = cutsOff(fault) ? null : 'crash';
      return { fault, ending, hosts: may_be_two && (cutsOff(fault) || knobs.chance(0.5)) ? 'two' : 'one' };
    }),
    { fault: 'no-bridge', ending: 'reboot', hosts: 'one' },
    { fault: 'launch-fails', ending: 'reboot', hosts: 'one' },
    { fault: knobs.pick(['no-carrier', 'wrong-vlan'] as const), ending: null, hosts: 'all' },
  ];
  for (const episode of episodes) {
    await wholeMillisecond(cluster);
    await cluster.run(rest_ms);
    await playEpisode(cluster, acts, knobs, episode);
  }
}
