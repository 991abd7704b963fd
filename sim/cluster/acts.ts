/**
 * Everything that is done to a simulated cluster from outside, as plain data: what breaks and mends, and what
 * clients ask for. Whoever decides (chance, a scenario, a recording) decides on acts; here and nowhere else
 * they happen. Guarantees: the same acts at the same times give the same run, whoever decided on them; what
 * chance an act needs is its own, so that leaving out one act moves the draws of no other.
 */

import { known_levels } from '../../src/config/levels.ts';
import type { OpInput } from '../../src/config/model.ts';
import { cluster_name, type SimCluster } from './cluster.ts';
import { readd, renumber } from './faults/host-changes.ts';
import type { CopyFault } from './host/mirror.ts';
import type { AbsenceCause } from './host/missing-agent.ts';
import type { PartialFault } from './host/partial-faults.ts';
import { changeReplica, type ReplicaChange } from './host/replica-ages.ts';
import type { SimHost } from './host/sim-host.ts';
import type { SlowVerb } from './host/slow-steps.ts';
import type { StorageFault } from './host/stalled-storage.ts';
import type { TimedKind } from './oracles/lifetimes.ts';
import { Clients } from './workload/clients.ts';
import { Registers } from './workload/registers.ts';

/** Hosts by name; `ways` are like `n1>n2 n2>n1`. */
export type Act =
  | {
      /**
       * `lose`: for good, its power comes back no more. `wipe`: the power goes, and all that the agent kept
       * but its key.
       */
      readonly do:
        | 'power-off'
        | 'shut-down'
        | 'power-on'
        | 'lose'
        | 'wipe'
        | 'kill-agent'
        | 'kill-keeper'
        | 'end-guest'
        | 'power-off-guest'
        | 'shut-guest';
      readonly host: string;
    }
  | {
      readonly do: 'freeze-agent' | 'freeze-keeper' | 'freeze-host';
      readonly host: string;
      readonly ms: number;
    }
  /** `poweroff` on the host, with the service's `node prepare-shutdown`. */
  | { readonly do: 'planned-shutdown'; readonly host: string }
  /** `skein cluster shutdown`. Each host is switched on again within `back_ms`, unless that is 0. */
  | {
      readonly do: 'cluster-shutdown';
      readonly host: string;
      readonly timeout_s: number;
      readonly back_ms: number;
    }
  /** SIGHUP for the keeper. The new agent needs so much longer than usual to start. */
  | { readonly do: 'reload'; readonly host: string; readonly ms: number }
  /** Its agent exits, and every new one fails for so long. */
  | { readonly do: 'agent-away'; readonly host: string; readonly ms: number; readonly cause: AbsenceCause }
  /** Its guests cannot be proven to be frozen for so long. */
  | { readonly do: 'block-freezes'; readonly host: string; readonly ms: number }
  /** No signal ends its guests for so long. */
  | { readonly do: 'block-kills'; readonly host: string; readonly ms: number }
  /** Its writes to DRBD peers arrive only after so long, and its connections stay. */
  | { readonly do: 'congest-drbd'; readonly host: string; readonly ms: number }
  | { readonly do: 'cut' | 'heal'; readonly ways: string }
  /**
   * The hosts, which are `all` or names with spaces between them, lose one of their two networks or get it
   * back.
   */
  | { readonly do: 'unplug' | 'plug'; readonly network: 'primary' | 'secondary'; readonly hosts: string }
  /** Times as long as usual: 1 is usual. */
  | { readonly do: 'slow-disk'; readonly host: string; readonly times: number }
  /** null: as at the beginning. */
  | { readonly do: 'delays'; readonly delays: { readonly least_ms: number; readonly mean_ms: number } | null }
  /** The device under the log fails at everything, or no more. */
  | { readonly do: 'disk-errors'; readonly host: string; readonly on: boolean }
  /** The log's disk has so many bytes left, 0: not even what its reserve would free; null: plenty. */
  | { readonly do: 'disk-room'; readonly host: string; readonly bytes: number | null }
  /** A bit of the log turns over: where, from 0 to 1. */
  | { readonly do: 'disk-rot'; readonly host: string; readonly at: number }
  /**
   * What its state image, or its journal of steps, lies on answers this at writes (and reads); null: works
   * again.
   */
  | {
      readonly do: 'store-fault';
      readonly host: string;
      readonly store: 'image' | 'journal';
      readonly code: 'EIO' | 'ENOSPC' | null;
    }
  /**
   * Its copies of mirrored disks answer writes with errors, or work again. `keeps`: they lose nothing that
   * they had.
   */
  | { readonly do: 'replicas'; readonly host: string; readonly change: ReplicaChange; readonly disk?: string }
  | ({ readonly do: 'copy-errors'; readonly host: string; readonly on: boolean } & Partial<CopyFault>)
  /** The storage of its mirrored replicas hangs or is full, or works again. */
  | { readonly do: 'stall-storage'; readonly host: string; readonly fault: StorageFault | null }
  /** Its starts report an error and leave the guest running, or work again. */
  | { readonly do: 'start-errors'; readonly host: string; readonly on: boolean }
  /** Guests do not work on it, or do again. */
  | { readonly do: 'partial-fault'; readonly host: string; readonly fault: PartialFault | null }
  /**
   * Its next lookup or removal of a missing volume, such as the one after a job, takes effect only after so
   * long.
   */
  | {
      readonly do: 'slow-volume';
      readonly host: string;
      readonly call: 'info' | 'remove';
      readonly ms: number;
    }
  /** Its management board says yes and switches nothing, or works again. */
  | { readonly do: 'board'; readonly host: string; readonly stuck: boolean }
  /** It begins to fail, and can tell; '': it is as good as new. */
  | { readonly do: 'ail'; readonly host: string; readonly text: string }
  /** The wall clock is set forward or back. */
  | { readonly do: 'step-clock'; readonly host: string; readonly ms: number }
  /** Its wall clock is wrong by so many years from now on, also after a reboot. 0 corrects it. */
  | { readonly do: 'wrong-clock'; readonly host: string; readonly years: number }
  /** The host issues a record that expires, by its own wall clock (oracles/lifetimes.ts). */
  | { readonly do: 'issue'; readonly host: string; readonly kind: TimedKind; readonly for_s: number }
  /** From now on its boot-time clock runs so many milliseconds in one of true time. */
  | { readonly do: 'clock-rate'; readonly host: string; readonly rate: number }
  /** Another version is installed, whose newest feature level is `level`, and its agent started. */
  | { readonly do: 'install'; readonly host: string; readonly level: number }
  /** Asks a host's agent to hand on the lead. */
  | { readonly do: 'transfer'; readonly host: string; readonly to?: string }
  /** By a client that asks again, elsewhere, until it is told which job its request is. */
  | {
      readonly do: 'submit';
      readonly request: string;
      readonly ops: readonly OpInput[];
      /** Asks this host only, and once. */
      readonly by?: string;
    }
  | { readonly do: 'cancel'; readonly request: string; readonly host: string }
  /** Has the job of a request wait at its next place to wait; null: lets it go on. */
  | { readonly do: 'hold'; readonly request: string; readonly host: string; readonly why: string | null }
  /** Clients read and change registers from now on, each so often on the average. */
  | { readonly do: 'registers'; readonly clients: number; readonly every_ms: number }
  /**
   * `skein cluster recover`, with the nodes that are said to be off; the same afterwards for one; and
   * `--follow`.
   */
  | { readonly do: 'recover'; readonly host: string; readonly off: readonly string[] }
  | { readonly do: 'word'; readonly host: string; readonly node: string }
  | { readonly do: 'follow'; readonly host: string }
  /** `skein node vouch-off`, typed on `host`. */
  | { readonly do: 'vouch'; readonly host: string; readonly node: string }
  /** `skein ha disarm` and `arm`. */
  | { readonly do: 'disarm'; readonly host: string; readonly for_s: number }
  | { readonly do: 'arm'; readonly host: string }
  /**
   * A new host, powered on and joined: the next by number. Or `again` the host of that name, which is in no
   * cluster.
   */
  | { readonly do: 'join'; readonly again?: string }
  /** The host has another IP address from now on. Its connections end, and its guests keep running. */
  | { readonly do: 'readdress'; readonly host: string; readonly ip: string }
  /**
   * A copy of its data directory boots as `HOST-copy`. That machine has an identity of its own, unless one is
   * given.
   */
  | { readonly do: 'clone'; readonly host: string; readonly machine_id?: string }
  | { readonly do: 'remove-clone'; readonly host: string }
  /** Its power goes, and its disks are in another machine when it is back. */
  | { readonly do: 'replace-machine'; readonly host: string }
  /** An operator records the hosts' new addresses. */
  | { readonly do: 'renumber' }
  /** As `wipe`. With `blank`, its replicas of mirrored disks lose their content too. */
  | { readonly do: 'reinstall'; readonly host: string; readonly blank?: boolean }
  /** Its data directory is copied; or its power goes, and that copy replaces the directory. */
  | { readonly do: 'back-up' | 'restore'; readonly host: string }
  /**
   * An operator gives the reinstalled host its former place, or tries to without confirming that it was off.
   */
  | { readonly do: 'readd'; readonly host: string; readonly unconfirmed?: boolean }
  /** From now on, steps with these verbs take so much longer on every host, and all others do not. */
  | { readonly do: 'slow-steps'; readonly verbs: readonly SlowVerb[]; readonly ms: number }
  /** Every host gets scripts for these hooks, such as `instance-start-pre`. */
  | { readonly do: 'hooks'; readonly hooks: readonly string[] }
  /** {@link SimCluster.setReliableStarts} */
  | { readonly do: 'reliable-starts'; readonly on: boolean }
  /** A host loses power or a guest crashes, and the repair must come in time (oracles/repair.ts). */
  | { readonly do: 'drill-host'; readonly host: string }
  | { readonly do: 'drill-guest'; readonly instance: string }
  /** {@link Acts.healAll} */
  | { readonly do: 'mend' };

