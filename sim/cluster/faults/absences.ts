/**
 * Faults in which a host is unreachable for longer than the failover timeout while it runs guests that are
 * not HA-managed. A host does not stop such guests when its lease expires, so they can fail over only after a
 * power-off, a reboot or a manual fence confirmation. The other faults (faults.ts) are too short to test
 * this, and most of their guests are HA-managed.
 */
import type { OpInput } from '../../../src/config/model.ts';
import { Knobs } from '../../kit/knobs.ts';
import { type Acts, waysBetween } from '../acts.ts';
import type { SimCluster } from '../cluster.ts';
import type { SimHost } from '../host/sim-host.ts';
import { suspend_tag } from '../workload/workload.ts';

const absence_salt = 0xabce;
const guests = ['bare1', 'bare2', 'bare3'] as const;
const mean_pause_ms = 40_000;

export class Absences {
  readonly #cluster: SimCluster;
  readonly #acts: Acts;
  readonly #knobs: Knobs;
  readonly #failover_timeout_ms: number;
  #on = false;
  #requests = 0;

  constructor(cluster: SimCluster, acts: Acts, failover_timeout_ms: number) {
    this.#cluster = cluster;
    this.#acts = acts;
    this.#knobs = new Knobs(cluster.options.seed ^ absence_salt);
    this.#failover_timeout_ms = failover_timeout_ms;
  }

  start(): void {
    this.#on = true;
    for (const name of guests) {
      this.#submit({
        OP_ID: 'OP_INSTANCE_CREATE',
        mode: 'create',
        instance_name: name,
        disk_template: 'diskless',
        disks: [],
        nics: [{}],
        beparams: { maxmem: 256, minmem: 256 },
        no_install: true,
        tags: [suspend_tag],
      });
      this.#resumeRepair(name);
    }
    this.#next();
  }

  /**
   * Removes the tag that suspends repair. Automatic repair then covers the guest, but it stays
   * non-HA-managed, because that is decided when a guest is assigned to its host.
   */
  #resumeRepair(name: string): void {
    this.#acts.after(this.#knobs.range(8_000, 20_000), () =>
      this.#submit({ OP_ID: 'OP_TAGS_DEL', kind: 'instance', name, tags: [suspend_tag] }),
    );
  }

  /**
   * Restarts a guest so that it is not HA-managed. A guest that has failed over in the meantime is HA-managed
   * on its new host.
   */
  #unguard(name: string): void {
    this.#submit(
      { OP_ID: 'OP_TAGS_SET', kind: 'instance', name, tags: [suspend_tag] },
      { OP_ID: 'OP_INSTANCE_REBOOT', instance_name: name, reboot_type: 'full', shutdown_timeout: 2 },
    );
    this.#resumeRepair(name);
  }

  stop(): void {
    this.#on = false;
  }

  #next(): void {
    this.#acts.after(this.#knobs.exponential(mean_pause_ms), () => {
      if (!this.#on) return;
      const host = this.#victim();
      if (host !== null) this.#goesAway(host);
      this.#unguard(this.#knobs.pick(guests));
      this.#next();
    });
  }

  /** Picks the host of one of the test guests. Returns null if that host is off or is the leader. */
  #victim(): SimHost | null {
    const leader = this.#cluster.leader();
    const state = leader?.member.state;
    const name = this.#knobs.pick(guests);
    const owner = state?.list('instances').find((one) => one.name === name)?.owner.node ?? '';
    const host = this.#cluster.hosts.find((one) => one.name === state?.get('nodes', owner)?.name);
    return host?.power === true && host !== leader?.host ? host : null;
  }

  #goesAway(host: SimHost): void {
    const back_ms = this.#failover_timeout_ms * this.#knobs.range(0.8, 4);
    this.#cluster.marks.hit('fault: host away for long');
    if (this.#knobs.chance(0.4)) this.#isOff(host, back_ms);
    else this.#isCutOff(host, back_ms);
  }

  /**
   * Powers the host off. While it is off, an operator confirms that on a random other host, up to two times.
   */
  #isOff(host: SimHost, back_ms: number): void {
    const { name } = host;
    this.#acts.perform({ do: 'power-off', host: name });
    this.#acts.after(back_ms, () => this.#acts.perform({ do: 'power-on', host: name }));
    for (let confirmations = this.#knobs.integer(0, 2); confirmations > 0; confirmations -= 1)
      this.#acts.after(this.#knobs.range(0, back_ms), () => {
        const by = this.#knobs.pick(this.#cluster.hosts).name;
        if (this.#on && !host.power && by !== name) this.#acts.perform({ do: 'vouch', host: by, node: name });
      });
  }

  #isCutOff({ name }: SimHost, back_ms: number): void {
    const others = this.#cluster.hosts.filter((host) => host.name !== name).map((host) => host.name);
    const ways = waysBetween(name, others);
    this.#acts.perform({ do: 'cut', ways });
    this.#acts.after(back_ms, () => {
      if (this.#on) this.#acts.perform({ do: 'heal', ways });
    });
  }

  #submit(...ops: readonly OpInput[]): void {
    if (!this.#on) return;
    this.#requests += 1;
    this.#acts.perform({ do: 'submit', request: `absence-${this.#requests}`, ops });
  }
}
