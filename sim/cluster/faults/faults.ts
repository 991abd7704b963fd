/**
 * Injects the random faults of a run, each kind at its own rate (fault-knobs.ts). Every fault ends by itself
 * or through {@link Faults.healAll}. The exception is the loss of a majority (disaster.ts), after which no
 * other fault is injected.
 */

import { known_levels } from '../../../src/config/levels.ts';
import { Knobs } from '../../kit/knobs.ts';
import type { Acts } from '../acts.ts';
import type { SimCluster } from '../cluster.ts';
import type { SimHost } from '../host/sim-host.ts';
import { Ambushes } from './ambushes.ts';
import { startCephFaults } from './ceph-faults.ts';
import { startClockFaults } from './clock-faults.ts';
import { startCloneFaults } from './clone-faults.ts';
import { CopyFaults } from './copy-faults.ts';
import { Disaster } from './disaster.ts';
import { DiskFaults } from './disk-faults.ts';
import type { FaultKind, FaultKnobs } from './fault-knobs.ts';
import { FaultScene } from './fault-scene.ts';
import { startHostChanges } from './host-change-faults.ts';
import { cutOff, flap, loseLeaderAnd, oneWay, partition, swizzle } from './link-faults.ts';
import { armMidway, armPowerMidway, strikeStartMidway } from './midway-faults.ts';
import { startMissingAgents } from './missing-agent-faults.ts';
import { startNetworkFailures } from './network-faults.ts';
import { breakHost } from './partial-host-faults.ts';
import { startReloads } from './reload-faults.ts';
import { spoilReplica } from './replica-faults.ts';
import { shutDownHosts } from './shutdown-faults.ts';
import { stallStorage } from './stalled-storage-faults.ts';
import { stall, testWatchdogs } from './stalls.ts';

const hour_ms = 3_600_000;
const stall_salt = 0x57a1;
const copy_salt = 0xc0b1;
const replica_salt = 0x01d5;
const storage_salt = 0x4a96;
const partial_salt = 0x9a26;
const shutdown_salt = 0x5d06;

export class Faults {
  readonly #scene: FaultScene;
  readonly #settings: FaultKnobs;
  readonly #disks: DiskFaults;
  readonly #copies: CopyFaults;
  readonly #disaster: Disaster;
  readonly #ambushes: Ambushes;

  constructor(cluster: SimCluster, acts: Acts, settings: FaultKnobs) {
    this.#scene = new FaultScene(cluster, acts);
    this.#settings = settings;
    this.#disks = new DiskFaults(this.#scene);
    this.#copies = new CopyFaults(this.#scene);
    this.#disaster = new Disaster(this.#scene);
    this.#ambushes = new Ambushes(this.#scene);
  }

  get scene(): FaultScene {
    return this.#scene;
  }

  set onLost(tell: (host: SimHost) => void) {
    this.#scene.onLost = tell;
  }

  set onDisaster(tell: () => void) {
    this.#scene.onDisaster = tell;
  }

