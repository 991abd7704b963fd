/**
 * Answers HTTP-01 challenges. It needs no list of tokens, because an answer is useful only with the account's
 * key.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';

const challenge_path = /^\/\.well-known\/acme-challenge\/([\w-]{1,256})$/;
const limits = { requestTimeout: 10_000, headersTimeout: 10_000, connectionsCheckingInterval: 5_000 };

/** Listens on all addresses until the signal aborts. Rejects if the port cannot be opened. */
export async function serveChallenges(port: number, thumbprint: string, signal: AbortSignal): Promise<void> {
  const server = createServer(limits, (request, response) => {
    const token = challenge_path.exec(request.url ?? '')?.[1];
    response.writeHead(token ? 200 : 404, { 'content-type': 'text/plain', connection: 'close' });
    response.end(token ? `${token}.${thumbprint}` : 'Not found\n');
  });
  server.maxConnections = 128;
  server.timeout = limits.requestTimeout;
  // A failure to accept a connection must not end the agent.
  server.on('error', () => undefined);
  signal.addEventListener('abort', () => server.closeAllConnections());
  await once(server.listen({ port, signal }), 'listening', { signal });
}
