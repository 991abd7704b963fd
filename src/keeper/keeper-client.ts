/**
 * The node agent's client of its keeper, the supervisor process that starts the guests. The keeper fences
 * (freezes or kills) the HA-managed ones when the host's lease, its time-limited permission to run them,
 * expires. It also removes the master IP, the cluster's floating address, from a host that no longer leads.
 * An agent whose keeper is gone must exit (`onClosed`), because nothing would enforce its lease.
 */

import { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { MasterIpParams } from '../drivers/master-ip/types.ts';
import { wasKilledForMemory } from '../drivers/process/oom-kills.ts';
import { dropOomProtection } from '../drivers/process/oom-score.ts';
import type { KeptProcess, ProcessKeeper, ProcessSpec } from '../drivers/process/types.ts';
import { prepareFreeze } from './freezer.ts';
import { KeeperChannel, type KeeperEvent } from './keeper-channel.ts';
import type { KeeperInput, KeeperOutput } from './keeper-protocol.ts';
import { keeper_protocol_version, keeper_revision } from './keeper-protocol.ts';

export type Welcome = Extract<KeeperOutput, { type: 'welcome' }>;
export type Fenced = { readonly frozen: readonly string[]; readonly killed: readonly string[] };
type ExitHandler = Parameters<ProcessKeeper['onExit']>[0];

export interface KeeperClient extends ProcessKeeper {
  readonly boot: number;
  readonly boot_id: string;
  /** The keeper was started before an upgrade and lacks something that a current one does. */
  readonly is_outdated?: boolean;
  /** The keeper can fence a guest that has devices of the host. */
  readonly fences_devices?: boolean;
  readonly watchdog: Welcome['watchdog'];
  readonly fence_test: Welcome['fence_test'];
  /**
   * The guests that the keeper has given up for failover, each with its ownership epoch (a counter that rises
   * when the instance changes owner). The keeper refuses to start them under those epochs until the host
   * reboots.
   */
  readonly released: Welcome['released'];
  readonly armed: boolean;
  /**
   * The processes that earlier agents had left when this one connected: guests, and others such as the disk
   * gate, which replicates mirrored disks.
   */
  readonly processes_at_start: readonly KeptProcess[];
  /**
   * Tells the keeper when the lease expires on the boot-time clock, and the grace period for fencing after
   * that. The keeper accepts an earlier deadline than its current one only with `reset`.
   */
  setLease(deadline_ms: number, guard_slack_ms: number, reset: boolean): void;
  /**
   * Tells the keeper that this host may hold the master IP until the deadline. The agent may add the address
   * only after this resolves, when the keeper has saved it and no removal is under way. A deadline of 0 means
   * that the agent no longer leads and has removed the address.
   */
  setMaster(deadline_ms: number, params: MasterIpParams | null): Promise<void>;
  /**
   * Extends the deadline of `setMaster` without waiting. If the address is already removed, `onMasterDropped`
   * says so.
   */
  extendMaster(deadline_ms: number, params: MasterIpParams): void;
  /**
   * Tells the keeper whether the guest is proven to be paused. A call with `false` must resolve before the
   * guest is resumed. Otherwise the keeper could freeze a running guest as if it were paused, and thawing
   * would let it run.
   */
  setPaused(name: string, proven: boolean): Promise<void>;
  /**
   * Makes the keeper kill this child of the agent, and its future children, when the agent or keeper dies, or
   * the lease expires while fencing is on. Rejects without a valid lease.
   */
  adopt(pid: number): Promise<void>;
  /**
   * Freezes a guest that the hypervisor cannot pause reliably. Resolves when none of its processes can run
   * its own code.
   */
  hold(name: string, fenced_io?: boolean): Promise<void>;
  /** Thaws a guest that `hold` froze. Returns false if it was not held, and rejects without a valid lease. */
  letGo(name: string): Promise<boolean>;
  /**
   * Turns fencing on or off. Turn it on only under a valid lease, or the keeper kills HA-managed guests at
   * once.
   */
  setArmed(armed: boolean): Promise<void>;
  /**
   * Tells the keeper this node's UUID, and the URLs at which to report killed guests if this agent is gone.
   */
  setPeers(node: string, urls: readonly string[]): void;
  /**
   * Raises the host's boot counter above `above`, for the next agent. Rejects while there are guests, and if
   * the keeper is too old.
   */
  raiseBoot(above: number): Promise<void>;
  /**
   * Lets the watchdog reset this host, so it never resolves. Rejects if the test is refused or no reset
   * happens.
   */
  fenceTest(): Promise<void>;
  onFenced(handler: (fenced: Fenced) => void): void;
  onThawed(handler: (names: readonly string[]) => void): void;
  /** The keeper has removed the master IP on its own. An agent that still leads must add it again. */
  onMasterDropped(handler: (params: MasterIpParams, error: string) => void): void;
  /**
   * The pipe to the keeper has closed, so the agent must exit. The keeper, or the next one, removes the
   * master IP.
   */
  onClosed(handler: (reason: string) => void): void;
  close(): void;
}

export interface KeeperConnection {
  /** Descriptor inherited from the keeper, or (tests) a stream to one. */
  readonly stream: number | Duplex;
  /** The keeper's data directory, which names its cgroups. */
  readonly data_dir?: string;
  /** Receives each lease deadline that is sent to the keeper. */
  readonly onLease?: (deadline_ms: number) => void;
  readonly beat_ms?: number;
  readonly welcome_timeout_ms?: number;
}

/**
 * The idle time before a heartbeat is sent. Any message serves as one, so this is longer than the usual
 * interval of lease messages. It is shorter than `quiet_ms`, after which the keeper considers a heartbeat
 * overdue.
 */
const default_beat_ms = 1_400;
const request_timeout_ms = 30_000;
/**
 * A `sync` waits for any removal of the master IP. One attempt may take 30 s, and the check after it another
 * 30 s.
 */
const sync_timeout_ms = 70_000;
/** This is more than twice the longest watchdog timeout, which is how long a failing test takes. */
const fence_test_timeout_ms = 150_000;

/** Hands the keeper's events to their listeners. */
class KeeperEvents {
  readonly welcome = Promise.withResolvers<Welcome>();
  readonly fenced: ((fenced: Fenced) => void)[] = [];
  readonly thawed: ((names: readonly string[]) => void)[] = [];
  readonly dropped: ((params: MasterIpParams, error: string) => void)[] = [];
  released: Welcome['released'] = {};
  readonly #exit: ExitHandler[] = [];
  /**
   * Exits are kept until there is a listener, because a missed one would leave a guest believed to be
   * running.
   */
  readonly #early_exits: Parameters<ExitHandler>[0][] = [];

  onExit(handler: ExitHandler): void {
    this.#exit.push(handler);
    for (const exit of this.#early_exits.splice(0)) handler(exit);
  }

  dispatch(event: KeeperEvent): void {
    switch (event.type) {
      case 'welcome':
        this.released = event.released;
        this.welcome.resolve(event);
        return;
      case 'released':
        this.released = event.released;
        return;
      case 'exit': {
        const { name, tag, code, signal, log_tail, killed } = event;
        const killer = typeof killed === 'number' ? wasKilledForMemory(killed) && ('oom' as const) : killed;
        const exit = { name, tag, code, signal, log_tail, ...(killer && { killer }) };
        if (this.#exit.length === 0) this.#early_exits.push(exit);
        for (const handler of this.#exit) handler(exit);
        return;
      }
      case 'fenced':
        for (const handler of this.fenced) handler({ frozen: event.frozen, killed: event.killed });
        return;
      case 'thawed':
        for (const handler of this.thawed) handler(event.names);
        return;
      case 'master-dropped':
        for (const handler of this.dropped) handler(event.params, event.error);
        return;
    }
  }
}

/**
 * Greets the keeper on the given descriptor (SKEIN_KEEPER_FD).
 * @throws Error when it does not answer in time.
 */
export async function connectKeeper(connection: KeeperConnection): Promise<KeeperClient> {
  const { stream: end, beat_ms = default_beat_ms, welcome_timeout_ms = 10_000 } = connection;
  const stream = typeof end === 'number' ? new Socket({ fd: end, readable: true, writable: true }) : end;
  const events = new KeeperEvents();
  const channel = new KeeperChannel(stream, (event) => events.dispatch(event));
  const late = setTimeout(
    () => channel.close(`the keeper did not respond within ${welcome_timeout_ms / 1000} s`),
    welcome_timeout_ms,
  );
  channel.send({ type: 'hello', v: keeper_protocol_version, pid: process.pid, thaws: true });
  channel.beatWhenSilent(beat_ms);
  channel.onClosed((reason) => events.welcome.reject(new Error(reason)));
  const welcome = await events.welcome.promise.finally(() => clearTimeout(late));
  if (welcome.v !== keeper_protocol_version) {
    const mismatch = `the keeper speaks version ${welcome.v}, this agent ${keeper_protocol_version}`;
    channel.close(mismatch);
    throw new Error(`${mismatch}: restart skeind`);
  }
  return createClient(channel, events, welcome, connection);
}

function createClient(
  channel: KeeperChannel,
  events: KeeperEvents,
  welcome: Welcome,
  { data_dir, onLease }: KeeperConnection,
): KeeperClient {
  const send = (line: KeeperInput): void => channel.send(line);
  const request = (build: (id: number) => KeeperInput, timeout_ms = request_timeout_ms): Promise<unknown> =>
    channel.request(build, timeout_ms);
  const sync = () => request((id) => ({ type: 'sync', id }), sync_timeout_ms).then(() => undefined);

  // A keeper of revision 1 neither resets its guests' OOM scores nor moves kernel threads out of their
  // cgroups before a freeze, so the agent does both.
  const revision = welcome.revision ?? 1;
  if (revision === 1) for (const { pid } of welcome.processes) dropOomProtection(pid);
  function beforeFreeze(name: string): void {
    if (revision !== 1 || data_dir === undefined) return;
    try {
      prepareFreeze(data_dir, name);
    } catch {
      // Ignore the error, because the freeze must be requested anyway. If the keeper then cannot prove that
      // the guest is frozen, it kills the guest and logs that.
    }
  }

  // Caches that the keeper has no processes. Only this agent makes the keeper start a process, so an empty
  // list stays correct until it does.
  let is_empty = false;
  /** Changes when a request that may add a process is sent, and when it ends. */
  let additions = 0;
  async function add(build: (id: number) => KeeperInput): Promise<unknown> {
    const note = (): void => {
      additions += 1;
      is_empty = false;
    };
    note();
    return await request(build).finally(note);
  }
  async function list(): Promise<readonly KeptProcess[]> {
    if (is_empty && channel.is_open) return [];
    const before = additions;
    const processes = (await request((id) => ({ type: 'list', id }))) as readonly KeptProcess[];
    if (additions === before) is_empty = processes.length === 0;
    return processes;
  }

  return {
    is_outdated: revision < keeper_revision,
    fences_devices: welcome.devices === true,
    boot: welcome.boot,
    boot_id: welcome.boot_id,
    watchdog: welcome.watchdog,
    fence_test: welcome.fence_test,
    get released() {
      return events.released;
    },
    armed: welcome.armed,
    processes_at_start: welcome.processes,
    async spawn(spec: ProcessSpec) {
      if (spec.domain !== undefined && welcome.domains !== true)
        throw new Error('the keeper is from a release without Xen support; restart skeind on this host');
      if (spec.devices !== undefined && welcome.devices !== true)
        throw new Error('the keeper is from a release without device pools; restart skeind on this host');
      const started = (await add((id) => ({ type: 'spawn', id, spec }))) as {
        readonly pid: number;
      };
      if (revision === 1) dropOomProtection(started.pid);
      return started;
    },
    kill: async (name, timeout_ms) => {
      await request((id) => ({ type: 'kill', id, name, timeout_ms }), timeout_ms + request_timeout_ms);
    },
    list,
    onExit: (handler) => events.onExit(handler),
    setLease(deadline_ms, guard_slack_ms, reset) {
      send({ type: 'lease', deadline_ms, guard_slack_ms, reset });
      onLease?.(deadline_ms);
    },
    setMaster(deadline_ms, params) {
      send({ type: 'master', deadline_ms, params });
      return sync();
    },
    extendMaster: (deadline_ms, params) => send({ type: 'master', deadline_ms, params }),
    setPaused(name, proven) {
      if (proven) beforeFreeze(name);
      send({ type: 'paused', name, proven });
      // The keeper handles messages in order, so any reply shows that `paused` has taken effect. A `sync`
      // would also wait for the master IP.
      return request((id) => ({ type: 'list', id })).then(() => undefined);
    },
    adopt: (pid) => add((id) => ({ type: 'adopt', id, pid })).then(() => undefined),
    async hold(name, fenced_io) {
      beforeFreeze(name);
      await request((id) => ({ type: 'hold', id, name, ...(fenced_io && { fenced_io }) }));
    },
    letGo: async (name) => (await request((id) => ({ type: 'let-go', id, name }))) === true,
    setArmed: (armed) => request((id) => ({ type: 'arm', id, armed })).then(() => undefined),
    setPeers: (node, urls) => send({ type: 'peers', node, urls }),
    raiseBoot: (above) =>
      request((id) => ({ type: 'raise-boot', id, above }), sync_timeout_ms).then(() => undefined),
    fenceTest: () =>
      request((id) => ({ type: 'fence-test', id }), fence_test_timeout_ms).then(() => undefined),
    onFenced: (handler) => void events.fenced.push(handler),
    onThawed: (handler) => void events.thawed.push(handler),
    onMasterDropped: (handler) => void events.dropped.push(handler),
    onClosed: (handler) => channel.onClosed(handler),
    close: () => channel.close('closed by the agent'),
  };
}