  /** @param duration_ms The duration of the run. */
  start(duration_ms: number): void {
    const { acts, knobs, cluster } = this.#scene;
    const { seed, habits } = cluster.options;
    const { every_ms, calm, disaster } = this.#settings;
    this.#scene.on = true;
    for (const [kind, mean_ms] of every_ms) this.#repeat(knobs, mean_ms, () => this.#happen(kind));
    // The following faults use separate random generators, so that they do not change the other faults of a
    // seed.
    const stalls = new Knobs(seed ^ stall_salt);
    if (habits.watchdog_ms !== undefined) {
      testWatchdogs(this.#scene, stalls);
      this.#repeat(stalls, calm * stalls.range(30_000, 100_000), () => stall(this.#scene, stalls));
    }
    startReloads(this.#scene, calm);
    startNetworkFailures(this.#scene, calm);
    startMissingAgents(this.#scene, calm);
    const copies = new Knobs(seed ^ copy_salt);
    if (copies.chance(0.5))
      this.#repeat(copies, calm * copies.range(20_000, 100_000), () => this.#copies.strike(copies));
    const replicas = new Knobs(seed ^ replica_salt);
    // Replicas are replaced by outdated copies only in runs that keep their majority. A cluster recovery can
    // lose the counters by which such a copy is detected.
    if (disaster === null && replicas.chance(0.5))
      this.#repeat(replicas, calm * replicas.range(20_000, 100_000), () =>
        spoilReplica(this.#scene, replicas),
      );
    const storage = new Knobs(seed ^ storage_salt);
    if (storage.chance(0.4))
      this.#repeat(storage, calm * storage.range(30_000, 120_000), () => stallStorage(this.#scene, storage));
    const partial = new Knobs(seed ^ partial_salt);
    if (partial.chance(0.4))
      this.#repeat(partial, calm * partial.range(20_000, 100_000), () => breakHost(this.#scene, partial));
    const shutdowns = new Knobs(seed ^ shutdown_salt);
    if (shutdowns.chance(0.5))
      this.#repeat(shutdowns, calm * shutdowns.range(20_000, 80_000), () =>
        shutDownHosts(this.#scene, shutdowns),
      );
    startClockFaults(this.#scene, (own, mean_ms, strike) => this.#repeat(own, calm * mean_ms, strike));
    startCephFaults(this.#scene);
    startHostChanges(this.#scene, this.#settings);
    startCloneFaults(this.#scene, this.#settings);
    if (disaster !== null)
      acts.after(disaster * duration_ms, () => {
        if (this.#scene.on) this.#disaster.strike(this.#disks.damaged);
      });
  }

  /** Stops injecting faults, and ends the current ones. */
  healAll(): void {
    this.#scene.on = false;
    this.#scene.acts.healAll();
  }

  #repeat(knobs: Knobs, mean_ms: number, strike: () => void): void {
    this.#scene.acts.after(knobs.exponential(mean_ms), () => {
      if (!this.#scene.on) return;
      strike();
      this.#repeat(knobs, mean_ms, strike);
    });
  }

  #victim(): SimHost {
    const { cluster, knobs } = this.#scene;
    const leader = cluster.leader()?.host;
    // Prefer hosts that run guests, because a fault on an idle host tests little.
    const busy = cluster.hosts.filter((host) => (host.kernel?.guests.size ?? 0) > 0);
    const other = knobs.pick(busy.length > 0 && knobs.chance(0.5) ? busy : cluster.hosts);
    return knobs.chance(this.#settings.at_leader) && leader !== undefined ? leader : other;
  }

  #happen(kind: FaultKind): void {
    const host = this.#victim();
    const { name } = host;
    const scene = this.#scene;
    const { acts, knobs } = scene;
    const { marks } = scene.cluster;
    const most_ms = this.#settings.most_keeper_freeze_ms;
    switch (kind) {
      case 'power':
        if (!acts.perform({ do: 'power-off', host: name })) return;
        scene.onLost(host);
        marks.hit('fault: power cut');
        scene.later(1_000 + knobs.exponential(15_000, 90_000), { do: 'power-on', host: name });
        return;
      case 'agent-crash':
        acts.perform({ do: 'kill-agent', host: name });
        marks.hit('fault: agent crash');
        return;
      case 'keeper-crash':
        acts.perform({ do: 'kill-keeper', host: name });
        marks.hit('fault: keeper crash');
        return;
      case 'agent-freeze':
        acts.perform({ do: 'freeze-agent', host: name, ms: scene.duration() });
        marks.hit('fault: agent frozen');
        return;
      case 'keeper-freeze':
        acts.perform({ do: 'freeze-keeper', host: name, ms: Math.min(scene.duration(), most_ms) });
        marks.hit('fault: keeper frozen');
        return;
      case 'host-freeze':
        acts.perform({ do: 'freeze-host', host: name, ms: Math.min(scene.duration(), most_ms) });
        marks.hit('fault: host frozen');
        return;
      case 'cut-off':
        cutOff(scene, host);
        return;
      case 'one-way':
        oneWay(scene, host);
        return;
      case 'partition':
        partition(scene);
        return;
      case 'flap':
        flap(scene, host);
        return;
      case 'slow-disk':
        acts.perform({ do: 'slow-disk', host: name, times: knobs.integer(5, 300) });
        marks.hit('fault: slow disk');
        scene.later(scene.duration(), { do: 'slow-disk', host: name, times: 1 });
        return;
      case 'slow-network':
        acts.perform({
          do: 'delays',
          delays: { least_ms: knobs.integer(1, 50), mean_ms: knobs.integer(5, 300) },
        });
        marks.hit('fault: slow network');
        scene.later(scene.duration(), { do: 'delays', delays: null });
        return;
      case 'guest-death':
        if (acts.perform({ do: 'end-guest', host: name })) marks.hit('fault: guest died');
        return;
      case 'transfer':
        if (acts.perform({ do: 'transfer', host: name })) marks.hit('fault: lead moved');
        return;
      case 'leader-and-host':
        loseLeaderAnd(scene);
        return;
      case 'midway':
        armMidway(scene);
        return;
      case 'ambush':
        this.#ambushes.lay();
        return;
      case 'shut-down':
        acts.perform({ do: 'shut-down', host: name });
        scene.later(1_000 + knobs.exponential(15_000, 90_000), { do: 'power-on', host: name });
        marks.hit('fault: host shut down');
        return;
      case 'ailing':
        acts.perform({ do: 'ail', host: name, text: 'a disk fails' });
        scene.later(10 * scene.duration(), { do: 'ail', host: name, text: '' });
        marks.hit('fault: host ails');
        return;
      case 'stuck-board':
        acts.perform({ do: 'board', host: name, stuck: true });
        scene.later(10 * scene.duration(), { do: 'board', host: name, stuck: false });
        marks.hit('fault: stuck board');
        return;
      case 'odd-clock': {
        const { clock_rate: rate } = host;
        // The clock's rate changes by up to 3%, which is more than the allowed drift. The additional safety
        // margin of leases covers that, provided that the wrong clock is detected.
        acts.perform({ do: 'clock-rate', host: name, rate: rate * knobs.range(0.97, 1.03) });
        acts.after(10 * scene.duration(), () => acts.perform({ do: 'clock-rate', host: name, rate }));
        marks.hit('fault: odd clock');
        return;
      }
      case 'user-shutdown':
        if (acts.perform({ do: 'shut-guest', host: name })) marks.hit('fault: guest shut down from within');
        return;
      case 'power-midway':
        armPowerMidway(scene, host);
        return;
      case 'start-midway':
        strikeStartMidway(scene, host, most_ms);
        return;
      case 'old-version':
        // This fault is kept rare: the host is unusable until the fault ends, and its agent rereads the Raft
        // log repeatedly.
        if (host.member === null || !knobs.chance(0.1)) return;
        acts.perform({ do: 'install', host: name, level: known_levels.oldest });
        scene.later(scene.duration(), { do: 'install', host: name, level: known_levels.newest });
        return;
      case 'swizzle':
        swizzle(scene);
        return;
      case 'clock-step':
        acts.perform({ do: 'step-clock', host: name, ms: knobs.integer(-hour_ms, hour_ms) });
        marks.hit('fault: wall clock set');
        return;
      case 'disk-full':
        this.#disks.full(host);
        return;
      case 'disk-errors':
        this.#disks.errors(host);
        return;
      case 'disk-rot':
        this.#disks.rot(host);
        return;
      case 'store-errors':
        this.#disks.storeErrors(host);
        return;
      case 'store-full':
        this.#disks.storeFull(host);
        return;
      default:
        kind satisfies never;
    }
  }
}
