/** Writes HTTP answers in such a way that neither a long answer nor a slow client blocks other work. */
import type { ServerResponse } from 'node:http';
import type { Env } from '../../../runtime/env.ts';
import { JsonWriter } from '../../base/api/json-writer.ts';
import { isSmall } from '../../base/api/paced.ts';
import type { Pace } from '../../base/api/request-scheduler.ts';
import type { SendEvent } from './resource.ts';

const max_unread_bytes = 4 * 1024 * 1024;
const json = { 'content-type': 'application/json' };

/** Sends a value that is known to be small in one piece. */
export async function sendJson(
  response: ServerResponse,
  status: number,
  value: unknown,
  headers: Readonly<Record<string, string>> = {},
): Promise<void> {
  const text = `${JSON.stringify(value ?? null)}\n`;
  response.writeHead(status, { ...json, ...headers, 'content-length': Buffer.byteLength(text) }).end(text);
}

/**
 * Sends a value of any size with the status 200. Rejects if the client disconnects before it has everything.
 */
export async function sendAnswer(
  response: ServerResponse,
  value: unknown,
  env: Pick<Env, 'after'>,
  pace: Pace,
): Promise<void> {
  if (isSmall(value)) return sendJson(response, 200, value);
  response.writeHead(200, json);
  await new JsonWriter(response, env).sendPaced(value, pace);
  response.end();
}

/**
 * Starts a stream of server-sent events. A client that does not read fast enough is disconnected, and can
 * then resume.
 */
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