type HostAct = Extract<Act, { readonly host: string }>;

/** When: whole milliseconds of virtual time since the beginning. */
export interface TimedAct {
  readonly at_ms: number;
  readonly act: Act;
  /** In an event of its own: what the act before it set off in the same millisecond has gone on a little. */
  readonly apart?: true;
}

export class Acts {
  readonly #cluster: SimCluster;
  readonly #clients: Clients;
  readonly registers: Registers;
  readonly #from_ms: number;
  #last = { at_ms: -1, event: -1 };
  /** Told of each act as it happens. */
  onAct: (timed: TimedAct) => void = () => undefined;

  /** Begins now, which must be a whole millisecond: so are all times, and sums of them are exact. */
  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
    this.#clients = new Clients(cluster);
    this.registers = new Registers(cluster);
    this.#from_ms = cluster.time.now_ms;
    if (!Number.isInteger(this.#from_ms)) throw new RangeError(`acts begin at ${this.#from_ms} ms`);
  }

  /** Milliseconds since the beginning. */
  get now_ms(): number {
    return this.#cluster.time.now_ms - this.#from_ms;
  }

  /** No client waits for an answer. */
  get idle(): boolean {
    return this.#clients.idle && this.registers.idle;
  }

  /** Calls `fn` in `delay_ms`, rounded up: for whoever decides. */
  after(delay_ms: number, fn: () => void): void {
    this.#cluster.time.after(Math.ceil(delay_ms), fn);
  }

  /** Does all of these when their time comes, in this order; those of now at once. */
  play(list: readonly TimedAct[]): void {
    const events = new Map<string, TimedAct[]>();
    const parts = new Map<number, number>();
    for (const timed of list) {
      const { at_ms, act, apart } = timed;
      if (at_ms <= this.now_ms) {
        this.perform(act);
        continue;
      }
      const part = (parts.get(at_ms) ?? 0) + (apart ? 1 : 0);
      parts.set(at_ms, part);
      const event = `${at_ms} ${part}`;
      events.set(event, [...(events.get(event) ?? []), timed]);
    }
    for (const acts of events.values())
      this.after(acts[0]!.at_ms - this.now_ms, () => {
        for (const { act } of acts) this.perform(act);
      });
  }

  /** Links whole and quick, disks quick, everything powered. What stands still goes on by itself. */
  healAll(): void {
    const { hosts, links, options } = this.#cluster;
    for (const clone of this.#cluster.clones.values()) clone.powerOff();
    links.healAll();
    this.#cluster.failing_copies.clear();
    this.#cluster.stalled_storage.healAll();
    this.#cluster.failing_starts.clear();
    this.#cluster.partial.faults.clear();
    this.#cluster.slow_volume_calls.clear();
    this.#cluster.slow_steps.set([], 0);
    links.setDelays(options.delays);
    for (const host of hosts) {
      host.disk_slowness = 1;
      host.log_disk.broken = false;
      host.log_disk.room_bytes = null;
      host.image.fault = null;
      host.journal.fault = null;
      host.board_stuck = false;
      host.ailing = '';
      host.absence = null;
      host.wrong_years = 0;
      host.newest_level = known_levels.newest;
      host.powerOn();
    }
    this.#cluster.note('run', 'healed');
  }

  /** What is asked of hosts that are not there, or down, is nothing. Answers whether anything came of it. */
  perform(act: Act): boolean {
    const { events } = this.#cluster.time;
    const at_ms = this.now_ms;
    const apart = this.#last.at_ms === at_ms && this.#last.event !== events;
    this.#last = { at_ms, event: events };
    this.onAct({ at_ms, act, ...(apart ? { apart } : {}) });
    this.#cluster.injected.note(act);
    if ('host' in act) {
      const host = this.#host(act.host);
      return host !== undefined && this.#toHost(host, act);
    }
    const cluster = this.#cluster;
    switch (act.do) {
      case 'cut':
      case 'heal':
        this.#ways(act.do, act.ways);
        return true;
      case 'unplug':
      case 'plug':
        cluster.note('network', `${act.do}s ${act.hosts} on the ${act.network} network`);
        for (const { name, peer_id, secondary_ip } of cluster.hosts)
          if (secondary_ip !== undefined && (act.hosts === 'all' || act.hosts.split(' ').includes(name)))
            cluster.links.setUnplugged(peer_id, act.network, act.do === 'unplug');
        return true;
      case 'delays':
        cluster.note('network', act.delays === null ? 'as usual' : `slow ${JSON.stringify(act.delays)}`);
        cluster.links.setDelays(act.delays ?? cluster.options.delays);
        return true;
      case 'submit':
        this.#clients.submit(act.request, act.ops, act.by ?? null);
        return true;
      case 'registers':
        this.registers.start(act.clients, act.every_ms);
        return true;
      case 'join':
        this.#clients.join(act.again === undefined ? cluster.addHost() : this.#host(act.again));
        return true;
      case 'renumber':
        this.#clients.operate('renumber', (knobs) => renumber(cluster, knobs));
        return true;
      case 'slow-steps':
        cluster.note('steps', `[${act.verbs.join(' ')}] take ${act.ms} ms longer`);
        cluster.slow_steps.set(act.verbs, act.ms);
        return true;
      case 'hooks':
        cluster.hooks = act.hooks;
        return true;
      case 'reliable-starts':
        cluster.setReliableStarts(act.on);
        return true;
      case 'drill-guest':
        cluster.repairs.crashGuest(act.instance);
        return true;
      case 'mend':
        this.healAll();
        return true;
    }
  }

  #toHost(host: SimHost, act: HostAct): boolean {
    const cluster = this.#cluster;
    switch (act.do) {
      case 'power-off':
        if (!host.power) return false;
        cluster.shutdowns.judgeProtection(host);
        host.powerOff();
        return true;
      case 'drill-host':
        cluster.repairs.killHost(host);
        return true;
      case 'shut-down':
        host.shutDown();
        return true;
      case 'planned-shutdown':
        return cluster.shutdowns.poweroff(host);
      case 'cluster-shutdown':
        return cluster.shutdowns.shutDownCluster(host, act.timeout_s, act.back_ms);
      case 'power-on':
        host.powerOn();
        return true;
      case 'lose':
        if (host.lost) return false;
        host.lose();
        return true;
      case 'wipe':
        host.wipe();
        return true;
      case 'clone':
        cluster.clone(host, act.machine_id);
        return true;
      case 'remove-clone':
        cluster.clones.get(host.name)?.powerOff();
        return true;
      case 'replace-machine':
        host.powerOff();
        host.machine_id = `${host.machine_id}-new`;
        return true;
      case 'back-up':
        host.backUp();
        return true;
      case 'restore':
        return host.restore();
      case 'readdress':
        host.readdress(act.ip);
        return true;
      case 'reinstall':
        host.wipe();
        host.mirrors.promises.clear();
        for (const disk of act.blank ? host.mirrors.copies.keys() : []) host.mirrors.copies.set(disk, 0);
        return true;
      case 'readd':
        this.#clients.operate(`readd ${host.name}`, (knobs) => readd(cluster, host, knobs, !act.unconfirmed));
        return true;
      case 'kill-agent':
        host.crashAgent();
        return true;
      case 'kill-keeper':
        host.crashKeeper();
        return true;
      case 'end-guest':
        return host.endGuest(null);
      case 'power-off-guest':
        return host.powerOffGuest();
      case 'shut-guest':
        return host.endGuest(0);
      case 'freeze-agent':
        host.freezeAgent(act.ms);
        return true;
      case 'reload':
        cluster.rare.handsOver();
        return host.reloadAgent(act.ms);
      case 'freeze-keeper':
        host.freezeKeeper(act.ms);
        return true;
      case 'freeze-host':
        host.freezeHost(act.ms);
        return true;
      case 'agent-away':
        cluster.note(host.name, `agent away for ${act.ms} ms: ${act.cause}`);
        host.absence = { cause: act.cause, until_ms: cluster.time.now_ms + act.ms };
        host.failAgent();
        return host.power;
      case 'block-freezes':
        cluster.note(host.name, `no guest freezes for ${act.ms} ms`);
        host.kernel?.blockFreezes(act.ms);
        return host.power;
      case 'block-kills':
        cluster.note(host.name, `no signal ends a guest for ${act.ms} ms`);
        host.kernel?.blockKills(act.ms);
        return host.power;
      case 'congest-drbd':
        cluster.note(host.name, `DRBD's writes wait for ${act.ms} ms`);
        cluster.drbd_net.congest(host.name, act.ms);
        return true;
      case 'slow-disk':
        cluster.note(host.name, act.times === 1 ? 'disk as usual' : `disk ${act.times} times slower`);
        host.disk_slowness = act.times;
        return true;
      case 'disk-errors':
        cluster.note(host.name, act.on ? 'disk fails' : 'disk fails no more');
        host.log_disk.broken = act.on;
        return true;
      case 'disk-room':
        cluster.note(host.name, `disk has ${act.bytes ?? 'plenty of'} bytes left`);
        host.log_disk.room_bytes = act.bytes ? host.log_disk.used_bytes + act.bytes : act.bytes;
        return true;
      case 'disk-rot': {
        const file = host.log_disk.rot(act.at);
        cluster.note(host.name, `a bit of ${file ?? 'nothing'} turned over`);
        return file !== null;
      }
      case 'store-fault':
        cluster.note(host.name, `${act.store} answers ${act.code ?? 'as usual'}`);
        host[act.store].fault = act.code;
        return true;
      case 'copy-errors':
        cluster.note(host.name, act.on ? 'copies fail' : 'copies fail no more');
        if (act.on) cluster.failing_copies.set(host.name, { keeps: false, ...act });
        else cluster.failing_copies.delete(host.name);
        return true;
      case 'stall-storage':
        cluster.note(host.name, `storage: ${act.fault ?? 'works again'}`);
        cluster.stalled_storage.set(host.name, act.fault);
        return true;
      case 'replicas':
        cluster.note(host.name, `replicas: ${act.change}`);
        for (const disk of act.disk ? [act.disk] : host.mirrors.ages.generations.keys())
          changeReplica(host.mirrors, disk, act.change);
        return true;
      case 'slow-volume':
        cluster.note(host.name, `the next ${act.call} of a missing volume takes ${act.ms} ms`);
        cluster.slow_volume_calls.set(`${host.name} ${act.call}`, act.ms);
        return true;
      case 'partial-fault':
        cluster.note(host.name, `partial fault: ${act.fault ?? 'none'}`);
        if (act.fault === null) cluster.partial.faults.delete(host.name);
        else cluster.partial.faults.set(host.name, act.fault);
        return true;
      case 'start-errors':
        cluster.note(host.name, act.on ? 'starts fail' : 'starts work again');
        if (act.on) cluster.failing_starts.add(host.name);
        else cluster.failing_starts.delete(host.name);
        return true;
      case 'board':
        cluster.note(host.name, act.stuck ? 'board is stuck' : 'board works');
        host.board_stuck = act.stuck;
        return true;
      case 'ail':
        cluster.note(host.name, act.text === '' ? 'fails no more' : `begins to fail: ${act.text}`);
        host.ailing = act.text;
        return true;
      case 'step-clock':
        cluster.note(host.name, `wall clock set by ${act.ms} ms`);
        host.wall_offset_ms += act.ms;
        return true;
      case 'wrong-clock':
        cluster.note(host.name, `wall clock is wrong by ${act.years} years`);
        host.wrong_years = act.years;
        return true;
      case 'issue':
        cluster.lifetimes.issue(host, act.kind, act.for_s);
        return true;
      case 'clock-rate':
        cluster.note(host.name, `clock runs at ${act.rate}`);
        host.clock_rate = act.rate;
        return true;
      case 'install':
        cluster.note(host.name, `is given a version that knows feature level ${act.level}`);
        host.newest_level = act.level;
        host.crashAgent();
        return true;
      case 'transfer':
        cluster.rare.handsOver();
        // Whether it succeeds is nobody's concern here.
        host.agent
          ?.call('raft.transfer', act.to === undefined ? {} : { to: act.to })
          .catch((error: Error) => cluster.note(host.name, error.message));
        return host.agent !== null;
      case 'cancel':
        this.#clients.cancel(act.request, host);
        return true;
      case 'hold':
        this.#clients.hold(act.request, host, act.why);
        return true;
      case 'recover':
        this.#clients.recover(host, act.off);
        return true;
      case 'word':
        this.#clients.tell(host, 'recover.word', { node: act.node });
        return true;
      case 'vouch':
        this.#clients.tell(host, 'node.vouch', { node: act.node, by: 'operator', text: '' });
        return true;
      case 'disarm':
        this.#clients.tell(host, 'ha.disarm', { for_s: act.for_s });
        return true;
      case 'arm':
        this.#clients.tell(host, 'ha.arm', {});
        return true;
      case 'follow':
        this.#clients.tell(host, 'cluster.follow', { cluster_name });
        return true;
    }
  }

  /** {@link Clients.advised_survivor} */
  get advised_survivor(): string | null {
    return this.#clients.advised_survivor;
  }

  #host(name: string): SimHost | undefined {
    return this.#cluster.hosts.find((host) => host.name === name);
  }

  #ways(what: 'cut' | 'heal', ways: string): void {
    const { links } = this.#cluster;
    this.#cluster.note(what === 'cut' ? 'cut' : 'whole', ways);
    for (const way of ways.split(' ')) {
      const [from, to] = way.split('>').map((name) => this.#host(name));
      if (from === undefined || to === undefined) continue;
      if (what === 'cut') links.cut(from.peer_id, to.peer_id);
      else links.heal(from.peer_id, to.peer_id);
    }
  }
}

/** Both ways between a host and others. */
export function waysBetween(host: string, others: readonly string[]): string {
  return others.flatMap((other) => [`${host}>${other}`, `${other}>${host}`]).join(' ');
}
