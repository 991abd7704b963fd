/** The agent's client of its keeper. An agent whose keeper is gone must exit (`onClosed`), because it may hold no lease. */

import { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { MasterIpParams } from '../drivers/master-ip/types.ts';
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
  readonly watchdog: Welcome['watchdog'];
  readonly fence_test: Welcome['fence_test'];
  /** What this host never starts again in this boot, as of now. */
  readonly released: Welcome['released'];
  readonly armed: boolean;
  /** What ran when the keeper greeted us: the guests that an earlier agent of this boot left. */
  readonly processes_at_start: readonly KeptProcess[];
  /** Sent-at + L of the last granted renewal on the boot-time clock, and K. Lower only with `reset`. */
  setLease(deadline_ms: number, guard_slack_ms: number, reset: boolean): void;
  /** Resolves once it is durable and no release of the address is under way: only then may the address be started. 0: not master, address let go. */
  setMaster(deadline_ms: number, params: MasterIpParams | null): Promise<void>;
  /** For an address that `setMaster` has made ours. Nothing is waited for: a keeper that has let go of it meanwhile says so. */
  extendMaster(deadline_ms: number, params: MasterIpParams): void;
  /** `false` must have resolved before the guest is resumed: otherwise a frozen guest may wake without proof. */
  setPaused(name: string, proven: boolean): Promise<void>;
  /** This child of ours, and all that it starts from now on, ends with the lease, the agent or the keeper. Rejects without a live lease. */
  adopt(pid: number): Promise<void>;
  /** Freezes a guest as it is, for one that cannot be stopped. Resolves when nothing of it executes. */
  hold(name: string, fenced_io?: boolean): Promise<void>;
  /** What is held goes on as it was; rejects without a live lease. false: it was not held. */
  letGo(name: string): Promise<boolean>;
  /** Resolves when it has taken effect. Arm only under a live lease. */
  setArmed(armed: boolean): Promise<void>;
  /** Who this node is, and where other agents take a release when this one is gone. */
  setPeers(node: string, urls: readonly string[]): void;
  /** Has the watchdog reset this host. Rejects when it did not, or must not now; else nobody is left to hear of it. */
  fenceTest(): Promise<void>;
  onFenced(handler: (fenced: Fenced) => void): void;
  onThawed(handler: (names: readonly string[]) => void): void;
  /** The keeper let go of the master address by itself; if we still lead, it must be started again. */
  onMasterDropped(handler: (params: MasterIpParams, error: string) => void): void;
  /** The keeper is gone. The agent drops the master address and exits. */
  onClosed(handler: (reason: string) => void): void;
  close(): void;
}

export interface KeeperConnection {
  /** Descriptor inherited from the keeper, or (tests) a stream to one. */
  readonly stream: number | Duplex;
  /** The keeper's data directory, which names its cgroups. */
  readonly data_dir?: string;
  /** Receives each deadline that the keeper is given. */
  readonly onLease?: (deadline_ms: number) => void;
  readonly beat_ms?: number;
  readonly welcome_timeout_ms?: number;
}

/** Any line counts as a beat. This is longer than the usual time between two leases, and shorter than `quiet_ms`. */
const default_beat_ms = 1_400;
const request_timeout_ms = 30_000;
/** A master release under way may run a hanging script for 30 s before it is cut short. */
const sync_timeout_ms = 70_000;
/** Twice the longest W, and more. */
const fence_test_timeout_ms = 150_000;

/** Hands the keeper's events to their listeners. */
class KeeperEvents {
  readonly welcome = Promise.withResolvers<Welcome>();
  readonly fenced: ((fenced: Fenced) => void)[] = [];
  readonly thawed: ((names: readonly string[]) => void)[] = [];
  readonly dropped: ((params: MasterIpParams, error: string) => void)[] = [];
  released: Welcome['released'] = {};
  readonly #exit: ExitHandler[] = [];
  /** Exits are kept until there is a listener, because a missed one would leave a guest believed to be running. */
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
        const { name, tag, code, signal, log_tail } = event;
        const exit = { name, tag, code, signal, log_tail };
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

/** Greets the keeper on the given descriptor (SKEIN_KEEPER_FD). @throws Error when it does not answer in time. */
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

  // The agent does for a keeper of revision 1 what newer ones do themselves.
  const revision = welcome.revision ?? 1;
  if (revision === 1) for (const { pid } of welcome.processes) dropOomProtection(pid);
  function beforeFreeze(name: string): void {
    if (revision !== 1 || data_dir === undefined) return;
    try {
      prepareFreeze(data_dir, name);
    } catch {
      // The keeper must be asked all the same. If it then cannot prove the guest frozen, it kills it and logs that.
    }
  }

  // Only this agent makes the keeper start a process, so an empty list stays right until it does.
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
      // Any answer shows that the line before it has taken effect; `sync` would also wait for the master address.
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
    fenceTest: () =>
      request((id) => ({ type: 'fence-test', id }), fence_test_timeout_ms).then(() => undefined),
    onFenced: (handler) => void events.fenced.push(handler),
    onThawed: (handler) => void events.thawed.push(handler),
    onMasterDropped: (handler) => void events.dropped.push(handler),
    onClosed: (handler) => channel.onClosed(handler),
    close: () => channel.close('closed by the agent'),
  };
}
