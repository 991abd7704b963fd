/**
 * Runs this host's probes (background health checks) repeatedly, and keeps their last results. Every wait for
 * a probe has a time limit. A probe that hangs or fails has no valid result, and is reported as a problem
 * itself.
 */
import { sameData } from '../../../config/store/canonical.ts';
import type { HostProblem, ProbeReport } from '../../../ops/host-problems.ts';
import type { Env } from '../../../runtime/env.ts';
import { startTask, type Task } from '../../../runtime/task.ts';
import { within } from '../../../runtime/within.ts';
import { redactSecrets } from '../../../text/redact.ts';
import type { Probe } from './probe.ts';

export interface ProbeLoopDeps {
  readonly env: Pick<Env, 'after' | 'wall_s' | 'log'>;
  /** Returns the factor by which the pauses between runs are multiplied (see `timeScale`). */
  scale(): number;
  /** False while this host's configuration may be outdated, or the host is shutting down. */
  mayRun(): boolean;
  /** Returns the problems that the agent has noticed during its normal work, without a probe. */
  known?(): readonly HostProblem[];
  /** Is called when the list of problems has changed. */
  changed(): void;
}

export interface ProbeLoop {
  report(): ProbeReport;
  /** Runs all probes now. A probe that takes too long keeps its previous result. */
  refresh(): Promise<ProbeReport>;
  /**
   * Call when something other than a probe has found a change on this host. The results that follow such
   * changes are unknown until their probes have run again.
   */
  hostChanged(): void;
  /** Call it whenever Raft log entries were applied. */
  wake(): void;
  stop(): void;
}

/** A new problem is reported only if it is found again after this pause. */
const confirm_ms = 5_000;
const while_failing_ms = 15_000;
const after_change_ms = 2_000;
const hangs_after_ms = 45_000;
const refresh_ms = 6_000;
/** These limits keep the heartbeat to the leader, which carries the problems, small. */
export const most_problems = 32;
const max_chars = 500;

const clip = (text: string): string => redactSecrets(text).slice(0, max_chars).toWellFormed();

function bounded({ unmet, ...problem }: HostProblem): HostProblem {
  const texts = { text: clip(problem.text), remedy: clip(problem.remedy) };
  return { ...problem, ...texts, ...(unmet && { unmet: { ...unmet, reason: clip(unmet.reason) } }) };
}

function noResult({ name }: Probe, reason: string): HostProblem {
  return {
    id: `probe/${name}`,
    kind: 'work-stalled',
    severity: 'warning',
    text: `has no result for its ${name}: ${reason}`,
    remedy: 'Look for storage or programs that hang on that host, and read its log with "skein logs".',
  };
}

class RepeatedProbe {
  readonly probe: Probe;
  problems: readonly HostProblem[] = [];
  checked_s: number | null = null;
  guest_networks: ProbeReport['guest_networks'];
  readonly #deps: ProbeLoopDeps;
  #last_found: readonly HostProblem[] = [];
  #running: Promise<void> | null = null;
  #refreshing: Promise<void> | null = null;
  #pause_ms = after_change_ms;
  /**
   * The task that repeats the probe. It has no name, so it is not monitored like other background tasks: a
   * probe reports its own failure and the time of its last result.
   */
  readonly #task: Task;

