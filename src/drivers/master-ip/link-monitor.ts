/**
 * Remembers what `ip` has said about this host's interfaces until the kernel reports a change. Starting `ip`
 * for each periodic check would take a quarter of an idle leader's CPU time.
 */
import { runCommand } from '../process/run-command.ts';
import { steadyMs } from '../process/steady-clock.ts';

/** `ip monitor` does not say when it has begun to listen. */
const start_ms = 1_000;
/** This bounds the harm of a lost message. */
const longest_age_ms = 30_000;
const unused_ms = 10_000;
const lifetime_ms = 86_400_000;

export class LinkMonitor {
  readonly #known = new Map<string, { readonly value: unknown; readonly at_ms: number }>();
  #changes = 0;
  /** Null while the monitor does not run. */
  #listens_from_ms: number | null = null;
  #unused: NodeJS.Timeout | undefined;

  /** Returns the last result of `read` under this key, unless a link or an address has changed since. */
  async remembered<T>(key: string, read: () => Promise<T>, isKept = (_value: T) => true): Promise<T> {
    const at_ms = steadyMs();
    this.#listens_from_ms ??= this.#start();
    this.#unused?.refresh();
    const known = this.#known.get(key);
    if (known !== undefined && at_ms - known.at_ms < longest_age_ms) return known.value as T;
    const [changes, is_listening] = [this.#changes, at_ms >= this.#listens_from_ms];
    const value = await read();
    if (is_listening && changes === this.#changes && isKept(value)) this.#known.set(key, { value, at_ms });
    return value;
  }

  #forget(): void {
    this.#changes += 1;
    this.#known.clear();
  }

  #start(): number {
    const stop = new AbortController();
    const unused = setTimeout(() => stop.abort(), unused_ms).unref();
    this.#unused = unused;
    const argv = ['setpriv', '--pdeathsig', 'KILL', 'ip', '-oneline', 'monitor', 'link', 'address'];
    const onLine = (): void => this.#forget();
    // However it ends, the next reading starts it again, and is not answered from memory.
    const ended = (): void => {
      clearTimeout(unused);
      this.#listens_from_ms = null;
      this.#forget();
    };
    runCommand(argv, { timeout_ms: lifetime_ms, signal: stop.signal, max_output_bytes: 1_024, onLine }).then(
      ended,
      ended,
    );
    return steadyMs() + start_ms;
  }
}
