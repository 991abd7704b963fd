/**
 * Runs the agent, the node's main process, as a child of the keeper, the host's supervisor process. They talk
 * over a duplex pipe on descriptor 3. The agent is restarted whenever it exits. It is killed when it stops
 * sending messages. At most one agent runs at a time, and restart-policy.ts limits the rate of restarts. This
 * code must never touch a guest, because guests keep running when the agent dies.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import type { Duplex } from 'node:stream';
import { encodeLine, LineReader } from '../runtime/json-lines.ts';
import {
  fixable_exits,
  type GuardedGuests,
  initial_restart,
  nextRestart,
  type RestartState,
} from '../runtime/restart-policy.ts';
import type { KeeperOutput } from './keeper-protocol.ts';
import { runQueueWaitMs } from './proc-stat.ts';
import { ProcessorWait } from './processor-wait.ts';

export interface AgentProcessOptions {
  readonly argv: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly now_ms: () => number;
  /** Longest delay before a restart after an ordinary end; default {@link max_delay_ms}. */
  readonly most_restart_delay_ms?: number;
  readonly guests: () => GuardedGuests;
  /** Returns how long the agent may go without sending a message, given the time of its last one. */
  readonly patienceMs: (heard_ms: number) => number;
  /**
   * Returns how long a process has waited for a CPU. Only tests replace the default, {@link runQueueWaitMs}.
   */
  readonly waitedMs?: (pid: number) => number;
  /** Called when bytes have arrived, before any of them is looked at. */
  readonly beforeInput: () => void;
  readonly onLine: (line: Record<string, unknown>) => void;
  /** Called once for each agent process, when its pipe closes or it exits. */
  readonly onGone: () => void;
  readonly log: (message: string, fields?: Record<string, unknown>) => void;
}

/** After this time without a message, the agent's heartbeat is overdue. */
export const quiet_ms = 2_000;
/**
 * A new agent is not killed within this time until it has reported a lease (the node's permission to run
 * high-availability guests). It may have to read a large Raft log first, and the next agent would be no
 * faster.
 */
export const agent_start_timeout_ms = 60_000;
/**
 * An agent that leaves more than this unread is killed, so that the queue cannot fill the keeper's memory.
 */
const max_queued_bytes = 8_388_608;

interface Running {
  readonly child: ChildProcess;
  readonly pipe: Duplex;
  readonly started_ms: number;
  heard_ms: number | null;
  has_had_lease: boolean;
  readonly wait: ProcessorWait;
  gone: boolean;
}

export class AgentProcess {
  readonly #options: AgentProcessOptions;
  #running: Running | null = null;
  #restart: RestartState = initial_restart;
  #timer: NodeJS.Timeout | null = null;
  #stopping = false;
  /**
   * The message for the last exit, if an administrator must fix its cause. It is not logged again for the
   * same cause, because that cause may be a full disk.
   */
  #fixable_cause: string | null = null;

  constructor(options: AgentProcessOptions) {
    this.#options = options;
  }