  constructor(probe: Probe, deps: ProbeLoopDeps) {
    this.probe = probe;
    this.#deps = deps;
    this.#task = startTask(deps.env, null, {
      every_ms: () => this.#pause_ms * deps.scale(),
      run: () => this.#run(false),
    });
  }

  refresh(): Promise<void> {
    const runAgain = async (): Promise<void> => {
      // Wait for a run in progress and then start a new one, because that run may have begun before the
      // administrator fixed the problem.
      await this.#running;
      // A request that arrives from now on must not share this run, but needs a later one.
      this.#refreshing = null;
      await this.#run(true);
      if (this.#hasUnconfirmed()) await this.#run(true);
    };
    this.#refreshing ??= runAgain();
    return this.#refreshing;
  }

  followChanges(): void {
    try {
      if (!this.#deps.mayRun() || !this.probe.isOutdated?.()) return;
    } catch {
      // If the check throws, run the probe, which then reports the error. The error must not propagate to the
      // caller, which may be building this node's heartbeat.
    }
    this.checked_s = null;
    void this.#run(false);
  }

  stop(): void {
    this.#task.stop();
    this.probe.stop?.();
  }

  #hasUnconfirmed(): boolean {
    return this.#last_found.length > this.problems.length;
  }

  #run(is_requested: boolean): Promise<void> {
    this.#running ??= this.#runOnce(is_requested).then((pause_ms) => {
      this.#running = null;
      this.#pause_ms = Math.min(pause_ms, this.probe.every_ms);
      this.#task.reschedule();
    });
    return this.#running;
  }

  /** Runs the probe once, and resolves to the pause until the next run. */
  async #runOnce(is_requested: boolean): Promise<number> {
    const { probe } = this;
    const { env, mayRun } = this.#deps;
    if (this.#task.signal.aborted || !mayRun()) {
      this.checked_s = null;
      // Drop the old result, because guests must not be moved for a fault that may have ended in the
      // meantime.
      this.guest_networks = undefined;
      return confirm_ms;
    }
    const withFailure = (reason: string): readonly HostProblem[] => {
      const failure = bounded(noResult(probe, reason));
      this.checked_s = null;
      return [...this.problems.filter(({ id }) => id !== failure.id), failure];
    };
    const cancelHang = env.after(hangs_after_ms, () =>
      this.#publish(withFailure(`the probe has not ended within ${hangs_after_ms / 1000} s`)),
    );
    const earlier = new Set(this.#last_found.map(({ id }) => id));
    let is_outdated = false;
    try {
      const found = await probe.run(is_requested);
      this.#last_found = found.slice(0, most_problems).map(bounded);
      // A result that omits problems, because they are too many or not confirmed yet, must not count as a
      // completed check.
      const is_whole = found.length <= most_problems && found.every(({ id }) => earlier.has(id));
      // The check time of a frequent probe is rounded to minutes, because every change makes the node send
      // its whole report.
      const step_s = probe.every_ms < 60_000 ? 60 : 1;
      // If the result was invalidated during this run, it stays invalid until the next run.
      const is_void = this.checked_s === null && this.#refreshing !== null;
      this.checked_s = is_whole && !is_void ? Math.floor(env.wall_s() / step_s) * step_s : null;
      is_outdated = probe.isOutdated?.() === true;
      if (is_outdated) this.checked_s = null;
    } catch (error) {
      this.#last_found = withFailure((error as Error).message);
    }
    cancelHang();
    this.#publish(this.#last_found.filter(({ id }) => earlier.has(id)));
    if (is_outdated || this.#hasUnconfirmed()) return confirm_ms;
    return this.problems.length > 0 ? (probe.while_failing_ms ?? while_failing_ms) : probe.every_ms;
  }

  #publish(problems: readonly HostProblem[]): void {
    const [before, now] = [this.problems, problems].map((list) => list.map(({ id }) => id));
    this.problems = problems;
    const networks_before = this.guest_networks;
    const has_failed = problems.some(({ id }) => id === noResult(this.probe, '').id);
    this.guest_networks = has_failed ? undefined : this.probe.guestNetworks?.();
    if (
      this.#task.signal.aborted ||
      sameData([before, networks_before ?? null], [now, this.guest_networks ?? null])
    )
      return;
    for (const { id, text } of problems)
      if (!before!.includes(id)) this.#deps.env.log('warn', `this node ${text}`);
    this.#deps.changed();
  }
}

export function startProbeLoop(probes: readonly Probe[], deps: ProbeLoopDeps): ProbeLoop {
  const { env } = deps;
  function hostChanged(finder?: Probe): void {
    for (const each of repeated) {
      if (!each.probe.follows_others || each.probe === finder) continue;
      each.checked_s = null;
      void each.refresh();
    }
  }
  const repeated = probes.map((probe) => {
    function changed(): void {
      hostChanged(probe);
      deps.changed();
    }
    return new RepeatedProbe(probe, { ...deps, changed });
  });
  function followChanges(): void {
    for (const each of repeated) each.followChanges();
  }
  const changes = startTask(env, null, { run: followChanges });
  function report(): ProbeReport {
    // Apply pending configuration changes first, because an old result says nothing about a guest that was
    // added or changed since.
    if (!changes.isIdle()) followChanges();
    const guest_networks = repeated.find((each) => each.guest_networks)?.guest_networks;
    return {
      ...(guest_networks && { guest_networks }),
      problems: [...repeated.flatMap(({ problems }) => problems), ...(deps.known?.() ?? []).map(bounded)],
      checked: Object.fromEntries(repeated.map(({ probe, checked_s }) => [probe.name, checked_s])),
    };
  }
  return {
    report,
    hostChanged,
    refresh: () =>
      within(env.after, Promise.all(repeated.map((each) => each.refresh())), refresh_ms, 'probing').then(
        report,
        report,
      ),
    wake: () => changes.wake(after_change_ms),
    stop() {
      changes.stop();
      for (const each of repeated) each.stop();
    },
  };
}
