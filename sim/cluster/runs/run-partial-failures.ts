/**
 * A run with hosts that are only partly broken, and no other faults. It checks oracle O36: if a guest that is
 * eligible for failover could work on some host, it soon does. It is restarted only if it cannot migrate, it
 * never returns to a host that it has left, and it stays where it is if no host is better or its repair is
 * suspended.
 */
import { suspend_tag } from '../../../src/config/ha/protected.ts';
import { Knobs } from '../../kit/knobs.ts';
import { Trace } from '../../kit/trace.ts';
import { Acts } from '../acts.ts';
import { SimCluster } from '../cluster.ts';
import type { SimGuest } from '../host/kernel.ts';
import { type PartialFault, partial_faults } from '../host/partial-faults.ts';
import { smallInstance } from '../recipes/instances.ts';
import { op } from '../recipes/recipe.ts';
import type { Turn } from '../virtual-time.ts';
import { quietOptions } from './quiet-cluster.ts';
import { settle } from './run-seed.ts';

const partial_salt = 0x9a27;
const poll_ms = 250;
/**
 * The time within which a guest must work again. The longer limit applies to a guest that has lost its
 * network and cannot migrate.
 */
const repair_ms = 60_000;
const restart_ms = 75_000;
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

/**
 * What the oracle knows of a guest. It is taken from the hosts, and from the configuration before the fault.
 */
interface Watched {
  readonly uuid: string;
  readonly name: string;
  /** Whether it is on a faulty host, and repair may move it to a host that works. */
  readonly must_move: boolean;
  readonly limit_ms: number;
  /** The hosts on which it has run, in order. */
  readonly path: string[];
}

const cutsOff = (fault: PartialFault): boolean => fault === 'no-carrier' || fault === 'wrong-vlan';

const wholeMillisecond = (cluster: SimCluster): Promise<unknown> =>
  cluster.run(Math.ceil(cluster.time.now_ms) - cluster.time.now_ms);

const runningGuests = ({ hosts }: SimCluster): readonly (readonly [string, SimGuest])[] =>
  hosts.flatMap(({ name, kernel }) =>
    [...(kernel?.guests.values() ?? [])].filter(({ running }) => running).map((one) => [name, one] as const),
  );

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

function watchGuests(
  cluster: SimCluster,
  faulty: readonly string[],
  fault: PartialFault,
): readonly Watched[] {
  const { state } = cluster.leader()!.member;
  return runningGuests(cluster).map(([host, { guest }]) => {
    const replicas = state.get('disks', guest.disks[0]!.uuid)?.mirror?.nodes;
    const possible =
      replicas?.map((uuid) => state.get('nodes', uuid)!.name) ?? cluster.hosts.map(({ name }) => name);
    // A mirrored guest that has just started writes only to its local replica, until the other one has caught
    // up. If it dies first, it cannot move.
    const runs_alone = replicas !== undefined && fault === 'guests-die';
    const has_refuge = !runs_alone && possible.some((name) => !faulty.includes(name));
    return {
      uuid: guest.uuid,
      name: guest.name,
      must_move: faulty.includes(host) && has_refuge && !guest.name.startsWith('suspended'),
      limit_ms: cutsOff(fault) && guest.name.startsWith('fixed') ? restart_ms : repair_ms,
      path: [host],
    };
  });
}

async function strike(
  cluster: SimCluster,
  acts: Acts,
  faulty: readonly string[],
  { fault, ending }: Episode,
): Promise<void> {
  for (const host of faulty) {
    acts.perform({ do: 'partial-fault', host, fault });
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
  const guests = watchGuests(cluster, faulty, fault);
  const lastEvidence = (uuid: string) =>
    cluster.leader()?.member.state.get('instances', uuid)?.owner_log.at(-1)?.evidence.kind;
  const began_ms = cluster.time.now_ms;
  await strike(cluster, acts, faulty, episode);
  while (cluster.time.now_ms - began_ms < watch_ms) {
    await cluster.run(poll_ms);
    for (const { uuid, name, must_move, limit_ms, path } of guests) {
      const [host] = cluster.oracles.hostsRunning(uuid);
      const fail = (what: string): void =>
        cluster.fail(`O36: ${name} ${what} (${fault} on ${faulty}; it ran on ${path})`);
      if (host !== undefined && host !== path.at(-1)) {
        if (path.includes(host)) fail(`has moved back to ${host}`);
        // Repair cannot know in advance that guests die on the next host too.
        const may_try = fault === 'guests-die' && faulty.includes(path[0]!) && !name.startsWith('suspended');
        if (!must_move && !may_try) fail(`has moved to ${host} without need`);
        if (cutsOff(fault) && !name.startsWith('fixed') && lastEvidence(uuid) !== 'migrated')
          fail('was restarted, although it could migrate');
        path.push(host);
      }
      const works = host !== undefined && !faulty.includes(host);
      if (must_move && !works && cluster.time.now_ms - began_ms > limit_ms)
        fail(`does not work after ${limit_ms / 1000} s, although a host could run it`);
    }
  }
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
