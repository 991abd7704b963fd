/**
 * An in-memory network of meshes, for the simulator and for tests. It runs the production mesh code over
 * simulated connections. It is deterministic, because the caller supplies the clock, the timers and the
 * random numbers. Hosts are named by their peer IDs, except that a cloned host has a name of its own.
 */

import {
  type Carrier,
  type CarrierConnection,
  type CarrierEvents,
  DialError,
  type MeshEnv,
} from '../carrier.ts';
import { MeshCore } from '../mesh-core.ts';
import type { MeshCluster, MeshNetwork } from '../mesh-types.ts';
import { MemoryConnection } from './memory-connection.ts';
import { MemoryPipe } from './memory-pipe.ts';

export type CutDirection = 'both' | 'a-to-b' | 'b-to-a';

export interface MemoryMeshOptions {
  readonly peer_id: string;
  /** The host's name for `cut` and `kill`. The default is its peer ID. */
  readonly name?: string;
  readonly self_member: number;
  /** Where others dial it; `/memory/PEER` if not given. */
  readonly addresses?: readonly string[];
  /** Where it also listens on the secondary network. */
  readonly secondary_address?: string;
  readonly generation: number;
  readonly cluster?: MeshCluster;
  /** This host's own clock and random numbers. The default is those of the network. */
  readonly env?: MeshEnv;
}

export interface MemoryNetwork {
  createMesh(options: MemoryMeshOptions): MeshCore;
  /** Holds back all packets in that direction. Open connections stay open until one end closes them. */
  cut(a: string, b: string, direction: CutDirection): void;
  /** Undoes all cuts between the two; what was held back arrives. */
  heal(a: string, b: string): void;
  healAll(): void;
  /**
   * Holds back everything between the host and one network, or ends that. A cut between two hosts affects
   * both networks.
   */
  setUnplugged(name: string, network: MeshNetwork, is_unplugged: boolean): void;
  /**
   * Sets the one-way delay between two hosts, in place of the network's default. The function is called for
   * each packet.
   */
  setDelay(a: string, b: string, delay_ms: () => number): void;
  /**
   * Kills the host's process. With `silent` the host also loses power, so its peers are not notified.
   * Otherwise its kernel resets its connections.
   */
  kill(peer_id: string, options: { readonly silent: boolean }): void;
  /** Counts the open connections from `a` to `b`, or to all hosts if `b` is omitted. */
  connections(a: string, b?: string): number;
}

type IsStall = (from: string, to: string) => boolean;

interface Host {
  readonly name: string;
  readonly peer_id: string;
  readonly addresses: readonly string[];
  readonly secondary_address: string | undefined;
  /**
   * For a dead host this is {@link nobody}, so that the connections that other hosts still hold do not keep
   * its mesh in memory.
   */
  events: CarrierEvents;
  readonly connections: Set<MemoryConnection>;
  /** `dead`: its kernel still refuses connections. `dark`: nothing answers. */
  state: 'alive' | 'dead' | 'dark';
}

/** @param isStall whether a cut stands for a stalled process, whose kernel still answers probes */
export function createMemoryNetwork(
  env: MeshEnv,
  default_delay_ms: () => number = () => 0.2,
  isStall: IsStall = () => false,
): MemoryNetwork {
  return new Network(env, default_delay_ms, isStall);
}

class Network implements MemoryNetwork {
  readonly #env: MeshEnv;
  readonly #default_delay_ms: () => number;
  readonly #hosts = new Map<string, Host>();
  /** The hosts that listen at each address, the newest last. */
  readonly #listening = new Map<string, Host[]>();
  readonly #cuts = new Set<string>();
  readonly #unplugged = { primary: new Set<string>(), secondary: new Set<string>() };
  readonly #delays = new Map<string, () => number>();
  /** The pipes of each direction, keyed by {@link pairKey}. */
  readonly #pipes = new Map<string, Set<MemoryPipe>>();

  readonly #isStall: IsStall;

  constructor(env: MeshEnv, default_delay_ms: () => number, isStall: IsStall) {
    this.#isStall = isStall;
    this.#env = env;
    this.#default_delay_ms = default_delay_ms;
  }

