/**
 * Clients that send one request and discard the answer as it arrives, so that they need little memory
 * themselves.
 */
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { connect } from 'node:net';
import type { Readable } from 'node:stream';

export interface Caller {
  readonly name: string;
  /** Null for root, who uses the agent's socket. */
  readonly remote: {
    /** Each caller has its own loopback address, because some limits apply to an address. */
    readonly address: string;
    readonly headers: Readonly<Record<string, string>>;
  } | null;
}

export interface Outcome {
  /**
   * The result: `ok`, the code of an API error, an HTTP status, or `broken` if there was no complete answer.
   */
  readonly code: string;
  /** The beginning of the answer. */
  readonly text: string;
  readonly bytes: number;
}

export interface Target {
  readonly socket: string;
  readonly address: string;
}

const kept_bytes = 1_000;
const api_port = 5080;
const early_refusals: readonly string[] = ['401', '403', '404'];

/**
 * Reads a stream and keeps only the beginning of each line. It stops at the first line for which `isLast`
 * returns true, or at the end of the stream.
 */
async function readLines(
  stream: Readable,
  isLast: (start: string) => boolean,
): Promise<Omit<Outcome, 'code'>> {
  let [text, line, bytes] = ['', '', 0];
  for await (const chunk of stream as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    for (let at = 0; at < chunk.length;) {
      const found = chunk.indexOf(10, at);
      const end = found < 0 ? chunk.length : found;
      line += chunk.toString('latin1', at, Math.min(end, at + kept_bytes - line.length));
      at = end + 1;
      if (found < 0 || line === '') continue;
      if (isLast(line)) return { text: line, bytes };
      [text, line] = [line, ''];
    }
  }
  return { text: line || text, bytes };
}

const isAnswer = (line: string): boolean => /^\{("id":\w+,)?"(result|error)":/.test(line);

function codeOfAnswer(line: string): string {
  if (!isAnswer(line)) return 'broken';
  return /^\{(?:"id":\w+,)?"error":\{"code":"([\w-]+)"/.exec(line)?.[1] ?? 'ok';
}

function failure(error: Error, signal: AbortSignal): Outcome {
  return { code: signal.aborted ? 'abandoned' : 'broken', text: error.message, bytes: 0 };
}

/**
 * Sends an HTTPS request.
 * @param line The method and the path, such as `GET /version`.
 * @param body It is sent as JSON, unless it is a buffer.
 */
export async function sendRequest(
  target: Target,
  caller: Caller,
  line: string,
  body: unknown,
  signal: AbortSignal,
): Promise<Outcome> {
  const outcome = await sendOnce(target, caller, line, body, signal);
  if (outcome.code !== 'broken' || body === undefined) return outcome;
  // A server that refuses a caller closes the connection without reading the body, and its answer may then be
  // lost.
  const without_body = await sendOnce(target, caller, line, undefined, signal);
  return early_refusals.includes(without_body.code) ? without_body : outcome;
}

async function sendOnce(
  { address: host }: Target,
  { remote }: Caller,
  line: string,
  body: unknown,
  signal: AbortSignal,
): Promise<Outcome> {
  const [method, path] = line.split(' ');
  const data = Buffer.isBuffer(body) ? body : Buffer.from(JSON.stringify(body) ?? '');
  const headers = { 'content-type': 'application/json', 'content-length': data.length, ...remote!.headers };
  const where = { host, port: api_port, localAddress: remote!.address, rejectUnauthorized: false };
  try {
    const sent = httpsRequest({ ...where, method, path, headers, signal, agent: false });
    // A server that refuses a request may close the connection before it has read all of it.
    sent.on('error', () => undefined);
    const [response] = (await once(sent.end(data), 'response')) as [IncomingMessage];
    const read = await readLines(response, () => false);
    if (response.statusCode !== 200) return { ...read, code: String(response.statusCode) };
    return { ...read, code: path!.startsWith('/skein/v1/calls/') ? codeOfAnswer(read.text) : 'ok' };
  } catch (error) {
    return failure(error as Error, signal);
  }
}

export async function callMethod(
  target: Target,
  caller: Caller,
  method: string,
  params: unknown,
  signal: AbortSignal,
): Promise<Outcome> {
  if (caller.remote) return sendRequest(target, caller, `POST /skein/v1/calls/${method}`, params, signal);
  const socket = connect({ path: target.socket, signal });
  try {
    socket.write(`${JSON.stringify({ id: 1, method, params })}\n`);
    const read = await readLines(socket, isAnswer);
    return { ...read, code: codeOfAnswer(read.text) };
  } catch (error) {
    return failure(error as Error, signal);
  } finally {
    socket.destroy();
  }
}
