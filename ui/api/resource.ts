/**
 * Loads data for a component and keeps it current. The last data stays on screen while a reload runs or
 * fails.
 */
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { realAfter } from '../../src/runtime/real-after.ts';
import { startTask, type Task } from '../../src/runtime/task.ts';
import { ApiError, sleep } from './client.ts';
import { type ClusterEvent, onEvent } from './events.ts';

export interface Resource<T> {
  /** Undefined until the first load succeeds. */
  readonly data: T | undefined;
  /** The error of the last load, if it failed. */
  readonly error: Error | null;
  reload(): void;
}

export interface Refresh {
  /** The kinds of events that cause a reload, or a function that decides. */
  readonly on?: readonly string[] | ((event: ClusterEvent) => boolean);
  readonly every_ms?: number;
  /**
   * If true, the data is reloaded only by the timer. It is not reloaded after an action, which may have
   * removed its object.
   */
  readonly timer_only?: true;
}

const retry_ms = 1_500;
const min_pause_ms = 50;
const max_cached = 50;
/** The last data of each key, so that a page that is opened again appears at once. */
const cache = new Map<string, unknown>();

export const forgetResources = (): void => cache.clear();

function remember(key: string, data: unknown): void {
  cache.delete(key);
  cache.set(key, data);
  if (cache.size > max_cached) cache.delete(cache.keys().next().value!);
}

/** Runs one load at a time. Requests that arrive during a load cause one more load after it. */
function createLoader(load: () => Promise<void>): Task {
  async function run(): Promise<void> {
    const started = performance.now();
    await load();
    // The pause keeps a storm of events from occupying the agent with one browser's queries.
    await sleep(Math.min(retry_ms, Math.max(min_pause_ms, (performance.now() - started) / 2)));
  }
  return startTask({ after: realAfter }, null, { run });
}

/** @param key identifies the data, so it must contain every parameter of `load` */
export function useResource<T>(key: string, load: () => Promise<T>, refresh: Refresh = {}): Resource<T> {
  const [, redraw] = useState({});
  const latest = useRef({ load, refresh });
  latest.current = { load, refresh };
  const state = useMemo(() => {
    const state = {
      data: cache.get(key) as T | undefined,
      error: null as Error | null,
      active: true,
      reload,
    };
    let retry: ReturnType<typeof setTimeout> | undefined;
    const loader = createLoader(async () => {
      clearTimeout(retry);
      if (!state.active) return;
      try {
        state.data = await latest.current.load();
        state.error = null;
        if (state.active) remember(key, state.data);
      } catch (error) {
        state.error = error as Error;
        if (error instanceof ApiError && error.temporary) retry = setTimeout(reload, retry_ms);
      }
      if (state.active) redraw({});
    });
    function reload(): void {
      loader.wake();
    }
    return state;
  }, [key]);
  useEffect(() => {
    state.reload();
    const stop = onEvent((event) => {
      const { on = [], timer_only } = latest.current.refresh;
      if (timer_only) return;
      if (event.kind === 'resync' || (typeof on === 'function' ? on(event) : on.includes(event.kind)))
        state.reload();
    });
    return () => {
      state.active = false;
      stop();
    };
  }, [state]);
  useEffect(() => {
    if (refresh.every_ms === undefined) return undefined;
    const timer = setInterval(() => document.hidden || state.reload(), refresh.every_ms);
    return () => clearInterval(timer);
  }, [state, refresh.every_ms]);
  return { data: state.data, error: state.error, reload: state.reload };
}
