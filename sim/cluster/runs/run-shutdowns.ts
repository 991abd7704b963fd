/**
 * A simulator run with planned shutdowns in a cluster in which nothing else goes wrong, so that the rules can
 * be strict. It checks oracle O27: no guest is paused, stalled or killed, a shutdown of the cluster stops
 * guests in reverse start order and keeps both replicas in sync, and all guests run again afterwards. One
 * host then loses power, and oracle O16 checks that its guests fail over in time.
 */
import type { DiskMirror } from '../../../src/config/model.ts';
import { Knobs } from '../../kit/knobs.ts';
import { Trace } from '../../kit/trace.ts';
import { Acts } from '../acts.ts';
import { SimCluster } from '../cluster.ts';
import type { SimGuest } from '../host/kernel.ts';
import type { SimHost } from '../host/sim-host.ts';
import { smallInstance } from '../recipes/instances.ts';
import { op } from '../recipes/recipe.ts';
import type { Turn } from '../virtual-time.ts';
import { quietOptions } from './quiet-cluster.ts';
import { settle } from './run-seed.ts';

const shutdown_salt = 0x5d07;
const poll_ms = 100;
/**
 * The longest allowed stall of a guest. It is below the 2 s that a secondary causes if it vanishes without
 * notice.
 */
const max_stall_ms = 1_500;
/** Long enough for guests on the remaining hosts to be paused, if the shutdown were going to cause that. */
const outage_ms = 30_000;
const ways = ['cluster', 'together', 'in turn'] as const;

/** Watches all guests until it is stopped. */
class GuestWatch {
  readonly #cluster: SimCluster;
  readonly #seen = new Set<SimGuest>();
  readonly #stalled_since_ms = new Map<SimGuest, number>();
  readonly #is_ordered: boolean;
  #on = true;

  constructor(cluster: SimCluster, is_ordered: boolean) {
    this.#cluster = cluster;
    this.#is_ordered = is_ordered;
    this.#look();
  }

  stop(): void {
    this.#on = false;
  }

