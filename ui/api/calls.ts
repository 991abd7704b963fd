/**
 * Calls API methods that have no route of their own. The answer is a series of JSON lines, which ends with
 * the outcome.
 */

import { failureText } from '../../src/text/terms.ts';
import type { ApiMethods } from './call-types.ts';
import { ApiError } from './client.ts';
import { readLines } from './stream.ts';

export type Result<M extends keyof ApiMethods> = ApiMethods[M]['result'];

interface CallOptions {
  readonly signal?: AbortSignal;
  onEvent?(event: unknown): void;
}

interface Line {
  readonly event?: unknown;
  readonly result?: unknown;
  readonly error?: { readonly message: string };
}

/**
 * Calls a method. It waits for as long as the node sends heartbeats, and never repeats the call.
 * @throws ApiError
 */
export async function call<M extends keyof ApiMethods>(
  method: M,
  params: ApiMethods[M]['params'],
  { signal, onEvent }: CallOptions = {},
): Promise<Result<M>> {
  const init = {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(params),
    signal: signal ?? null,
  };
  let outcome: Line | undefined;
  function onData(text: string): void {
    if (text.trim() === '') return;
    const line: Line = JSON.parse(text);
    if ('event' in line) onEvent?.(line.event);
    else outcome = line;
  }
  await readLines(`/skein/v1/calls/${method}`, init, { onData }).catch((error: unknown) => {
    if (error instanceof ApiError) throw error;
  });
  if (outcome === undefined) throw new ApiError(0, `The answer from ${location.host} was cut off.`);
  if (outcome.error) throw new ApiError(400, failureText(outcome.error.message), outcome.error);
  return outcome.result as Result<M>;
}
