/**
 * Reads the counters of this host and its guests: every 15 seconds for the history, and on request in
 * between.
 */
import type { HostCounters } from '../../../drivers/host/host-counters.ts';
import type { GuestCounters } from '../../../drivers/hypervisor/usage-types.ts';
import type { Env } from '../../../runtime/env.ts';
import { startTask, type Task } from '../../../runtime/task.ts';
import { guardCollector } from './collector.ts';
import { fine_step_s } from './history.ts';
import { guestRates, nodeRates } from './rates.ts';
import type { InstanceFigures, NodeFigures } from './usage-types.ts';

/**
 * A sample is reused for this long. Rates over a shorter time would be noisy, because CPU time is counted in
 * ticks.
 */
const fresh_ms = 1_500;

export interface Sample {
  readonly at_ms: number;
  readonly wall_s: number;
  readonly host: HostCounters;
  /** The counters of each guest, by UUID. */
  readonly guests: ReadonlyMap<string, GuestCounters & { readonly hypervisor: string }>;
  /** By hypervisor: whether it has answered in time. */
  readonly answered: ReadonlyMap<string, boolean>;
  readonly duration_ms: number;
}

export interface Rates {
  readonly node: NodeFigures;
  readonly guests: readonly (readonly [GuestCounters, InstanceFigures])[];
}

export function ratesBetween(before: Sample | undefined, now: Sample): Rates {
  const seconds = (now.at_ms - (before ?? now).at_ms) / 1000;
  return {
    node: nodeRates(before?.host, now.host, seconds),
    guests: [...now.guests].map(([uuid, guest]) => [
      guest,
      guestRates(before?.guests.get(uuid), guest, seconds),
    ]),
  };
}

export interface SamplerDeps {
  readonly env: Pick<Env, 'now_ms' | 'wall_s' | 'after' | 'log'>;
  readHost(): HostCounters;
  /** A function for each hypervisor, by name, that reads the counters of its guests. */
  readonly readGuests: ReadonlyMap<string, () => Promise<readonly GuestCounters[]>>;
  /**
   * Is called at the end of each 15-second step of the history. `before` is the sample of the previous call.
   */
  onStep(time_s: number, before: Sample | undefined, now: Sample): void;
}

export interface Sampler {
  /** A recent sample, and the one before it. It resolves within about a second. */
  latest(): Promise<{ readonly before: Sample | undefined; readonly now: Sample }>;
  stop(): void;
}

export function startSampler({ env, readHost, readGuests, onStep }: SamplerDeps): Sampler {
  const collectors = [...readGuests].map(([name, read]) => ({ name, read: guardCollector(env, name, read) }));
  let pair: ReturnType<Sampler['latest']> | undefined;
  let last: Sample | undefined;
  let fresh_until_ms = Number.NEGATIVE_INFINITY;
  let last_step: Sample | undefined;

  async function take(): ReturnType<Sampler['latest']> {
    const [at_ms, wall_s, host] = [env.now_ms(), env.wall_s(), readHost()];
    fresh_until_ms = at_ms + fresh_ms;
    const found = await Promise.all(collectors.map(async ({ name, read }) => [name, await read()] as const));
    const guests = new Map(
      found.flatMap(([hypervisor, list]) =>
        (list ?? []).map((guest) => [guest.uuid, { ...guest, hypervisor }]),
      ),
    );
    const answered = new Map(found.map(([name, list]) => [name, list !== null]));
    const before = last;
    last = { at_ms, wall_s, host, guests, answered, duration_ms: env.now_ms() - at_ms };
    return { before, now: last };
  }

  function latest(): ReturnType<Sampler['latest']> {
    if (pair === undefined || env.now_ms() >= fresh_until_ms) pair = take();
    return pair;
  }

  const task: Task = startTask(env, 'usage-history', {
    on_failure: ['warn', 'cannot record the history'],
    async run() {
      const time_s = Math.round(env.wall_s() / fine_step_s) * fine_step_s;
      // Steps follow the wall clock, so that the histories of all hosts fit together.
      task.wake((time_s + fine_step_s - env.wall_s()) * 1000);
      const { now } = await latest();
      onStep(time_s, last_step, now);
      last_step = now;
    },
  });
  task.wake();
  return { latest, stop: task.stop };
}
