/** Writes answers so that neither a long list nor a slow reader holds anybody up. */
import type { ServerResponse } from 'node:http';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { setImmediate } from 'node:timers/promises';
import type { SendEvent } from './resource.ts';

/** Objects of a list that are put into words at a time; then others have their turn. */
const batch = 100;
const max_unread_bytes = 4 * 1024 * 1024;
const json = { 'content-type': 'application/json' };

async function* inParts(list: readonly unknown[]): AsyncGenerator<string> {
  for (let from = 0; from < list.length; from += batch) {
    yield `${from === 0 ? '[' : ','}${JSON.stringify(list.slice(from, from + batch)).slice(1, -1)}`;
    await setImmediate();
  }
  yield ']\n';
}

/** Rejects when the client goes before it has everything. */
export async function sendJson(
  response: ServerResponse,
  status: number,
  value: unknown,
  headers: Readonly<Record<string, string>> = {},
): Promise<void> {
  if (!Array.isArray(value) || value.length <= batch) {
    const text = `${JSON.stringify(value ?? null)}\n`;
    response.writeHead(status, { ...json, ...headers, 'content-length': Buffer.byteLength(text) }).end(text);
    return;
  }
  response.writeHead(status, { ...json, ...headers });
  await pipeline(Readable.from(inParts(value)), response);
}

/** Server-sent events. A reader that does not read loses its connection, and resumes. */
export function openEvents(response: ServerResponse): { readonly send: SendEvent; beat(): void } {
  response.writeHead(200, { 'content-type': 'text/event-stream', 'cache-control': 'no-store' });
  response.flushHeaders();
  const write = (text: string) => {
    if (response.destroyed || response.writableEnded) return;
    response.write(text);
    if (response.writableLength > max_unread_bytes) response.destroy();
  };
  return {
    send: ({ id, type, data }) =>
      write(`${id === undefined ? '' : `id: ${id}\n`}event: ${type}\ndata: ${JSON.stringify(data)}\n\n`),
    beat: () => write(': still here\n\n'),
  };
}