  #look(): void {
    if (!this.#on) return;
    const { hosts, time } = this.#cluster;
    for (const { kernel } of hosts)
      for (const guest of kernel?.guests.values() ?? []) if (guest.running) this.#seen.add(guest);
    for (const guest of this.#seen) {
      const wrong = this.#wrong(guest);
      if (wrong !== null) this.#cluster.fail(`O27: ${guest.guest.name} ${wrong} during a planned shutdown`);
    }
    time.after(poll_ms, () => this.#look());
  }

  #wrong(guest: SimGuest): string | null {
    const { time } = this.#cluster;
    if (guest.powered_off || guest.sending !== null) return null;
    if (!guest.running) return 'was paused or killed';
    const is_last = guest.guest.name.startsWith('base');
    if (
      this.#is_ordered &&
      is_last &&
      guest.asked &&
      [...this.#seen].some((one) => one.running && !one.guest.name.startsWith('base'))
    )
      return 'was shut down before a guest with a lower priority';
    if (!this.#cluster.stalls(guest)) this.#stalled_since_ms.delete(guest);
    else if (!this.#stalled_since_ms.has(guest)) this.#stalled_since_ms.set(guest, time.now_ms);
    return time.now_ms - (this.#stalled_since_ms.get(guest) ?? Infinity) > max_stall_ms
      ? 'was stalled'
      : null;
  }
}

async function createGuests(cluster: SimCluster, acts: Acts, knobs: Knobs): Promise<void> {
  const replicated = cluster.options.drbd ? 'drbd' : 'mirror';
  for (const [at, { name: pnode }] of cluster.hosts.entries()) {
    const snode = knobs.pick(cluster.hosts.filter(({ name }) => name !== pnode)).name;
    const tags = ['skein:priority:5'];
    const other = knobs.pick(['file', 'sharedfile'] as const);
    const [mirrored, single] = knobs.chance(0.5) ? ['web', 'base'] : ['base', 'web'];
    const create = (kind: string, template: string, more: object) =>
      op('INSTANCE_CREATE', {
        ...smallInstance(`${kind}${at}`, template),
        pnode,
        ...(kind === 'base' && { tags }),
        ...more,
      });
    const ops = [create(mirrored, replicated, { snode }), create(single, other, {})];
    acts.perform({ do: 'submit', request: `shutdown-guests-${at}`, ops });
  }
  await settle(cluster, acts);
}

async function shutDown(
  cluster: SimCluster,
  acts: Acts,
  knobs: Knobs,
  way: (typeof ways)[number],
): Promise<readonly SimHost[]> {
  const order = cluster.hosts.map((host) => ({ host, rank: knobs.random() })).sort((a, b) => a.rank - b.rank);
  const count = way === 'cluster' || knobs.chance(0.4) ? order.length : knobs.integer(1, order.length);
  const hosts = order.slice(0, count).map(({ host }) => host);
  const allOff = (some: readonly SimHost[]) =>
    cluster.until('the hosts to be off', 120_000, () => some.every(({ power }) => !power));
  const callers = way === 'cluster' && knobs.chance(0.5) ? hosts.slice(0, 1) : hosts;
  for (const host of callers) {
    if (way === 'cluster')
      acts.perform({ do: 'cluster-shutdown', host: host.name, timeout_s: 60, back_ms: 0 });
    else acts.perform({ do: 'planned-shutdown', host: host.name });
    if (way === 'in turn') await allOff([host]);
    await cluster.run(knobs.integer(1, way === 'in turn' ? 15_000 : 300));
    await wholeMillisecond(cluster);
  }
  await allOff(hosts);
  return hosts;
}

/** Advances to the next whole millisecond, because actions must happen on one. */
const wholeMillisecond = (cluster: SimCluster): Promise<unknown> =>
  cluster.run(Math.ceil(cluster.time.now_ms) - cluster.time.now_ms);

async function playEpisode(
  cluster: SimCluster,
  acts: Acts,
  knobs: Knobs,
  way: (typeof ways)[number],
): Promise<void> {
  const { state } = cluster.leader()!.member;
  const guests = state.list('instances').map(({ uuid }) => uuid);
  const needsResync = (mirror: DiskMirror | undefined): boolean =>
    mirror !== undefined && (cluster.options.drbd ? mirror.in_sync.length === 1 : mirror.even !== true);
  const states = cluster.members().map(({ member }) => member.state);
  const watch = new GuestWatch(cluster, way === 'cluster');
  const off = await shutDown(cluster, acts, knobs, way);
  if (off.length < cluster.hosts.length) await cluster.run(outage_ms);
  watch.stop();
  // The leader may have been the first host to switch off, so its state can lack the last entries.
  const latest = states.reduce((a, b) => (b.index > a.index ? b : a));
  if (way === 'cluster' && latest.list('disks').some(({ mirror }) => needsResync(mirror)))
    cluster.fail('O27: a replica needs a resync, although its guest was shut down first');
  for (const { name } of off.toSorted(() => knobs.random() - 0.5)) {
    await wholeMillisecond(cluster);
    acts.perform({ do: 'power-on', host: name });
    await cluster.run(knobs.pick([1, 3_000, 40_000]));
  }
  const runs = (uuid: string): boolean => cluster.oracles.hostsRunning(uuid).size > 0;
  if (
    !(await cluster.run(
      20_000,
      () => guests.every(runs) && cluster.members().length === cluster.hosts.length,
    ))
  )
    cluster.fail('O27: a guest is still down 20 s after all hosts have returned');
  await cluster.run(knobs.integer(5_000, 15_000));
  const nodes = cluster.leader()?.member.state.list('nodes') ?? [];
  const marked = nodes.find(({ drained, disarmed, health }) => drained || disarmed || health !== 'member');
  if (marked) cluster.fail(`O27: ${marked.name} is not in full service after its return`);
  await wholeMillisecond(cluster);
  acts.perform({ do: 'drill-host', host: knobs.pick(cluster.hosts).name });
  await cluster.until('the end of the drill', 120_000, () => cluster.repairs.idle);
  // The drill of a host without guests ends at once. Its peers must notice the loss before the next episode.
  await cluster.run(5_000);
  await wholeMillisecond(cluster);
  acts.perform({ do: 'mend' });
  await settle(cluster, acts);
}

/**
 * Plays each way of shutting down once.
 * @throws Breach if an oracle is violated.
 */
export async function runShutdowns(seed: number, turn: Turn, trace: Trace = new Trace()): Promise<void> {
  const knobs = new Knobs(seed ^ shutdown_salt);
  const options = quietOptions(seed, knobs.integer(3, 6), turn, trace);
  const cluster = new SimCluster({
    ...options,
    habits: { ...options.habits, late_writes: 0 },
    candidate_pool_size: knobs.pick([3, 5]),
    drbd: seed % 3 === 0,
  });
  await cluster.found();
  await cluster.joinAll();
  await wholeMillisecond(cluster);
  await cluster.run(5_000);
  const acts = new Acts(cluster);
  await createGuests(cluster, acts, knobs);
  for (const way of ways) {
    await wholeMillisecond(cluster);
    cluster.note('run', `shutdown: ${way}`);
    await playEpisode(cluster, acts, knobs, way);
  }
}
