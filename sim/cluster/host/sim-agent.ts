/**
 * One run of an agent (Skein's main process on each host) on a simulated host, from start to exit. It
 * corresponds to the real main.ts and agent.ts, without the local socket. The "member" is the part of the
 * agent that runs once the host belongs to a cluster. All access to the host goes through the agent's
 * simulated process, so every pending operation ends with that process.
 */

import { type KnownLevels, UnknownLevel } from '../../../src/config/levels.ts';
import { default_timing } from '../../../src/consensus/api.ts';
import type { KeeperClient } from '../../../src/keeper/keeper-client.ts';
import type { ClusterGeneration } from '../../../src/mesh/mesh-types.ts';
import type { AgentOptions } from '../../../src/node/base/agent-options.ts';
import type { ApiHandler } from '../../../src/node/base/api/api-server.ts';
import { unpaced } from '../../../src/node/base/api/request-scheduler.ts';
import type { Host } from '../../../src/node/base/host/host.ts';
import type { Member } from '../../../src/node/base/member-types.ts';
import type { MachineEnv } from '../../../src/node/base/store/machine.ts';
import { found } from '../../../src/node/cluster/membership/bootstrap.ts';
import { endGuests } from '../../../src/node/cluster/membership/end-guests.ts';
import { joinCluster, parseJoining } from '../../../src/node/cluster/membership/joining.ts';
import {
  type MemberFile,
  readMemberFile,
  removeMemberFile,
} from '../../../src/node/cluster/membership/member-file.ts';
import { restore_message } from '../../../src/node/cluster/membership/restore-watch.ts';
import {
  onSuperseded,
  type RecoverApiDeps,
  recoverMethods,
  supersededText,
} from '../../../src/node/cluster/recovery/recover-api.ts';
import { completePending } from '../../../src/node/cluster/recovery/recover-store.ts';
import { memberMethods } from '../../../src/node/services/api/api-methods.ts';
import type { HostDrivers } from '../../../src/node/start/make-drivers.ts';
import { startMember } from '../../../src/node/start/member.ts';
import type { Env, LogLevel } from '../../../src/runtime/env.ts';
import { fatalStatus } from '../../../src/runtime/fatal-error.ts';
import type { Knobs } from '../../kit/knobs.ts';
import { begin_wall_s, type World } from '../world.ts';
import { decodeOnce, readSnapshotOnce } from './decoded.ts';
import type { SimProcess } from './sim-process.ts';
import { type WaitingProposals, watchReplica } from './watched-replica.ts';

/** The agent's host interface, plus the directory operation that agent.ts performs itself. */
export interface AgentHost extends Host {
  setImageAside(): Promise<void>;
}

export interface AgentDeps {
  readonly world: World;
  readonly name: string;
  /** The address on which it listens. */
  readonly ip: string;
  readonly knobs: Knobs;
  readonly proc: SimProcess;
  /** The ID of this run of the agent, which is unique across hosts and restarts. */
  readonly life: string;
  wall_offset_ms(): number;
  wasRestored(): boolean;
  /** The feature levels that this version of the software supports. */
  readonly levels: KnownLevels;
  connect(): Promise<KeeperClient>;
  host(env: Env): AgentHost;
  drivers(keeper: KeeperClient): HostDrivers;
  /** Called when the member has started, and whenever it has applied an entry. */
  onApplied(member: Member): void;
  /** Exits the agent's process. */
  exit(code: number): void;
}

const quiet: ReadonlySet<LogLevel> = new Set(['debug']);
const close_timeout_ms = 8_000;
const no_client = {
  signal: new AbortController().signal,
  pace: unpaced,
  event: () => undefined,
  upgrade: () => undefined,
};

export class SimAgent {
  readonly #deps: AgentDeps;
  readonly #env: Env;
  readonly #host: AgentHost;
  #keeper: KeeperClient | null = null;
  #drivers: HostDrivers | null = null;
  #methods: ReadonlyMap<string, ApiHandler> = new Map();
  #member: Member | null = null;
  /**
   * The file that records this host's cluster membership, if the cluster was recovered without this host.
   * Otherwise null.
   */
  #stood: MemberFile | null = null;
  readonly #recovery: RecoverApiDeps;
  readonly #superseded: (theirs: ClusterGeneration) => void;
  #waiting: () => WaitingProposals = () => ({ count: 0, bytes: 0 });
  #up = false;
  #terminating = false;
  #ids = 0;
  /** The reject functions of the pending client calls. They are called when this agent exits. */
  readonly #clients = new Set<(error: Error) => void>();

  constructor(deps: AgentDeps) {
    this.#deps = deps;
    this.#env = this.#makeEnv();
    this.#host = deps.host(this.#env);
    this.#recovery = this.#recoverDeps();
    this.#superseded = onSuperseded(this.#recovery);
  }

  get member(): Member | null {
    return this.#member;
  }

  /** The commands that this agent has proposed to its Raft replica, and that are not answered yet. */
  get waiting_proposals(): WaitingProposals {
    return this.#waiting();
  }

