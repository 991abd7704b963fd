/**
 * A local TCP tunnel for rclone's connections during an upload. It exists for two reasons. First, rclone
 * shows no progress while it sends a part, which can take longer than the target's timeout, but the tunnel
 * sees the traffic. Second, rclone 1.60 gives up when a part's connection is reset twice, but keeps trying
 * when it is closed, so the tunnel turns resets into closes. TLS still runs end to end between rclone and the
 * service.
 */

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { hostOf, isLoopback, parseProxy, portOf, proxyUrl } from '../../outbound/proxy-choice.ts';
import { connectToProxy } from '../../outbound/proxy-connection.ts';
import { silenceLimitS } from '../rclone-failures.ts';

export interface Tunnel {
  /** The variables that make rclone use the tunnel. */
  readonly env: Readonly<Record<string, string>>;
  /** Why a connection to the service last failed, which rclone cannot see. */
  problem(): string | undefined;
  /**
   * Announces that rclone has all of the data, so the service will soon join the parts. From now on, anything
   * that the service sends counts as progress.
   * @param silent_ms How long the service may also send nothing at all.
   */
  expectCompletion(silent_ms: number): void;
  close(): void;
}

/**
 * Only a chunk above this size counts as progress. A smaller one may be just the headers of a request that
 * fails.
 */
const least_data_bytes = 8 << 10;
/**
 * The limit on the time for joining the parts, so that a service that keeps sending white space cannot block
 * a backup for ever.
 */
const longest_completion_ms = 2 * 3_600_000;
const waiting_report_ms = 500;
/**
 * A SOCKS 5 server's answers to the greeting and to the request. The tunnel has only one destination, so it
 * does not parse either message.
 */
const socks_answers = [Buffer.from([5, 0]), Buffer.from([5, 0, 0, 1, 0, 0, 0, 0, 0, 0])];

/**
 * @param alive is called whenever the service takes data
 * @param site_proxy the URL of a proxy. The tunnel then leads there, and rclone speaks to the proxy through
 * it.
 */
export async function openTunnel(
  endpoint: string,
  timeout_s: number,
  alive: () => void,
  site_proxy?: string,
): Promise<Tunnel> {
  const url = new URL(endpoint);
  const { protocol, hostname } = url;
  const service = { host: hostOf(url), port: portOf(url) };
  const upstream = site_proxy === undefined ? null : parseProxy(site_proxy, 'the proxy');
  // rclone uses no proxy for a loopback address, so it is given the tunnel's port instead.
  const is_proxy = !isLoopback(url);
  const silence_ms = silenceLimitS(timeout_s) * 1000;
  let problem: string | undefined;
  let [silent_until_ms, answers_until_ms] = [0, 0];
  const mayBeSilent = (): boolean => performance.now() < silent_until_ms;
  const waiting = setInterval(() => mayBeSilent() && alive(), waiting_report_ms).unref();

  async function carry(near: Socket): Promise<void> {
    near.on('error', () => undefined);
    for (const answer of is_proxy && upstream === null ? socks_answers : []) {
      await once(near, 'data');
      near.write(answer);
    }
    const far = upstream === null ? connect(service) : await connectToProxy(upstream);
    far.setTimeout(silence_ms).setNoDelay();
    far.on('timeout', () =>
      mayBeSilent() ? far.setTimeout(silence_ms) : far.destroy(new Error('the connection timed out')),
    );
    far.on('data', () => performance.now() < answers_until_ms && alive());
    far.on('error', (error: NodeJS.ErrnoException) => (problem = error.message || error.code));
    near.on('data', ({ length }) => length > least_data_bytes && far.writable && !far.pending && alive());
    // Drain the socket instead of destroying it, because closing a socket with unread data would reset the
    // connection.
    far.on('close', () => near.unpipe(far).end().resume());
    near.on('close', () => far.destroy());
    near.pipe(far).pipe(near);
  }

  const server = createServer({ noDelay: true }, (near) => void carry(near).catch(() => near.destroy()));
  await once(server.listen(0, is_proxy ? '127.0.0.1' : service.host), 'listening');
  const own_port = (server.address() as AddressInfo).port;
  // rclone speaks plain HTTP even to an https proxy, because the tunnel adds the TLS.
  const scheme = upstream === null || upstream.scheme === 'socks5' ? 'socks5' : 'http';
  const proxy = proxyUrl({ scheme, login: upstream?.login ?? '', host: '127.0.0.1', port: own_port });
  return {
    env: is_proxy
      ? { HTTP_PROXY: proxy, HTTPS_PROXY: proxy }
      : { RCLONE_S3_ENDPOINT: `${protocol}//${hostname}:${own_port}` },
    problem: () => problem,
    expectCompletion(silent_ms) {
      silent_until_ms = performance.now() + Math.min(silent_ms, longest_completion_ms);
      answers_until_ms = performance.now() + longest_completion_ms;
    },
    close() {
      clearInterval(waiting);
      server.close();
    },
  };
}
