/**
 * The protocol between the agent and a Xen guest's monitor process. Each connection carries one request, as a
 * line of JSON. A monitor keeps running across upgrades of the agent, so requests may be added but never
 * changed.
 */
import { connect, createServer, type Server } from 'node:net';
import { createInterface } from 'node:readline';
import { DriverError } from '../../types.ts';
import type { MigrationEndpoint, MigrationResult } from '../types.ts';

export interface Requests {
  /** Resolves when the domain exists, or when an incoming migration can connect. */
  ready(): Promise<void>;
  /** Resumes the guest, and resolves with any warnings. */
  resume(): Promise<readonly string[]>;
  reset(key: string): Promise<void>;
  endpoint(): Promise<MigrationEndpoint>;
  arrive(): Promise<void>;
  send(endpoint: MigrationEndpoint, live: boolean): Promise<MigrationResult>;
  sentBytes(): Promise<number>;
  abort(): Promise<'running' | 'paused' | 'lost'>;
}

export function serveRequests(path: string, requests: Requests): Server {
  async function answer(line: string): Promise<unknown> {
    const { type, args } = JSON.parse(line) as { type: keyof Requests; args: [never, never] };
    if (!Object.hasOwn(requests, type)) throw new Error(`the guest's monitor has no request "${type}"`);
    return await requests[type](...args);
  }
  return createServer((socket) => {
    createInterface({ input: socket })
      .on('error', () => socket.destroy())
      .once('line', (line) =>
        answer(line)
          .then(
            (value) => ({ value }),
            (error: Error) => ({ error: error.message }),
          )
          .then((reply) => socket.end(`${JSON.stringify(reply)}\n`)),
      );
  }).listen(path);
}

/** @throws DriverError `not-found` if no monitor listens, `timeout`, or `failed` */
export function ask<T extends keyof Requests>(
  path: string,
  timeout_ms: number,
  type: T,
  ...args: Parameters<Requests[T]>
): Promise<Awaited<ReturnType<Requests[T]>>> {
  return new Promise((resolve, reject) => {
    const socket = connect(path);
    const fail = (code: DriverError['code'], message: string): void => {
      reject(new DriverError(code, message));
      socket.destroy();
    };
    socket.setTimeout(timeout_ms, () =>
      fail('timeout', `the guest's monitor did not finish "${type}" within ${timeout_ms / 1000} s`),
    );
    createInterface({ input: socket })
      .on('error', (error) => fail('not-found', `the guest's monitor does not answer: ${error.message}`))
      .on('close', () => fail('not-found', `the guest's monitor exited during "${type}"`))
      .once('line', (line) => {
        const { value, error } = JSON.parse(line);
        if (error === undefined) resolve(value);
        else fail('failed', error);
      });
    socket.write(`${JSON.stringify({ type, args })}\n`);
  });
}
