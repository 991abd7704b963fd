/** Follows the cluster's event stream. The whole page shares one connection. */
import { signal } from '@preact/signals';
import type { ClusterEvent } from '../../src/node/base/api/api-data.ts';
import { ApiError, sleep } from './client.ts';
import { watchNode } from './liveness.ts';
import { readStream } from './stream.ts';

/** The kind `resync` exists only in the page. It means that events may have been missed. */
export type { ClusterEvent };

export const jobHasEnded = ({ job }: ClusterEvent): boolean =>
  job?.status === 'success' || job?.status === 'error';

export const jobHasOpcode = ({ job }: ClusterEvent, op_ids: RegExp): boolean =>
  job?.ops.some(({ op_id }) => op_ids.test(op_id)) ?? false;

export const jobSucceeded = (event: ClusterEvent, op_ids: RegExp): boolean =>
  event.job?.status === 'success' && jobHasOpcode(event, op_ids);

/**
 * The state of the event stream. `polling` means that the user may not read it, so pages reload periodically
 * instead.
 */
export const connection = signal<'connecting' | 'live' | 'lost' | 'polling'>('connecting');

const retry_ms = 1_000;
const poll_ms = 3_000;
const handlers = new Set<(event: ClusterEvent) => void>();

/** Calls the handler for each event, until the returned function is called. */
export function onEvent(handler: (event: ClusterEvent) => void): () => void {
  handlers.add(handler);
  return () => handlers.delete(handler);
}

function emit(event: ClusterEvent): void {
  for (const handler of handlers) handler(event);
}

/** Reloads everything that the page shows. */
export const resync = (): void =>
  emit({ index: 0, time: Date.now() / 1000, kind: 'resync', name: '', text: '' });

async function follow(stopped: AbortSignal): Promise<void> {
  const onOpen = () => {
    connection.value = 'live';
    resync();
  };
  while (!stopped.aborted) {
    const error =
      connection.value === 'polling'
        ? null
        : await readStream('/skein/v1/events', stopped, { onOpen, onData: emit }).catch((error) => error);
    if (stopped.aborted) return;
    if (error instanceof ApiError && error.status === 403) connection.value = 'polling';
    if (connection.value === 'polling') resync();
    else connection.value = 'lost';
    await sleep(connection.value === 'polling' ? poll_ms : retry_ms);
  }
}

/**
 * Follows events until the returned function is called. Hidden tabs pause, because a browser allows six
 * connections to a host.
 */
export function followEvents(): () => void {
  let current = new AbortController();
  const restart = () => {
    current.abort();
    current = new AbortController();
    connection.value = 'connecting';
    if (document.hidden) return;
    void follow(current.signal);
    // Reconnect when the node answers again, because the old stream may be dead without having been closed.
    void watchNode(current.signal, restart);
  };
  restart();
  document.addEventListener('visibilitychange', restart);
  return () => {
    document.removeEventListener('visibilitychange', restart);
    current.abort();
  };
}