  createMesh(options: MemoryMeshOptions): MeshCore {
    const { peer_id, name = peer_id, secondary_address } = options;
    if (this.#hosts.get(name)?.state === 'alive') throw new Error(`a host ${name} is alive already`);
    const core = new MeshCore({ ...options, env: options.env ?? this.#env });
    const addresses = options.addresses ?? [`/memory/${peer_id}`];
    const host: Host = {
      name,
      peer_id,
      addresses,
      secondary_address,
      events: core,
      connections: new Set(),
      state: 'alive',
    };
    this.#listen(host);
    const carrier: Carrier = {
      peer_id,
      addresses,
      dial: (to, address, signal) => this.#dial(host, to, address, signal),
      probe: (address, timeout_ms) => this.#probe(name, address, timeout_ms),
      disconnect: (to, reason) => {
        for (const connection of [...host.connections])
          if (connection.peer_id === to) connection.abort(reason);
      },
      close: async () => {
        if (host.state === 'alive') host.state = 'dead';
        for (const connection of [...host.connections]) connection.abort('the mesh is closed');
      },
    };
    core.start(carrier);
    return core;
  }

  /**
   * Registers the host in place of an earlier host of the same name. This is separate from `createMesh`,
   * whose closures live as long as the mesh. They would keep the earlier host in memory, and through it all
   * hosts before that.
   */
  #listen(host: Host): void {
    const { name } = host;
    const former = this.#hosts.get(name);
    this.#hosts.set(name, host);
    for (const address of former ? addressesOf(former) : []) {
      const left = this.#listening.get(address)!.filter((one) => one !== former);
      this.#listening.set(address, left);
    }
    for (const address of addressesOf(host))
      this.#listening.set(address, [...(this.#listening.get(address) ?? []), host]);
  }

  cut(a: string, b: string, direction: CutDirection): void {
    if (direction !== 'b-to-a') this.#cuts.add(pairKey(a, b));
    if (direction !== 'a-to-b') this.#cuts.add(pairKey(b, a));
  }

  heal(a: string, b: string): void {
    this.#mend(pairKey(a, b));
    this.#mend(pairKey(b, a));
  }

  healAll(): void {
    for (const key of [...this.#cuts]) this.#mend(key);
  }

  setUnplugged(name: string, network: MeshNetwork, is_unplugged: boolean): void {
    if (is_unplugged) this.#unplugged[network].add(name);
    else if (this.#unplugged[network].delete(name))
      for (const pipes of this.#pipes.values()) for (const pipe of pipes) pipe.healed();
  }

  setDelay(a: string, b: string, delay_ms: () => number): void {
    this.#delays.set(pairKey(a, b), delay_ms);
    this.#delays.set(pairKey(b, a), delay_ms);
  }

  kill(peer_id: string, options: { readonly silent: boolean }): void {
    const host = this.#hosts.get(peer_id);
    if (host === undefined) throw new Error(`no host ${peer_id}`);
    host.state = options.silent ? 'dark' : 'dead';
    for (const connection of [...host.connections]) {
      if (options.silent) connection.vanish('killed');
      else connection.abort('killed');
    }
    host.events = nobody;
  }

  connections(a: string, b?: string): number {
    const host = this.#hosts.get(a);
    return host === undefined
      ? 0
      : [...host.connections].filter((connection) => b === undefined || connection.peer_id === b).length;
  }

  #dial(from: Host, to: string, address: string, signal: AbortSignal): Promise<CarrierConnection> {
    return new Promise((resolve, reject) => {
      const fail = (code: DialError['code'], message: string) => {
        signal.removeEventListener('abort', onAbort);
        reject(new DialError(code, message));
      };
      const onAbort = () => fail('timeout', 'connection timed out');
      if (signal.aborted) return onAbort();
      signal.addEventListener('abort', onAbort, { once: true });
      if (from.state !== 'alive') return fail('unreachable', 'this host is dead');
      const target = this.#hostAt(address);
      if (target === undefined) return fail('unreachable', `nothing at ${address}`);
      const network = networkOf(target, address);
      const there = this.#pipe(from.name, target.name, network);
      const back = this.#pipe(target.name, from.name, network);
      const drop = () => {
        this.#drop(from.name, target.name, there);
        this.#drop(target.name, from.name, back);
      };
      there.send(() => {
        if (signal.aborted) return drop();
        if (target.state === 'dark') return drop();
        const refuse = (code: DialError['code'], message: string) => {
          back.send(() => {
            drop();
            fail(code, message);
          });
        };
        if (target.state === 'dead') return refuse('unreachable', `connection refused by ${address}`);
        if (target.peer_id !== to)
          return refuse(
            'wrong-peer',
            'a different host answers at this address (its peer ID does not match)',
          );
        if (!target.events.admit(from.peer_id)) return refuse('refused', 'the peer closed the connection');
        const near = new MemoryConnection(to, address, there, (...args) => from.events.stream(...args));
        // A host that does not listen still needs a source address, because join attempts are counted by
        // address.
        const source =
          (network === 'primary' ? from.addresses[0] : from.secondary_address) ?? `/memory/${from.peer_id}`;
        const far = new MemoryConnection(from.peer_id, source, back, (...args) =>
          target.events.stream(...args),
        );
        MemoryConnection.join(near, far);
        let ends = 2;
        for (const end of [near, far]) end.onClose(() => (--ends === 0 ? drop() : undefined));
        this.#track(target, far);
        back.send(() => {
          signal.removeEventListener('abort', onAbort);
          if (signal.aborted || from.state !== 'alive' || !far.open) {
            near.abort('the connection attempt was canceled');
            if (!signal.aborted) reject(new DialError('refused', 'the peer closed the connection'));
            return;
          }
          this.#track(from, near);
          resolve(near);
        });
        target.events.inbound(far);
      });
    });
  }

  #probe(from: string, address: string, timeout_ms: number): Promise<boolean> {
    const target = this.#hostAt(address);
    const passes = (a: string, b: string) => !this.#cuts.has(pairKey(a, b)) || this.#isStall(a, b);
    const answers =
      target?.state === 'alive' &&
      this.#isPlugged(from, target.name, networkOf(target, address)) &&
      passes(from, target.name) &&
      passes(target.name, from);
    const delay_ms = answers
      ? 2 * (this.#delays.get(pairKey(from, target.name)) ?? this.#default_delay_ms)()
      : timeout_ms;
    return new Promise(
      (resolve) => void this.#env.after(Math.min(delay_ms, timeout_ms), () => resolve(delay_ms < timeout_ms)),
    );
  }

  #hostAt(address: string): Host | undefined {
    const hosts = this.#listening.get(address) ?? [];
    // A host that was recreated with another peer ID has taken over the address.
    return hosts.find((host) => host.state === 'alive') ?? hosts[0];
  }

  #track(host: Host, connection: MemoryConnection): void {
    host.connections.add(connection);
    connection.onClose(() => host.connections.delete(connection));
  }

  #isPlugged(a: string, b: string, network: MeshNetwork): boolean {
    const unplugged = this.#unplugged[network];
    return unplugged.size === 0 || !(unplugged.has(a) || unplugged.has(b));
  }

  #pipe(from: string, to: string, network: MeshNetwork): MemoryPipe {
    const key = pairKey(from, to);
    const pipe = new MemoryPipe(this.#env, {
      cut: () => this.#cuts.has(key) || !this.#isPlugged(from, to, network),
      delay_ms: () => (this.#delays.get(key) ?? this.#default_delay_ms)(),
    });
    const present = this.#pipes.get(key);
    if (present === undefined) this.#pipes.set(key, new Set([pipe]));
    else present.add(pipe);
    return pipe;
  }

  #drop(from: string, to: string, pipe: MemoryPipe): void {
    pipe.kill();
    const key = pairKey(from, to);
    const left = this.#pipes.get(key);
    left?.delete(pipe);
    if (left?.size === 0) this.#pipes.delete(key);
  }

  /**
   * Removes the cut of one direction. Only the pipes of that direction can have held packets back because of
   * it.
   */
  #mend(key: string): void {
    if (!this.#cuts.delete(key)) return;
    for (const pipe of this.#pipes.get(key) ?? []) pipe.healed();
  }
}

const nobody: CarrierEvents = { admit: () => false, inbound: () => undefined, stream: () => undefined };

const addressesOf = ({ addresses, secondary_address }: Host): readonly string[] =>
  secondary_address === undefined ? addresses : [...addresses, secondary_address];

const networkOf = (host: Host, address: string): MeshNetwork =>
  address === host.secondary_address ? 'secondary' : 'primary';

function pairKey(from: string, to: string): string {
  return `${from} ${to}`;
}
