/**
 * Tests whether TCP ports can be reached. It can also listen briefly on an unused port, because a firewall
 * that rejects connections would otherwise look the same as a closed port.
 */
import { readFile } from 'node:fs/promises';
import { connect, createServer } from 'node:net';
import type { Address, ConnectResult, PortDriver } from './types.ts';

const results: Readonly<Record<string, ConnectResult>> = {
  ECONNREFUSED: 'refused',
  ETIMEDOUT: 'timeout',
  EACCES: 'unreachable',
  EPERM: 'unreachable',
  ENOPROTOOPT: 'unreachable',
  EHOSTDOWN: 'unreachable',
  EHOSTUNREACH: 'unreachable',
  ENETDOWN: 'unreachable',
  ENETUNREACH: 'unreachable',
};

function tryConnect({ host, port }: Address, timeout_ms: number): Promise<ConnectResult> {
  return new Promise((resolve) => {
    const socket = connect({ host, port });
    // Report the timeout only after pending I/O has been handled. After a stall of this process, timers fire
    // before an answer that arrived long ago is read.
    const timer = setTimeout(() => setImmediate(end, 'timeout'), timeout_ms);
    function end(result: ConnectResult): void {
      clearTimeout(timer);
      socket.destroy();
      resolve(result);
    }
    socket.on('connect', () => end('open'));
    socket.on('error', ({ code = '' }: NodeJS.ErrnoException) => end(results[code] ?? 'unknown'));
  });
}

async function listening(): Promise<ReadonlySet<number>> {
  // A host without IPv6 lacks the second table.
  const tables = [
    await readFile('/proc/net/tcp', 'utf8'),
    await readFile('/proc/net/tcp6', 'utf8').catch(() => ''),
  ];
  const listeners = tables.join('').matchAll(/:([0-9A-F]{4}) 0+:0000 0A /g);
  return new Set([...listeners].map(([, port]) => Number.parseInt(port!, 16)));
}

interface Listener {
  expect(hold_ms: number): Promise<boolean>;
  close(): void;
}

function listen({ host, port }: Address, onClose: () => void): Listener {
  let expected = 0;
  let timer: NodeJS.Timeout | undefined;
  const server = createServer({ pauseOnConnect: true }, (socket) => {
    socket.destroy();
    expected -= 1;
    if (expected === 0) close();
  });
  function close(): void {
    clearTimeout(timer);
    server.close();
    onClose();
  }
  const is_open = new Promise<boolean>((resolve) => {
    server.on('error', close).on('close', () => resolve(false));
    server.listen({ host, port }, () => resolve(true));
  });
  return {
    expect(hold_ms) {
      expected += 1;
      clearTimeout(timer);
      timer = setTimeout(close, hold_ms);
      return is_open;
    },
    close,
  };
}

export function createPortDriver(): PortDriver {
  const listeners = new Map<string, Listener>();
  return {
    connect: tryConnect,
    listening,
    expect(at, hold_ms) {
      const key = `${at.host} ${at.port}`;
      const listener = listeners.get(key) ?? listen(at, () => listeners.delete(key));
      listeners.set(key, listener);
      return listener.expect(hold_ms);
    },
    close() {
      for (const listener of listeners.values()) listener.close();
    },
  };
}
