/**
 * Defines the actions (`Act`) that can be applied to a simulated cluster from outside: faults, their repair,
 * and client requests. Actions are plain data. Random faults, scenarios and recordings only choose actions,
 * and this file alone performs them. Each host runs an agent, and a keeper that supervises the agent and the
 * guests.
 *
 * The same actions at the same times give the same run, regardless of who chose them. Each action that needs
 * random numbers has its own generator, so leaving out one action does not change the random numbers of
 * another.
 */

import { known_levels } from '../../src/config/levels.ts';
import type { OpInput } from '../../src/config/model.ts';
import { cluster_name, type SimCluster } from './cluster.ts';
import { readd, renumber } from './faults/host-changes.ts';
import type { CephCut } from './host/ceph-paths.ts';
import type { DeviceFault } from './host/devices.ts';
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

/**
 * An action on the cluster. Hosts are given by name. `ways` lists directions of links, such as `n1>n2 n2>n1`.
 */
export type Act =
  | {
      /**
       * `lose` powers the host off permanently. `wipe` powers it off and erases all data of its agent except
       * the key.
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
  /** Runs `poweroff` on the host. As under systemd, the service first runs `skein node prepare-shutdown`. */
  | { readonly do: 'planned-shutdown'; readonly host: string }
  /** Runs `skein cluster shutdown`. Each host is switched on again within `back_ms`, unless that is 0. */
  | {
      readonly do: 'cluster-shutdown';
      readonly host: string;
      readonly timeout_s: number;
      readonly back_ms: number;
    }
  /**
   * Sends SIGHUP to the keeper, which then replaces the agent. The new agent takes `ms` longer than usual to
   * start.
   */
  | { readonly do: 'reload'; readonly host: string; readonly ms: number }
  /** The host's agent exits, and every new agent fails for `ms`. */
  | { readonly do: 'agent-away'; readonly host: string; readonly ms: number; readonly cause: AbsenceCause }
  /** For `ms`, the keeper cannot confirm that the host's guests are frozen when it tries to freeze them. */
  | { readonly do: 'block-freezes'; readonly host: string; readonly ms: number }
  /** For `ms`, no signal can kill the host's guests. */
  | { readonly do: 'block-kills'; readonly host: string; readonly ms: number }
  /** The host's writes to DRBD peers arrive only after `ms`. Its connections stay open. */
  | { readonly do: 'congest-drbd'; readonly host: string; readonly ms: number }
  | { readonly do: 'cut' | 'heal'; readonly ways: string }
  /**
   * The hosts, which are `all` or names with spaces between them, lose one of their two networks or get it
   * back.
   */
  | { readonly do: 'unplug' | 'plug'; readonly network: 'primary' | 'secondary'; readonly hosts: string }
  /** Makes the host's disk slower by the factor `times`. 1 is the normal speed. */
  | { readonly do: 'slow-disk'; readonly host: string; readonly times: number }
  /** Sets the network delays. Null restores the initial delays. */
  | { readonly do: 'delays'; readonly delays: { readonly least_ms: number; readonly mean_ms: number } | null }
  /** While `on` is true, every operation on the device that holds the Raft log fails. */
  | { readonly do: 'disk-errors'; readonly host: string; readonly on: boolean }
  /**
   * Sets the free space on the disk of the Raft log. With 0, the disk stays full even if the log deletes the
   * space that it has set aside for emergencies. Null removes the limit.
   */
  | { readonly do: 'disk-room'; readonly host: string; readonly bytes: number | null }
  /** Flips one bit in the Raft log. `at` is its relative position, from 0 to 1. */
  | { readonly do: 'disk-rot'; readonly host: string; readonly at: number }
  /**
   * Writes (and reads) fail with `code`, either of the host's saved copy of the cluster state (`image`) or of
   * its record of executed job steps (`journal`). Null ends the fault.
   */
  | {
      readonly do: 'store-fault';
      readonly host: string;
      readonly store: 'image' | 'journal';
      readonly code: 'EIO' | 'ENOSPC' | null;
    }
  /**
   * `replicas` applies `change` to the host's replica of `disk`, or to all its replicas. `copy-errors` makes
   * the host's replicas fail writes while `on` is true. With `keeps`, they lose none of their earlier data.
   */
  | { readonly do: 'replicas'; readonly host: string; readonly change: ReplicaChange; readonly disk?: string }
  | ({ readonly do: 'copy-errors'; readonly host: string; readonly on: boolean } & Partial<CopyFault>)
  /** Silently changes a block in the host's replica of the instance's first disk. */
  | { readonly do: 'damage-replica'; readonly host: string; readonly instance: string }
  /** While `on` is true, the host's unreplicated local volumes, or that of `disk`, cannot be found. */
  | { readonly do: 'volumes-vanish'; readonly host: string; readonly on: boolean; readonly disk?: string }
  /** The storage of the host's mirrored replicas hangs or is full. Null ends the fault. */
  | { readonly do: 'ceph-path'; readonly host: string; readonly fault: CephCut | null }
  | { readonly do: 'dead-osd'; readonly on: boolean }
  | { readonly do: 'stall-storage'; readonly host: string; readonly fault: StorageFault | null }
  /** While `on` is true, guest starts on the host report an error but leave the guest running. */
  | { readonly do: 'start-errors'; readonly host: string; readonly on: boolean }
  /** The host stays up, but guests do not work on it. Null ends the fault. */
  | { readonly do: 'partial-fault'; readonly host: string; readonly fault: PartialFault | null }
  /**
   * The host's next lookup or removal of a missing volume, such as the one after a job, takes effect only
   * after `ms`. With `forget`, its next deletion of a replica waits that long for the disk gate.
   */
  | {
      readonly do: 'slow-volume';
      readonly host: string;
      readonly call: 'info' | 'remove' | 'forget';
      readonly ms: number;
    }
  /** The host's PCI or USB device fails. Null ends the fault. */
  | {
      readonly do: 'device-fault';
      readonly host: string;
      readonly address: string;
      readonly fault: DeviceFault | null;
    }
  /** From now on, the host's PCI devices stay active for `ms` after the process of their guest has ended. */
  | { readonly do: 'slow-release'; readonly host: string; readonly ms: number }
  /** While `stuck` is true, the host's BMC accepts a power-off command but does not carry it out. */
  | { readonly do: 'board'; readonly host: string; readonly stuck: boolean }
  /** The host reports the hardware fault `text`, which makes it degraded. An empty text ends the fault. */
  | { readonly do: 'ail'; readonly host: string; readonly text: string }
  /** The wall clock is set forward or back. */
  | { readonly do: 'step-clock'; readonly host: string; readonly ms: number }
  /** Its wall clock is wrong by so many years from now on, also after a reboot. 0 corrects it. */
  | { readonly do: 'wrong-clock'; readonly host: string; readonly years: number }
  /**
   * The host issues a token, a session or a tag that expires after `for_s`, by its own wall clock
   * (oracles/lifetimes.ts).
   */
  | { readonly do: 'issue'; readonly host: string; readonly kind: TimedKind; readonly for_s: number }
  /** From now on, the host's boot-time clock advances by `rate` milliseconds per millisecond of true time. */
  | { readonly do: 'clock-rate'; readonly host: string; readonly rate: number }
  /** Installs another version of Skein, whose newest feature level is `level`, and restarts the agent. */
  | { readonly do: 'install'; readonly host: string; readonly level: number }
  /** Asks a host's agent to transfer the leadership. */
  | { readonly do: 'transfer'; readonly host: string; readonly to?: string }
  /** Submits a job. The client retries on other hosts until it learns which job belongs to its request. */
  | {
      readonly do: 'submit';
      readonly request: string;
      readonly ops: readonly OpInput[];
      /** If set, the client asks only this host, and only once. */
      readonly by?: string;
    }
  /** `request` can also be an opcode, for a job that an agent has submitted. */
  | { readonly do: 'cancel'; readonly request: string; readonly host: string }
  /**
   * Makes the job of a request pause at the next point at which its opcode allows that. A `why` of null lets
   * it continue.
   */
  | { readonly do: 'hold'; readonly request: string; readonly host: string; readonly why: string | null }
  /**
   * Starts clients that read and write registers (to check linearizability). Each acts every `every_ms` on
   * average.
   */
  | { readonly do: 'registers'; readonly clients: number; readonly every_ms: number }
  /**
   * `recover` runs `skein cluster recover`, and confirms that the nodes in `off` are powered off. `word`
   * gives that confirmation later for one node. `follow` runs the command with `--follow`.
   */
  | { readonly do: 'recover'; readonly host: string; readonly off: readonly string[] }
  | { readonly do: 'word'; readonly host: string; readonly node: string }
  | { readonly do: 'follow'; readonly host: string }
  /** Confirms manually on `host` that `node` is powered off (`skein node confirm-off`). */
  | { readonly do: 'vouch'; readonly host: string; readonly node: string }
  /**
   * Runs `skein ha disarm`, which suspends high availability for `for_s`, or `skein ha arm`, which resumes
   * it.
   */
  | { readonly do: 'disarm'; readonly host: string; readonly for_s: number }
  | { readonly do: 'arm'; readonly host: string }
  /**
   * Powers on a new host with the next number and joins it to the cluster. With `again`, joins the existing
   * host of that name instead, which must not be in a cluster.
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
  /** The host loses power, and its disks are in another machine when it boots again. */
  | { readonly do: 'replace-machine'; readonly host: string }
  /** An operator records the hosts' new IP addresses in the cluster, after `readdress` has changed them. */
  | { readonly do: 'renumber' }
  /** Like `wipe`. With `blank`, the host's replicas of mirrored disks lose their content too. */
  | { readonly do: 'reinstall'; readonly host: string; readonly blank?: boolean }
  /**
   * `back-up` copies the host's data directory. `restore` powers the host off and replaces the directory with
   * that copy.
   */
  | { readonly do: 'back-up' | 'restore'; readonly host: string }
  /**
   * An operator gives the reinstalled host its former place, or tries to without confirming that it was off.
   */
  | { readonly do: 'readd'; readonly host: string; readonly unconfirmed?: boolean }
  /**
   * From now on, the job steps that call these node operations (`verbs`) take `ms` longer on every host. All
   * other steps run at normal speed.
   */
  | { readonly do: 'slow-steps'; readonly verbs: readonly SlowVerb[]; readonly ms: number }
  /** Every host gets scripts for these hooks, such as `instance-start-pre`. */
  | { readonly do: 'hooks'; readonly hooks: readonly string[] }
  /** See {@link SimCluster.setReliableGuests}. */
  | { readonly do: 'reliable-guests'; readonly on: boolean }
  /**
   * Tests the speed of automatic repair: a host loses power or a guest crashes, and the guests must run again
   * within a time limit (oracles/repair.ts).
   */
  | { readonly do: 'drill-host'; readonly host: string }
  | { readonly do: 'drill-guest'; readonly instance: string }
  /** Times the repair of guests while the present partial faults last (oracles/partial-failures.ts). */
  | { readonly do: 'drill-partial' }
  /** Ends all faults. See {@link Acts.healAll}. */
  | { readonly do: 'mend' };

type HostAct = Extract<Act, { readonly host: string }>;

/** An action with its time, in whole milliseconds of virtual time since the actions began. */
export interface TimedAct {
  readonly at_ms: number;
  readonly act: Act;
  /**
   * If set, the action runs in a separate timer event. The effects of the previous action in the same
   * millisecond have then already progressed a little.
   */
  readonly apart?: true;
}

export class Acts {
  readonly #cluster: SimCluster;
  readonly #clients: Clients;
  readonly registers: Registers;
  readonly #from_ms: number;
  #last = { at_ms: -1, event: -1 };
  /** Called for each action as it is performed. */
  onAct: (timed: TimedAct) => void = () => undefined;

  /**
   * Action times count from now. The current time must be a whole millisecond, so that all times are integers
   * and their sums are exact.
   */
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

  /** Whether no client is waiting for an answer. */
  get idle(): boolean {
    return this.#clients.idle && this.registers.idle;
  }

  /** Calls `fn` after `delay_ms`, rounded up. Code that chooses actions schedules them with this method. */
  after(delay_ms: number, fn: () => void): void {
    this.#cluster.time.after(Math.ceil(delay_ms), fn);
  }

  /** Performs each action at its time, in list order. Actions that are already due are performed at once. */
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

  /**
   * Ends all faults: restores links and disks to normal and powers on all hosts. Frozen processes resume by
   * themselves.
   */
  healAll(): void {
    const { hosts, links, options } = this.#cluster;
    for (const clone of this.#cluster.clones.values()) clone.powerOff();
    links.healAll();
    this.#cluster.failing_copies.clear();
    this.#cluster.stalled_storage.healAll();
    this.#cluster.ceph_paths.healAll();
    this.#cluster.data.bringAllBack();
    this.#cluster.failing_starts.clear();
    this.#cluster.partial.faults.clear();
    this.#cluster.devices.healAll();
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

  /**
   * Performs an action, and returns whether it had an effect. An action on a host that does not exist or is
   * down does nothing.
   */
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
      case 'dead-osd':
        cluster.note('ceph', act.on ? 'an OSD dies' : 'the OSD returns');
        cluster.ceph_paths.setDeadOsd(act.on);
        return true;
      case 'hooks':
        cluster.hooks = act.hooks;
        return true;
      case 'reliable-guests':
        cluster.setReliableGuests(act.on);
        return true;
      case 'drill-guest':
        cluster.repairs.crashGuest(act.instance);
        return true;
      case 'drill-partial':
        cluster.slow_steps.spareMigrations();
        cluster.partial_failures.start();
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
        cluster.partial_failures.stop();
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
      case 'ceph-path':
        cluster.note(host.name, `path to Ceph: ${act.fault ?? 'works again'}`);
        cluster.ceph_paths.setCut(host.name, act.fault);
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
      case 'damage-replica': {
        cluster.note(host.name, `the replica of ${act.instance} is damaged`);
        const [instance] = host.member?.state.find('instances', `name ${act.instance}`) ?? [];
        return cluster.data.damage(host.name, instance?.disks[0] ?? '');
      }
      case 'volumes-vanish':
        cluster.note(host.name, act.on ? 'volumes vanish' : 'volumes are back');
        cluster.data.setVanished(host.name, act.on, act.disk);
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
      case 'device-fault':
        cluster.note(host.name, `device ${act.address}: ${act.fault ?? 'works again'}`);
        cluster.devices.setFault(host.name, act.address, act.fault);
        return true;
      case 'slow-release':
        cluster.note(host.name, `devices are released after ${act.ms} ms`);
        cluster.devices.release_ms.set(host.name, act.ms);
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
        // The transfer may fail. The error is only written to the trace.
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

  /**
   * The host on which to recover the cluster instead, as advised by a refused `cluster recover`. Null if
   * there was no such advice.
   */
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

/** Returns both directions of the links between a host and others, in the form `n1>n2 n2>n1`. */
export function waysBetween(host: string, others: readonly string[]): string {
  return others.flatMap((other) => [`${host}>${other}`, `${other}>${host}`]).join(' ');
}
