/**
 * Hosts that are away for longer than T, with guests on them that no keeper ends: only power, a boot or a
 * word frees those. The other faults (faults.ts) are too short for that, and most guests are guarded.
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
  readonly #horizon_ms: number;
  #on = false;
  #requests = 0;

  constructor(cluster: SimCluster, acts: Acts, horizon_ms: number) {
    this.#cluster = cluster;
    this.#acts = acts;
    this.#knobs = new Knobs(cluster.options.seed ^ absence_salt);
    this.#horizon_ms = horizon_ms;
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
      this.#inCareAgain(name);
    }
    this.#next();
  }

  /** Repair takes care of it from then on, and its keeper knows nothing of that. */
  #inCareAgain(name: string): void {
    this.#acts.after(this.#knobs.range(8_000, 20_000), () =>
      this.#submit({ OP_ID: 'OP_TAGS_DEL', kind: 'instance', name, tags: [suspend_tag] }),
    );
  }

  /** One that was started elsewhere meanwhile is guarded there. */
  #unguard(name: string): void {
    this.#submit(
      { OP_ID: 'OP_TAGS_SET', kind: 'instance', name, tags: [suspend_tag] },
      { OP_ID: 'OP_INSTANCE_REBOOT', instance_name: name, reboot_type: 'full', shutdown_timeout: 2 },
    );
    this.#inCareAgain(name);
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

  /** Of one of those guests. */
  #victim(): SimHost | null {
    const leader = this.#cluster.leader();
    const state = leader?.member.state;
    const name = this.#knobs.pick(guests);
    const owner = state?.list('instances').find((one) => one.name === name)?.owner.node ?? '';
    const host = this.#cluster.hosts.find((one) => one.name === state?.get('nodes', owner)?.name);
    return host?.power === true && host !== leader?.host ? host : null;
  }

  #goesAway(host: SimHost): void {
    const back_ms = this.#horizon_ms * this.#knobs.range(0.8, 4);
    this.#cluster.marks.hit('fault: host away for long');
    if (this.#knobs.chance(0.4)) this.#isOff(host, back_ms);
    else this.#isCutOff(host, back_ms);
  }

  /** And a person who has looked says so, somewhere, once or more often. */
  #isOff(host: SimHost, back_ms: number): void {
    const { name } = host;
    this.#acts.perform({ do: 'power-off', host: name });
    this.#acts.after(back_ms, () => this.#acts.perform({ do: 'power-on', host: name }));
    for (let words = this.#knobs.integer(0, 2); words > 0; words -= 1)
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
