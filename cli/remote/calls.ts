/**
 * Implements the agent's API client on top of the remote API, so that commands work the same on a host and on
 * a workstation.
 */
import type { IncomingMessage } from 'node:http';
import {
  ApiCallError,
  type ApiClient,
  type CallOptions,
  callErrorOf,
  type Line,
  LineDecoder,
} from '../../src/node/services/api/api-client.ts';
import { unrecorded_methods } from '../../src/node/services/audit/method-rules.ts';
import { connectionLost, type RemoteConnection } from './connection.ts';

/**
 * A response that sends nothing for this long is treated as lost, because a host that loses power does not
 * close its connections. A healthy node sends an empty line every two seconds.
 */
const silence_ms = 10_000;
const max_attempts = 3;

/**
 * Returns whether a call is safe to retry. The methods that the audit trail omits are read-only. For `submit`
 * and `api-token.add`, the cluster recognizes a repeated request.
 */
const isRepeatable = (method: string): boolean =>
  unrecorded_methods.has(method) || method === 'submit' || method === 'api-token.add';

/**
 * Reads a response of JSON lines. It passes events to `onEvent`, and resolves with the line that has the
 * result or the error.
 */
function readLines(
  response: IncomingMessage,
  host: string,
  onEvent: (event: unknown) => void,
): Promise<Line> {
  const { promise, resolve, reject } = Promise.withResolvers<Line>();
  const decoder = new LineDecoder();
  const timer = setTimeout(
    () => response.destroy(new Error(`no answer for ${silence_ms / 1000} s`)),
    silence_ms,
  );
  let last: Line | undefined;
  let reason = 'closed';
  response.on('data', (chunk: Buffer) => {
    timer.refresh();
    try {
      if (!decoder.push(chunk)) throw new Error('the answer is too long');
      for (let text = decoder.next(); text !== null; text = decoder.next()) {
        if (text === '') continue;
        const line = JSON.parse(text) as Line;
        if ('event' in line) onEvent(line.event);
        else last = line;
      }
    } catch (error) {
      response.destroy(error as Error);
    }
  });
  response.on('error', ({ message }) => {
    reason = message;
  });
  response.on('close', () => {
    clearTimeout(timer);
    if (last) resolve(last);
    else reject(connectionLost(`${host}: ${reason}`));
  });
  return promise;
}

export function remoteApi(remote: RemoteConnection): ApiClient {
  const closed = new AbortController();
  let notice = '';

  async function exchange(
    method: string,
    body: unknown,
    signal: AbortSignal,
    onEvent: CallOptions['onEvent'],
  ): Promise<Line> {
    const repeatable = isRepeatable(method);
    const headers = method === 'api-token.add' ? { 'idempotency-key': crypto.randomUUID() } : {};
    let earlier_failure: unknown;
    for (let attempt = 1; ; attempt++) {
      const response = await remote
        .open('POST', `/skein/v1/calls/${method}`, { body, headers, signal, repeatable })
        // Report the earlier failure if there was one. That attempt may have taken effect, whatever happens
        // to this one.
        .catch((error: unknown) => Promise.reject(earlier_failure ?? error));
      const { origin } = remote;
      try {
        const line = await readLines(response, new URL(origin).host, (event) => onEvent?.(event));
        if (line.error?.code === 'no-quorum') remote.avoid(origin);
        return line;
      } catch (error) {
        signal.throwIfAborted();
        remote.avoid(origin);
        // A streaming call is not retried here, because only its caller knows where to resume.
        if (!repeatable || onEvent || attempt === max_attempts) throw error;
        earlier_failure = error;
      }
    }
  }

  const call: ApiClient['call'] = async (method, params, { timeout_ms = 90_000, onEvent } = {}) => {
    const late = new AbortController();
    const expire = (ms: number): void =>
      late.abort(
        new ApiCallError(
          'timeout',
          `the cluster did not answer within ${ms / 1000} s (request: ${method})`,
          'skein job list',
        ),
      );
    const timer = timeout_ms === null ? undefined : setTimeout(expire, timeout_ms, timeout_ms);
    try {
      const line = await exchange(method, params, AbortSignal.any([closed.signal, late.signal]), onEvent);
      notice = line.notice ?? '';
      if (line.error) throw callErrorOf(line.error);
      return line.result as never;
    } finally {
      clearTimeout(timer);
    }
  };

  return {
    call,
    async attachConsole(instance, timeout_ms) {
      const result = await call('instance.console', { instance, attach: false, check: true }, { timeout_ms });
      const { openConsole } = await import('./console.ts');
      return { result, stream: await openConsole(remote, instance, timeout_ms) };
    },
    notice: () => notice,
    close: () => closed.abort(connectionLost('closed by the client')),
  };
}