  /** Whether the agent is inactive because its cluster was recovered without it. */
  get stands_down(): boolean {
    return this.#stood !== null;
  }

  /** Whether the agent has read its member file and serves requests. */
  get up(): boolean {
    return this.#up;
  }

  async start(): Promise<void> {
    const deps = this.#deps;
    try {
      this.#keeper = await deps.connect();
      this.#drivers = deps.drivers(this.#keeper);
      this.#methods = recoverMethods(this.#recovery);
      const read = await readMemberFile(this.#host.membership);
      const file = read && (await completePending(this.#host, read));
      if (read?.pending_follow) deps.world.marks.hit('host followed');
      if (file?.superseded) {
        this.#stood = file;
        deps.world.marks.hit('host stands down');
        this.#env.log('error', supersededText(file));
      } else if (file) await this.#begin(file);
      this.#up = true;
    } catch (error) {
      if (deps.proc.ended) return;
      this.#env.fatal('the agent cannot start', error);
    }
  }

  /** Calls a method as a client of the local API. Rejects if the agent exits first. */
  call(method: string, params: Record<string, unknown>): Promise<unknown> {
    return this.#asClient(async () => {
      const handler = this.#methods.get(method);
      if (handler === undefined) throw new Error(`${this.#deps.name} is in no cluster`);
      return handler(params, no_client);
    });
  }

  found(params: unknown): Promise<void> {
    return this.#asClient(async () => {
      await this.#beginNew(await found({ ...this.#parts(), host: this.#host }, params));
    });
  }

  async join(token: string): Promise<void> {
    const begin = await this.register(token);
    await begin();
  }

  /**
   * The first half of {@link join}: the host becomes a node. Resolves with the second half, which starts the
   * member.
   */
  register(token: string): Promise<() => Promise<void>> {
    return this.#asClient(async () => {
      const deps = { ...this.#parts(), host: this.#host, life: this.#deps.life };
      const file = await joinCluster(deps, parseJoining(deps, { token }));
      return () => this.#asClient(() => this.#beginNew(file));
    });
  }

  /** Handles SIGTERM as main.ts does. */
  terminate(): void {
    const { proc, exit } = this.#deps;
    const member = this.#member;
    proc.after(close_timeout_ms, () => exit(1));
    if (!this.#up || member === null) exit(0);
    else if (!this.#terminating) void member.close(true).then(() => exit(0));
    this.#terminating = true;
  }

  /** Rejects all pending client calls. Call this when the agent's process has ended. */
  ended(): void {
    for (const tell of [...this.#clients]) tell(new Error(`the agent of ${this.#deps.name} ended`));
    this.#clients.clear();
  }

  #parts() {
    return {
      options: this.#options(),
      env: this.#env,
      boot: this.#keeper!.boot,
      boot_id: this.#keeper!.boot_id,
    };
  }

  #asClient<T>(act: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#clients.add(reject);
      act()
        .then(resolve, reject)
        .finally(() => this.#clients.delete(reject));
    });
  }

  /** Starts a new member. As in agent.ts, a failure removes the member file and makes the agent exit. */
  async #beginNew(file: MemberFile): Promise<void> {
    try {
      await this.#begin(file);
    } catch (error) {
      await removeMemberFile(this.#host.membership);
      this.#env.after(100, () => this.#deps.exit(1));
      throw error;
    }
  }

  async #begin(file: MemberFile): Promise<void> {
    const deps = this.#deps;
    const member = await startMember({
      options: this.#options(),
      env: this.#env,
      host: this.#host,
      keeper: this.#keeper!,
      drivers: this.#drivers!,
      file,
      version: '0.0.0-sim',
      crash: null,
      setImageAside: () => this.#host.setImageAside(),
      left: (reason) => void this.#leave(reason),
      superseded: this.#superseded,
      restart: () => this.#deps.exit(0),
    });
    this.#member = member;
    this.#waiting = watchReplica(member.replica);
    this.#methods = new Map([...recoverMethods(this.#recovery), ...memberMethods(member)]);
    member.onApplied(() => deps.onApplied(member));
    deps.onApplied(member);
  }

  /** Leaves the cluster. As in agent.ts, the guests are stopped before the member file is removed. */
  async #leave(reason: string): Promise<void> {
    this.#methods = new Map();
    this.#env.log('warn', 'leaving the cluster', { reason });
    this.#deps.world.marks.hit('host left');
    await this.#member?.retire(reason);
    const hypervisors = this.#drivers!.hypervisors;
    await endGuests({ env: this.#env, hypervisors }, Number.POSITIVE_INFINITY);
    await removeMemberFile(this.#host.membership);
    this.#env.after(50, () => this.#deps.exit(0));
  }

  /**
   * Returns the dependencies of a cluster recovery as in agent.ts, except that no copy of the old data is
   * kept.
   */
  #recoverDeps(): RecoverApiDeps {
    return {
      env: this.#env,
      host: this.#host,
      member: () => this.#member,
      stood: () => this.#stood,
      stop: async () => {
        const stopped = this.#member;
        this.#member = null;
        this.#methods = new Map();
        await stopped?.close(false);
      },
      keepCopy: async (name) => name,
      exit: (code) => this.#deps.exit(code),
    };
  }

  #options(): AgentOptions {
    const { raft_limits } = this.#deps.world.habits;
    return {
      name: this.#deps.name,
      data_dir: '/var/lib/skein',
      run_dir: '/run/skein',
      log_dir: '/var/log/skein',
      listen: [`/ip4/${this.#deps.ip}/tcp/1820`],
      gate_listen: { host: this.#deps.ip, port: 1821 },
      timing: default_timing,
      test_hooks: true,
      master_ip_script: '',
      reboot_program: '/reboot',
      vif_script: '',
      hooks_dir: '/none',
      restricted_dir: '/none',
      remote_commands: false,
      health_program: '/health',
      os_paths: [],
      ...(raft_limits === undefined ? {} : { raft_limits }),
    };
  }

  #makeEnv(): Env & MachineEnv {
    const { proc, world, name, knobs, levels } = this.#deps;
    return {
      levels,
      decode: decodeOnce,
      readSnapshot: readSnapshotOnce,
      now_ms: () => proc.now_ms(),
      wall_s: () => begin_wall_s + (world.time.now_ms + this.#deps.wall_offset_ms()) / 1000,
      after: (delay_ms, fn) => proc.after(delay_ms, fn),
      tasks: {
        // A task logs its errors and goes on, which must not hide a programming error from the simulator.
        ran(_task, task_name, error) {
          if (!proc.ended && [TypeError, RangeError, ReferenceError].some((kind) => error instanceof kind))
            world.fail(`${name}: task ${task_name}: ${error?.stack}`);
        },
        stopped: () => undefined,
        reports: () => [],
      },
      random: knobs.random,
      uuid: () => {
        this.#ids += 1;
        const hex = (digits: number) =>
          Math.floor(knobs.random() * 16 ** digits)
            .toString(16)
            .padStart(digits, '0');
        return `${hex(8)}-${hex(4)}-4${hex(3)}-8${hex(3)}-${hex(6)}${hex(6)}`;
      },
      secret: (length) => Uint8Array.from({ length }, () => Math.floor(knobs.random() * 256)),
      log: (level, message, fields) => {
        if (proc.ended || quiet.has(level)) return;
        const { stack: _, ...shown } = fields ?? {};
        world.trace.add(world.time.now_ms, name, `${level} ${message} ${JSON.stringify(shown)}`);
        this.#remark(message, shown);
      },
      fatal: (reason, cause) => {
        if (proc.ended) return;
        if (isOfDisk(cause)) {
          world.marks.hit('agent ended for its disk');
          world.trace.add(world.time.now_ms, name, `fatal: ${reason}`);
        } else if (cause instanceof UnknownLevel) {
          world.marks.hit('agent too old');
          world.trace.add(world.time.now_ms, name, `ends: ${reason}`);
        } else world.fail(`${name}: fatal: ${reason}${cause instanceof Error ? `\n${cause.stack}` : ''}`);
        this.#deps.exit(fatalStatus(cause));
      },
    };
  }

  #remark(message: string, fields: Record<string, unknown>): void {
    const { name, world } = this.#deps;
    const { marks, watcher } = world;
    if (message === 'role') watcher.tookRole(name, String(fields['role']));
    if (message === 'role' && fields['role'] === 'leader' && fields['established'] === false)
      watcher.leading(name, 'elected');
    else if (message === 'leader') {
      marks.hit('new leader');
      watcher.leading(name, 'leads');
    } else if (message === 'transferring leadership') watcher.leading(name, 'hands-over');
    else if (message === "the leader's host is unreachable")
      watcher.gaveUpLeader(name, Number(fields['leader']));
    else if (message === 'recovered the cluster on this host: starting a new generation')
      marks.hit('cluster recovered');
    else if (message === 'installed a Raft snapshot') marks.hit('snapshot installed');
    else if (message.startsWith('the Raft log is damaged')) marks.hit('storage found damaged');
    else if (message === restore_message) {
      marks.hit('data directory found restored');
      if (!this.#deps.wasRestored())
        world.fail(`O33: ${name} takes its own data directory for an old copy: ${fields['proof']}`);
    } else if (message === 'repair') marks.hit('repair');
    else if (message === 'killing a guest' && String(fields['why']).includes('no longer assigned'))
      marks.hit('guest superseded');
  }
}

/**
 * Returns whether an error was caused by an injected disk fault (EIO or ENOSPC). Any other fatal error of an
 * agent is a bug.
 */
function isOfDisk(cause: unknown): boolean {
  for (let at = cause; at instanceof Error; at = at.cause)
    if ('code' in at && (at.code === 'EIO' || at.code === 'ENOSPC')) return true;
  return false;
}
