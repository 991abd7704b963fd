/**
 * Runs the agent's services, reports their failures, and restarts them. An error belongs to a service only if
 * it arose in that service's asynchronous context (service-view.ts). Even there, a broken invariant ends the
 * agent.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { subscribe } from 'node:diagnostics_channel';
import type { Socket } from 'node:net';
import type { HostProblem } from '../../../ops/host-problems.ts';
import { Backoff } from '../../../runtime/backoff.ts';
import type { Env } from '../../../runtime/env.ts';
import { endsAgent } from '../../../runtime/task.ts';
import { within } from '../../../runtime/within.ts';
import { type Border, type Callable, viewOf } from './service-view.ts';
import type { Service, ServiceSpec, Services } from './services.ts';

const first_delay_ms = 1_000;
const max_delay_ms = 60_000;
/**
 * A service counts as healthy again after it has run for this long without a failure. A problem must last
 * half as long to raise an alert.
 */
const stable_ms = 60_000;
const stop_timeout_ms = 5_000;
/** Failures are logged at most this often, because a service may fail for every entry of the Raft log. */
const log_every_ms = 10_000;

/**
 * The methods of the core that take a listener as their last argument and return a function that removes it.
 */
const listening_methods: ReadonlySet<string> = new Set(['on', 'onApplied', 'onChanges', 'onPeer', 'follow']);
/** The methods that permanently register the only handler for a name. */
const handling_methods: ReadonlySet<string> = new Set(['handle', 'handleStream']);

/** The context of one start of a service. */
interface Scope {
  readonly name: string;
  /** Schedules a restart of the service, unless this start has already been stopped. */
  failed?(): void;
}

interface Failure {
  readonly message: string;
  readonly until_ms: number;
  readonly logged_ms: number;
}

export class Supervisor implements Services {
  readonly #env: Pick<Env, 'after' | 'now_ms' | 'log' | 'tasks'>;
  readonly #context = new AsyncLocalStorage<Scope | undefined>();
  readonly #failures = new Map<string, Failure>();
  /** The errors that services have reported through `setObstacle`, by service name. */
  readonly #obstacles = new Map<string, string>();
  /** The current handler of each call from other agents, because each method can be registered only once. */
  readonly #handlers = new Map<string, Callable>();

