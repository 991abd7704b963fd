/**
 * The HTTP server that implements the API of Ganeti's monitoring agent. Another program, such as Ganeti's own
 * monitoring agent, may be using the port. Skein's agent then works without this server, and tries again
 * every minute.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { Env } from '../../../../runtime/env.ts';
import { startTask } from '../../../../runtime/task.ts';
import type { MondAnswer } from './routes.ts';

const retry_ms = 60_000;
const client_timeout_ms = 10_000;
const max_connections = 32;

/** @returns a function that stops the server */
export function startMondServer(
  env: Pick<Env, 'after' | 'log'>,
  address: { readonly host: string; readonly port: number },
  answer: (url: string) => Promise<MondAnswer>,
): () => void {
  const limits = { headersTimeout: client_timeout_ms, requestTimeout: client_timeout_ms };
  const server = createServer(limits, ({ method, url = '/' }, response) => {
    const send = (status: number, body: string): void => {
      const type = status === 200 ? 'application/json' : 'text/plain';
      // Closing also stops a client from queueing many requests on one connection.
      const headers = {
        'content-type': type,
        'content-length': Buffer.byteLength(body),
        connection: 'close',
      };
      response.writeHead(status, headers).end(body);
    };
    if (method !== 'GET' && method !== 'HEAD') return send(404, 'Resource not found');
    answer(url).then(
      ({ status, body }) => send(status, body),
      (error: Error) => {
        env.log('warn', 'the monitoring agent cannot answer', { error: error.message });
        send(500, 'Internal error: see the agent log on the node');
      },
    );
  });
  server.maxConnections = max_connections;
  server.maxRequestsPerSocket = 1;
  server.timeout = client_timeout_ms;

  // Ignore errors of the listening server, because each concerns only one client. A failure to start
  // listening is handled below.
  server.on('error', () => undefined);
  const task = startTask(env, 'monitoring-listener', {
    retry_ms,
    on_failure: ['warn', 'cannot start the monitoring agent'],
    no_problem: "Ganeti's own agent may have the port.",
    async run() {
      await once(server.listen(address), 'listening');
      env.log('info', 'the monitoring agent is up', address);
    },
  });
  task.wake();

  return () => {
    task.stop();
    server.close();
    server.closeAllConnections();
  };
}
