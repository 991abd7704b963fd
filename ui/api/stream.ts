/**
 * Reads server-sent events. EventSource is not used, because it delivers only event types that are named in
 * advance, and it hides both the HTTP status and the heartbeats.
 */
import { request } from './client.ts';

/** The server sends a heartbeat every 15 s. A host that loses power does not close its connections. */
const silence_limit_ms = 35_000;

export interface StreamHandlers<T> {
  onOpen?(): void;
  onData(data: T): void;
}

/** Resolves when the server ends the stream. Rejects if the stream fails, falls silent or is aborted. */
export async function readLines(
  url: string,
  init: RequestInit,
  handlers: StreamHandlers<string>,
): Promise<void> {
  const silent = new AbortController();
  const watch = () => setTimeout(() => silent.abort(), silence_limit_ms);
  let timer = watch();
  try {
    const signal = init.signal ? AbortSignal.any([init.signal, silent.signal]) : silent.signal;
    const response = await request(url, { ...init, signal });
    handlers.onOpen?.();
    const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
    let rest = '';
    for (let part = await reader.read(); !part.done; part = await reader.read()) {
      clearTimeout(timer);
      timer = watch();
      const lines = (rest + part.value).split('\n');
      rest = lines.pop()!;
      for (const line of lines) handlers.onData(line);
    }
  } finally {
    clearTimeout(timer);
    silent.abort();
  }
}

export function readStream<T>(url: string, signal: AbortSignal, handlers: StreamHandlers<T>): Promise<void> {
  function onData(line: string): void {
    if (line.startsWith('data: ')) handlers.onData(JSON.parse(line.slice(6)));
  }
  return readLines(url, { method: 'GET', signal }, { ...handlers, onData });
}
