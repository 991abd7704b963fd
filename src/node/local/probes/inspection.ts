/**
 * Repeats the inspection of `cluster verify` in the background (docs/internals/problems.md). It runs as a
 * probe, so an inspection that fails or hangs is reported as a problem.
 */
import {
  hasStorageFault,
  type Inspection,
  type SetupFindings,
  type StorageFindings,
} from '../../../ops/host-inspection.ts';
import type { Env } from '../../../runtime/env.ts';
import type { Probe } from './probe.ts';

export interface InspectorDeps {
  readonly env: Pick<Env, 'now_ms' | 'wall_s'>;
  storage(): Promise<StorageFindings>;
  setup(): Promise<SetupFindings>;
  /** Is called when the faults have changed. */
  changed(): void;
}

export interface Inspector extends Probe {
  result(): Inspection;
  /** Takes the results of `cluster verify`, which need no confirmation. */
  note(storage: StorageFindings, setup: SetupFindings): void;
}

const usual_ms = 20_000;
const confirm_ms = 5_000;
/** A part pauses this many times as long as it takes, so a costly one uses 2 % of the time. */
const pause_factor = 50;
const max_pause_ms = 30 * 60_000;
const max_urgent_pause_ms = 10_000;
/** This keeps the heartbeat to the leader, which carries the lists, small. */
const max_listed = 32;

/** Returns a text that changes with the faults. It leaves out the values that change by themselves. */
function faultsIn(found: object | undefined): string {
  const volatile = ['time', 'free_mib', 'state_hash_at'];
  return JSON.stringify(found ?? null, (key, value) => (volatile.includes(key) ? undefined : value));
}

/** One part of the inspection, with its own pace. */
class Part<Found extends object> {
  result: (Found & { readonly time: number }) | undefined;
  /** Whether the last run has found a change that the next one must confirm. */
  #is_unconfirmed = false;
  readonly #isFailing: (found: Found) => boolean;
  readonly #deps: InspectorDeps;
  readonly #inspect: () => Promise<Found>;
  /** The shortest of the last three runs sets the pace, so one that hung does not delay the next. */
  #durations_ms: readonly number[] = [0, 0, 0];
  #ended_ms = Number.NEGATIVE_INFINITY;

  constructor(deps: InspectorDeps, inspect: () => Promise<Found>, isFailing: (found: Found) => boolean) {
    this.#isFailing = isFailing;
    this.#deps = deps;
    this.#inspect = inspect;
  }

  publish(found: Found): void {
    const has_changed = faultsIn(found) !== faultsIn(this.result);
    this.result = { ...found, time: this.#deps.env.wall_s() };
    this.#is_unconfirmed = false;
    if (has_changed) this.#deps.changed();
  }

  /**
   * Whether the next run is due soon. A fault that other checks report too must end here soon after it ends
   * there, or it would come back as a problem of its own.
   */
  isUrgent(): boolean {
    return this.#is_unconfirmed || (this.result !== undefined && this.#isFailing(this.result));
  }

  async runIfDue(): Promise<void> {
    const { now_ms } = this.#deps.env;
    const began_ms = now_ms();
    const pause_ms = Math.min(pause_factor * Math.min(...this.#durations_ms), max_pause_ms);
    // Storage that fails may itself be why the last runs took long.
    const due_ms = this.isUrgent() ? Math.min(pause_ms, max_urgent_pause_ms) : pause_ms;
    if (!this.#is_unconfirmed && began_ms - this.#ended_ms < due_ms) return;
    const earlier = this.result;
    const found = await this.#inspect().catch((error: unknown) => {
      this.result = undefined;
      throw error;
    });
    this.#ended_ms = now_ms();
    this.#durations_ms = [...this.#durations_ms.slice(1), this.#ended_ms - began_ms];
    // `cluster verify` has given a newer result in the meantime.
    if (this.result !== earlier) return;
    // A change counts only when a second run has followed, because some faults last only for a moment.
    if (this.#is_unconfirmed || faultsIn(found) === faultsIn(earlier)) this.publish(found);
    else this.#is_unconfirmed = true;
  }
}

function bounded({ missing_detached, ...found }: StorageFindings): StorageFindings {
  return {
    ...found,
    orphan_files: found.orphan_files.slice(0, max_listed),
    missing_disks: found.missing_disks.slice(0, max_listed),
    ...(missing_detached && { missing_detached: missing_detached.slice(0, max_listed) }),
  };
}

const isLacking = ({ lacks, address_problems = [] }: SetupFindings): boolean =>
  [lacks?.links ?? [], lacks?.oob_programs ?? [], address_problems].some((list) => list.length > 0);

export function createInspector(deps: InspectorDeps): Inspector {
  const storage = new Part(deps, () => deps.storage().then(bounded), hasStorageFault);
  const setup = new Part(deps, deps.setup, isLacking);
  return {
    name: 'inspections',
    get every_ms() {
      return storage.isUrgent() || setup.isUrgent() ? confirm_ms : usual_ms;
    },
    async run(is_requested) {
      // `cluster verify` inspects the host itself after the probes.
      if (is_requested) return [];
      await setup.runIfDue();
      await storage.runIfDue();
      return [];
    },
    result: () => ({
      ...(storage.result && { storage: storage.result }),
      ...(setup.result && { setup: setup.result }),
    }),
    note(found_storage, found_setup) {
      storage.publish(bounded(found_storage));
      setup.publish(found_setup);
    },
  };
}
