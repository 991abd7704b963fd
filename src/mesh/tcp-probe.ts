/**
 * Asks whether a host is reachable by opening a TCP connection, which its kernel accepts even if its agent is
 * stalled.
 */
import { connect } from 'node:net';

/**
 * Any other error, such as a lack of file descriptors, is this host's own fault and says nothing against the
 * peer.
 */
const unreachable_codes: ReadonlySet<string> = new Set([
  'ECONNREFUSED',
  'EHOSTDOWN',
  'EHOSTUNREACH',
  'ENETDOWN',
  'ENETUNREACH',
  'ETIMEDOUT',
]);

/** Resolves to false only if the multiaddr was tried and did not answer. */
export function probeTcp(address: string, timeout_ms: number): Promise<boolean> {
  const [, host, port] = /^\/ip[46]\/([^/]+)\/tcp\/(\d+)$/.exec(address) ?? [];
  if (host === undefined || Number(port) > 65_535) return Promise.resolve(true);
  return new Promise((resolve) => {
    const socket = connect({ host, port: Number(port), timeout: timeout_ms });
    const end = (reached: boolean): void => {
      socket.destroy();
      resolve(reached);
    };
    socket.on('connect', () => end(true));
    socket.on('timeout', () => end(false));
    socket.on('error', (error: NodeJS.ErrnoException) => end(!unreachable_codes.has(error.code ?? '')));
  });
}
