/**
 * One of two simulated clusters (sites) that replicate instances to each other. Its hosts also have a link to
 * the other site, and simulated operations for recovery points, which are the backups that the sites
 * exchange.
 */

import type { StateView } from '../../../src/config/api.ts';
import type { Instance, Job, OpInput } from '../../../src/config/model.ts';
import { instanceOf } from '../../../src/node/base/steps/types.ts';
import type { HostDrivers } from '../../../src/node/start/make-drivers.ts';
import { Trace } from '../../kit/trace.ts';
import { Acts } from '../acts.ts';
import { SimCluster } from '../cluster.ts';
import type { SimGuest } from '../host/kernel.ts';
import type { DriversDeps } from '../host/sim-drivers.ts';
import { quietOptions } from '../runs/quiet-cluster.ts';
import type { Turn, VirtualTime } from '../virtual-time.ts';
import type { SiteLink } from './link.ts';
import type { Copy, SiteOracle } from './oracle.ts';
import { PointStore, pointVerbs } from './point-verbs.ts';

export interface SharedParts {
  readonly turn: Turn;
  readonly time: VirtualTime;
  readonly trace: Trace;
  readonly link: SiteLink;
  readonly oracle: SiteOracle;
}

/** The name of the backup target for ordinary backups. All other backup targets hold recovery points. */
export const backup_target = 'nas';

export class SimSite {
  readonly name: string;
  readonly cluster: SimCluster;
  readonly acts: Acts;
  readonly store = new PointStore();
  peer: SimSite = this;
  readonly #shared: SharedParts;
  #last_state: StateView | undefined;
  #requests = 0;

  constructor(name: string, seed: number, shared: SharedParts) {
    const { time, turn } = shared;
    this.name = name;
    this.#shared = shared;
    const trace = new Trace(1, (line) => shared.trace.add(time.now_ms, name, line.replace(/^ *\d+ /, '')));
    this.cluster = new SimCluster({
      ...quietOptions(seed, 3, turn, trace),
      site: {
        time,
        peer: () => this.peer.cluster,
        adaptDrivers: (drivers, deps) => this.#adaptDrivers(drivers, deps),
        guestRuns: (guest) => this.#guestRuns(guest),
      },
    });
    this.acts = new Acts(this.cluster);
  }

  /** The newest state that any of its hosts has had. */
  get state(): StateView {
    for (const { member } of this.cluster.members())
      if (member.state.index >= (this.#last_state?.index ?? 0)) this.#last_state = member.state;
    return this.#last_state!;
  }

  copyOf({ uuid, name, disks }: Pick<Instance, 'uuid' | 'name' | 'disks'>): Copy {
    return { site: this.name, uuid, name, volumes: disks.map((disk) => `${this.name} ${disk}`) };
  }

  /** Submits a job with this op, and returns the ID of the request. */
  submit(op: OpInput): string {
    const request = `operator-${++this.#requests}`;
    this.acts.perform({ do: 'submit', request, ops: [op] });
    return request;
  }

  jobOf(request: string): Job | undefined {
    return this.state.list('jobs').find(({ request_id }) => request_id === request);
  }

  /** Lets time pass until the job has ended. It must succeed. */
  async finish(op: OpInput): Promise<void> {
    const request = this.submit(op);
    await this.cluster.until(`the end of ${op.OP_ID}`, 600_000, () =>
      Boolean(this.jobOf(request)?.end_timestamp),
    );
    const { status, ops } = this.jobOf(request)!;
    if (status !== 'success')
      this.cluster.fail(`O8: ${op.OP_ID} has failed without a fault: ${JSON.stringify(ops[0]!.result)}`);
    await this.cluster.run(0);
  }

  #guestRuns({ guest, running }: SimGuest): void {
    const disks = guest.disks.map(({ uuid }) => uuid);
    this.#shared.oracle.guestRuns(this.copyOf({ ...guest, disks }), running);
  }

  #adaptDrivers(drivers: HostDrivers, { kernel, proc, knobs }: DriversDeps): HostDrivers {
    const { link, oracle } = this.#shared;
    return {
      ...drivers,
      site_link: link.driver(this.name, kernel.host, proc),
      adaptActions: (real) => {
        const others = drivers.adaptActions!(real);
        const own = pointVerbs(others, {
          proc,
          knobs,
          oracle,
          here: this.store,
          there: this.peer.store,
          isCut: () => link.muted.size > 0,
          copyOf: (node, uuid) => this.copyOf(instanceOf(node, uuid)),
        });
        return {
          ...others,
          ...own,
          'backup.find': (node, args, ctx) =>
            (args.target === backup_target ? others : own)['backup.find']!(node, args, ctx),
          'backup.load': (node, args, ctx) => {
            if (args.target !== backup_target) return own['backup.load']!(node, args, ctx);
            oracle.restored(this.copyOf(instanceOf(node, args.instance)));
            return others['backup.load'](node, args, ctx);
          },
        };
      },
    };
  }
}
