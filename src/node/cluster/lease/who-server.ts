/**
 * A small HTTP server, normally on every address of the host, including the master IP. It says which node
 * answers and whether that node is the leader, for health checks and for curl. It needs no quorum, and limits
 * its connections and requests.
 *
 * It has only one request that changes anything. The supervisor process (keeper) of a host whose agent has
 * died posts a signed "release" here, which says that its guests may fail over (src/keeper/release.ts).
 */
import { createServer, type IncomingMessage, type Server } from 'node:http';
import { who_port } from '../../base/host/ports.ts';

export interface WhoAnswer {
  readonly name: string;
  readonly cluster: string;
  readonly role: string;
  readonly term: number;
  readonly leader: string;
  /**
   * Whether this node is the leader and has applied an entry of its own term. It may not hold the master IP
   * yet.
   */
  readonly master: boolean;
}

export interface WhoServer {
  readonly port: number;
  close(): Promise<void>;
}

const release_path = '/released';
/** This is enough for a release of 2,000 guests, which is the most that one entry of the Raft log accepts. */
const max_body_bytes = 262_144;

export const releaseUrl = (ip: string): string =>
  `http://${ip.includes(':') ? `[${ip}]` : ip}:${who_port}${release_path}`;

async function bodyOf(request: IncomingMessage): Promise<unknown> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of request as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > max_body_bytes) throw new Error(`more than ${max_body_bytes} bytes`);
    chunks.push(chunk);
  }
  return JSON.parse(Buffer.concat(chunks).toString('utf8'));
}

const max_connections = 256;
const request_timeout_ms = 5_000;

/** Resolves when the server listens on `host`. Port 0 picks a free port. */
export function startWhoServer(
  port: number,
  host: string,
  answer: () => WhoAnswer,
  /** Resolves with whether the release was valid and was recorded. */
  takeRelease: (signed: unknown) => Promise<boolean> = () => Promise.resolve(false),
): Promise<WhoServer> {
  const server: Server = createServer(
    { requestTimeout: request_timeout_ms, headersTimeout: request_timeout_ms },
    (request, response) => {
      if (request.method === 'POST' && request.url === release_path) {
        bodyOf(request)
          .then(takeRelease)
          .then(
            (taken) => response.writeHead(taken ? 200 : 403).end(),
            () => response.writeHead(503).end(),
          );
        return;
      }
      if (request.method !== 'GET' || request.url !== '/') {
        response.writeHead(request.method === 'GET' ? 404 : 405).end();
        return;
      }
      const body = `${JSON.stringify(answer())}\n`;
      response.writeHead(200, { 'content-type': 'application/json', connection: 'close' }).end(body);
    },
  );
  server.maxConnections = max_connections;
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen(port, host, () => {
      server.off('error', reject);
      const address = server.address();
      resolve({
        port: typeof address === 'object' && address ? address.port : port,
        close: () =>
          new Promise((done) => {
            server.close(() => done());
            server.closeAllConnections();
          }),
      });
    });
  });
}
