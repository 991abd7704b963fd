/**
 * Sends commands to the disk gate, the process on each host that replicates the writes of mirrored disks
 * (docs/internals/mirror.md). The commands are JSON lines on the gate's control socket. Every command has a
 * timeout.
 */

import { connect, type Socket } from 'node:net';
import { seconds } from '../../text/quantities.ts';
import { DriverError } from '../types.ts';

export type Fields = Readonly<Record<string, unknown>>;

export interface GateClient {
  /**
   * Rejects with `failed` if the gate refuses the command or has ended, and with `timeout` if it does not
   * answer.
   */
  ask(type: string, fields?: Fields): Promise<Fields>;
  close(): void;
}

const max_line_bytes = 1 << 20;

interface Waiter {
  readonly type: string;
  readonly timer: NodeJS.Timeout;
  resolve(value: Fields): void;
  reject(error: Error): void;
}

/** Rejects if no gate accepts the connection in time. */
export async function connectGate(path: string, timeout_ms: number): Promise<GateClient> {
  const socket = await open(path, timeout_ms);
  const waiters = new Map<number, Waiter>();
  let next_id = 1;
  let rest = '';
  let ended: string | null = null;

  function end(reason: string): void {
    if (ended !== null) return;
    ended = reason;
    socket.destroy();
    for (const { type, timer, reject } of waiters.values()) {
      clearTimeout(timer);
      reject(new DriverError('failed', `gate: ${type}: ${reason}`));
    }
    waiters.clear();
  }

  function receive(line: string): void {
    let message: Fields;
    try {
      message = JSON.parse(line) as Fields;
    } catch {
      end(`it sent invalid JSON: ${line.slice(0, 80)}`);
      return;
    }
    const waiter = message['type'] === 'reply' ? waiters.get(message['id'] as number) : undefined;
    if (waiter === undefined) return; // It is an event, or the reply to a command that has timed out.
    waiters.delete(message['id'] as number);
    clearTimeout(waiter.timer);
    if (message['ok'] === true) waiter.resolve((message['value'] ?? {}) as Fields);
    else waiter.reject(new DriverError('failed', `gate: ${waiter.type}: ${String(message['error'])}`));
  }

  socket.setEncoding('utf8');
  socket.on('data', (chunk: string) => {
    const lines = (rest + chunk).split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines) if (line !== '') receive(line);
    if (rest.length > max_line_bytes) end(`it sent a line of more than ${max_line_bytes} bytes`);
  });
  socket.on('error', (error) => end(error.message));
  socket.on('close', () => end('it closed the connection'));

  return {
    ask(type, fields = {}) {
      if (ended !== null) return Promise.reject(new DriverError('failed', `gate: ${type}: ${ended}`));
      const id = next_id++;
      return new Promise((resolve, reject) => {
        const timer = setTimeout(() => {
          waiters.delete(id);
          reject(
            new DriverError(
              'timeout',
              `the disk gate did not answer the command ${type} within ${seconds(timeout_ms)}`,
            ),
          );
        }, timeout_ms);
        waiters.set(id, { type, timer, resolve, reject });
        socket.write(`${JSON.stringify({ type, id, ...fields })}\n`);
      });
    },
    close: () => end('the agent closed the connection'),
  };
}

function open(path: string, timeout_ms: number): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const socket = connect(path);
    const timer = setTimeout(() => {
      socket.destroy();
      reject(new DriverError('timeout', `connecting to ${path} timed out after ${seconds(timeout_ms)}`));
    }, timeout_ms);
    socket.once('connect', () => {
      clearTimeout(timer);
      resolve(socket);
    });
    socket.once('error', (error) => {
      clearTimeout(timer);
      reject(new DriverError('failed', error.message));
    });
  });
}