  constructor(env: Pick<Env, 'after' | 'now_ms' | 'log' | 'tasks'>) {
    this.#env = env;
    // Node.js gives accepted connections no asynchronous context, so bind their events to the server's
    // context.
    subscribe('net.server.socket', (message) => {
      const { socket } = message as { readonly socket: Socket };
      if (this.#context.getStore() !== undefined)
        socket.emit = AsyncLocalStorage.bind(socket.emit.bind(socket));
    });
  }

  /**
   * Records an uncaught error as the failure of the current service. The process's error handlers call it.
   * Returns false if the error must end the agent.
   */
  absorb(error: unknown): boolean {
    const scope = this.#context.getStore();
    if (scope === undefined || endsAgent(error)) return false;
    // After an uncaught exception, Node may keep its context and give it to connections that the core accepts
    // later.
    this.#context.enterWith(undefined);
    this.#fail(scope, error);
    return true;
  }

  /** Runs `act` as a part of the core, even if a service calls it. */
  outside<T>(act: () => T): T {
    return this.#context.run(undefined, act);
  }

  /**
   * Like {@link run}, but the caller gets the result or the error of `act`. Only later asynchronous failures
   * count as the service's.
   */
  inside<T>(name: string, act: () => T): T {
    return this.#context.run({ name }, act);
  }

  run(name: string, act: () => void): void {
    this.#guard({ name }, act);
  }

  /**
   * Lets a service that retries on its own report the error that keeps it from working. Null clears the
   * error.
   */
  setObstacle(name: string, error: Error | null): void {
    if (error === null) this.#obstacles.delete(name);
    else this.#obstacles.set(name, error.message);
  }

  problems(): readonly HostProblem[] {
    const now_ms = this.#env.now_ms();
    const messages = new Map(this.#obstacles);
    for (const [name, { message, until_ms }] of this.#failures)
      if (now_ms < until_ms) messages.set(name, message);
    const found = [...messages].map(([name, message]) => ({
      id: name.replaceAll(' ', '-'),
      text: `has a failure in its service "${name}": ${message}`,
      effect: 'Guests are not affected, and the agent keeps trying.',
    }));
    // Failing tasks are reported with the same problem kind as failing services, because a leader of an
    // earlier release knows no other kind.
    for (const { name, problem } of this.#env.tasks?.reports() ?? [])
      if (problem !== null)
        found.push({
          id: `task/${name}`,
          text: `has a background task "${name}" that keeps failing: ${problem}`,
          effect: 'The agent keeps trying.',
        });
    return found.map(({ id, text, effect }) => ({
      id,
      kind: 'service-failing',
      severity: 'warning',
      text,
      remedy: `${effect} Read the details with "skein logs" on that host.`,
    }));
  }

  start<Parts extends object, Running>(spec: ServiceSpec<Parts, Running>): Service<Running> {
    const env = this.#env;
    const { name } = spec;
    let latest: Running | null = null;
    let end: () => Promise<void> = async () => undefined;
    let cancel: () => void = () => undefined;
    let is_stopped = false;
    const backoff = new Backoff(first_delay_ms, max_delay_ms);

    const begin = (): void => {
      const begun_ms = env.now_ms();
      const listeners = new Set<() => void>();
      const timers = new Set<() => void>();
      let started: { readonly running: Running } | null = null;
      let ended: Promise<void> | null = null;
      const endOnce = (): Promise<void> =>
        (ended ??= (async () => {
          // If the start failed halfway, `stop` is not called, so its timers must be canceled here.
          for (const off of [...listeners, ...(started ? [] : timers)]) off();
          if (started === null) return;
          const { running } = started;
          const stopped = this.#context.run({ name }, async () => spec.stop(running));
          await within(env.after, stopped, stop_timeout_ms, 'stopping').catch((error: unknown) => {
            if (endsAgent(error)) throw error;
            this.#fail({ name }, error);
          });
        })());
      const failed = (): void => {
        if (ended !== null || (started !== null && spec.keeps_running)) return;
        if (env.now_ms() - begun_ms >= stable_ms) backoff.reset();
        const wait_ms = backoff.next();
        this.#extend(name, wait_ms);
        void endOnce().then(() => {
          if (!is_stopped) cancel = env.after(wait_ms, begin);
        });
      };
      const scope: Scope = { name, failed };
      end = endOnce;
      const parts = viewOf(spec.parts, this.#border(scope, listeners, timers));
      this.#guard(scope, () => {
        started = { running: spec.start(parts) };
        latest = started.running;
      });
    };
    begin();

    return {
      latest: () => latest,
      stop: () => {
        is_stopped = true;
        cancel();
        this.#obstacles.delete(name);
        return this.outside(end);
      },
    };
  }

  #border(scope: Scope, listeners: Set<() => void>, timers: Set<() => void>): Border {
    const keepIn = (kept: Set<() => void>) => (register: Callable, args: readonly unknown[]) => {
      const callback = args.at(-1);
      // A driver may have a method of the same name that takes no callback.
      if (typeof callback !== 'function') return register(...args);
      const remove = register(...args.slice(0, -1), (...values: readonly unknown[]) => {
        if (kept === timers) kept.delete(off);
        this.#guard(scope, () => callback(...values));
      }) as () => void;
      const off = (): void => {
        kept.delete(off);
        remove();
      };
      kept.add(off);
      return off;
    };
    const handle =
      (method: string) =>
      (register: Callable, [name, handler]: readonly unknown[]) => {
        const key = `${method} ${name}`;
        if (!this.#handlers.has(key))
          register(name, (...values: readonly unknown[]) => this.#handlers.get(key)!(...values));
        // The handler's error is sent to the calling agent, and does not count as a failure of the service.
        this.#handlers.set(key, (...values) => this.#context.run(scope, handler as Callable, ...values));
      };
    return {
      outside: (act) => this.outside(act),
      subscription(method) {
        if (method === 'after') return keepIn(timers);
        if (listening_methods.has(method)) return keepIn(listeners);
        return handling_methods.has(method) ? handle(method) : null;
      },
    };
  }

  #guard(scope: Scope, act: () => void): void {
    try {
      this.#context.run(scope, act);
    } catch (error) {
      if (endsAgent(error)) throw error;
      this.#fail(scope, error);
    }
  }

  #fail({ name, failed }: Scope, error: unknown): void {
    const now_ms = this.#env.now_ms();
    const last = this.#failures.get(name);
    const is_logged = last === undefined || now_ms - last.logged_ms >= log_every_ms;
    if (is_logged)
      this.#env.log('error', 'a service has failed', {
        service: name,
        error: error instanceof Error ? error.stack : String(error),
      });
    this.#failures.set(name, {
      message: error instanceof Error ? error.message : String(error),
      until_ms: Math.max(last?.until_ms ?? 0, now_ms + stable_ms),
      logged_ms: is_logged ? now_ms : last.logged_ms,
    });
    if (failed) this.outside(failed);
  }

  /**
   * Extends the reporting of a failure by the delay before the restart, which must not count as time without
   * a failure.
   */
  #extend(name: string, wait_ms: number): void {
    const failure = this.#failures.get(name)!;
    this.#failures.set(name, { ...failure, until_ms: this.#env.now_ms() + wait_ms + stable_ms });
  }
}