  start(): void {
    this.#timer = null;
    const [program = '', ...rest] = this.#options.argv;
    const child = spawn(program, rest, {
      env: { ...this.#options.env, SKEIN_KEEPER_FD: '3' },
      stdio: ['ignore', 'inherit', 'inherit', 'pipe'],
    });
    const running: Running = {
      child,
      pipe: child.stdio[3] as Duplex,
      started_ms: this.#options.now_ms(),
      heard_ms: null,
      has_had_lease: false,
      wait: new ProcessorWait(() => this.#waitedMs(child)),
      gone: false,
    };
    this.#running = running;
    child.once('error', (error) => {
      this.#options.log('agent could not be started', { program, error: error.message });
      if (child.pid === undefined) this.#ended(running, null, null);
    });
    child.once('exit', (code, signal) => this.#ended(running, code, signal));
    const reader = new LineReader((line) => {
      running.heard_ms = this.#options.now_ms();
      if (this.#running === running && !running.gone) this.#options.onLine(line);
    });
    running.pipe.on('data', (chunk: Uint8Array) => {
      this.#options.beforeInput();
      running.wait.heard();
      try {
        reader.push(chunk);
      } catch (error) {
        this.#options.log('agent sent an invalid message; killing it', { error: (error as Error).message });
        this.#disconnect(running);
      }
    });
    running.pipe.on('error', (error) =>
      this.#options.log('error on the pipe to the agent', { error: error.message }),
    );
    running.pipe.once('close', () => this.#disconnect(running));
    running.pipe.once('end', () => this.#disconnect(running));
  }

  /** Drops the line when there is no agent to read it. */
  send(line: KeeperOutput): void {
    const running = this.#running;
    if (running === null || running.gone || running.pipe.destroyed) return;
    if (running.pipe.writableLength > max_queued_bytes) {
      this.#options.log('agent is not reading its messages; killing it', {
        queued_bytes: running.pipe.writableLength,
      });
      this.#disconnect(running);
      return;
    }
    running.pipe.write(encodeLine(line));
  }

  /**
   * Returns a `send` for the current agent only. Each agent numbers its requests from 1, so no other may get
   * its replies.
   */
  replySender(): (line: KeeperOutput) => void {
    const asking = this.#running;
    return (line) => {
      if (this.#running === asking) this.send(line);
    };
  }

  /**
   * Returns the time at which the agent is considered hung unless it sends a message, or null if none runs.
   */
  hungAtMs(): number | null {
    const running = this.#running;
    if (running === null || running.gone) return null;
    const { started_ms, heard_ms, has_had_lease, wait } = running;
    const start_due_ms = has_had_lease ? 0 : started_ms + agent_start_timeout_ms;
    const beat_due_ms = heard_ms === null ? 0 : heard_ms + this.#options.patienceMs(heard_ms);
    return Math.max(start_due_ms, beat_due_ms) + wait.excused_ms;
  }

  /** The agent has reported a lease, so it has finished starting. */
  noteLease(): void {
    if (this.#running !== null) this.#running.has_had_lease = true;
  }

  /**
   * Whether the agent is gone, starting or missing its heartbeats, so that it cannot be relied on to report
   * anything.
   */
  isQuiet(): boolean {
    const running = this.#running;
    if (running === null || running.gone || running.heard_ms === null) return true;
    return this.#options.now_ms() - running.heard_ms >= quiet_ms;
  }

  /**
   * Restarts the heartbeat timeout after the keeper itself was stalled and could not read the agent's
   * messages.
   */
  restartTimeout(): void {
    if (this.#running !== null && this.#running.heard_ms !== null)
      this.#running.heard_ms = this.#options.now_ms();
  }

  check(): void {
    const hung_at_ms = this.hungAtMs();
    if (hung_at_ms === null || this.#running === null || this.#options.now_ms() < hung_at_ms) return;
    if (this.#running.wait.extend()) return;
    this.#options.log('agent sent no heartbeat; killing it', { pid: this.#running.child.pid });
    this.#disconnect(this.#running);
  }

  /**
   * Asks the agent to exit. It is then restarted from the installed files, which may be a new version. That
   * version may fix what made the earlier agents fail, so their delays are forgotten.
   */
  renew(): void {
    this.#options.log('restarting the agent', { pid: this.#running?.child.pid });
    this.#restart = initial_restart;
    if (this.#timer === null) return void this.#running?.child.kill('SIGTERM');
    clearTimeout(this.#timer);
    this.start();
  }

  /** Stops the agent for good, with SIGTERM and, after the timeout, with SIGKILL. */
  async stop(timeout_ms: number): Promise<void> {
    this.#stopping = true;
    if (this.#timer !== null) clearTimeout(this.#timer);
    const running = this.#running;
    if (running === null || running.child.pid === undefined) return;
    const { child } = running;
    if (child.exitCode !== null || child.signalCode !== null) return;
    const ended = new Promise<void>((resolve) => child.once('exit', () => resolve()));
    child.kill('SIGTERM');
    const timer = setTimeout(() => {
      this.#options.log('agent did not exit in time; killing it', { timeout_ms });
      child.kill('SIGKILL');
    }, timeout_ms);
    await ended;
    clearTimeout(timer);
  }

  #waitedMs(child: ChildProcess): number {
    return child.pid === undefined ? 0 : (this.#options.waitedMs ?? runQueueWaitMs)(child.pid);
  }

  /** Closes the pipe and kills the agent. The keeper cannot supervise an agent without a pipe. */
  #disconnect(running: Running): void {
    this.#gone(running);
    // During a shutdown, the agent may close its pipe before it has finished its work.
    if (!this.#stopping) running.child.kill('SIGKILL');
    running.pipe.destroy();
  }

  #gone(running: Running): void {
    if (running.gone) return;
    running.gone = true;
    this.#options.onGone();
  }

  #ended(running: Running, code: number | null, signal: string | null): void {
    this.#gone(running);
    running.pipe.destroy();
    if (this.#running !== running) return;
    this.#running = null;
    if (this.#stopping) return;
    const lived_ms = this.#options.now_ms() - running.started_ms;
    const { guests, most_restart_delay_ms } = this.#options;
    const decision = nextRestart(this.#restart, code, lived_ms, most_restart_delay_ms, guests());
    this.#restart = decision.state;
    const fixable_cause = fixable_exits.get(code) ?? null;
    if (fixable_cause === null || this.#fixable_cause !== fixable_cause) {
      this.#options.log('agent ended', { code, signal, lived_ms, restart_in_ms: decision.wait_ms });
      if (fixable_cause !== null) this.#options.log(fixable_cause);
    }
    this.#fixable_cause = fixable_cause;
    if (decision.allows_failover)
      this.#options.log('the agent keeps failing; waiting longer, so that its guests can fail over', {
        restart_in_ms: decision.wait_ms,
      });
    this.#timer = setTimeout(() => this.start(), decision.wait_ms);
  }
}
