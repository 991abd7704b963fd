/** A client that behaves as the web interface does: it keeps the session cookie and sends the CSRF token. */
import { once } from 'node:events';
import { type IncomingHttpHeaders, type IncomingMessage, request as plainRequest } from 'node:http';
import { request as tlsRequest } from 'node:https';
import { text as readText } from 'node:stream/consumers';
import { WebSocket } from 'ws';

type Headers = Readonly<Record<string, string>>;

export interface Answer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
  readonly body: Record<string, unknown>;
}

export interface ConsoleSocket {
  readonly socket: WebSocket;
  /**
   * Resolves with the close code and reason when the socket closes. It rejects if the handshake is refused.
   */
  readonly closed: Promise<{ readonly code: number; readonly reason: string }>;
  received(): Buffer;
}

export class Browser {
  /** The base URL of the server. Change it to carry the session to another node. */
  url: string;
  cookie = '';
  csrf_token = '';

  constructor(url: string) {
    this.url = url;
  }

  /**
   * Sends a request, and resolves when the headers of the response have arrived.
   * @param line The method and the path, such as `GET /version`.
   */
  async open(line: string, body?: unknown, more: Headers = {}): Promise<IncomingMessage> {
    const [method, path] = line.split(' ');
    const text = JSON.stringify(body) ?? '';
    const headers = {
      cookie: this.cookie,
      'x-csrf-token': this.csrf_token,
      origin: this.url,
      'sec-fetch-site': 'same-origin',
      'content-type': 'application/json',
      'content-length': Buffer.byteLength(text),
      ...more,
    };
    const request = this.url.startsWith('https:') ? tlsRequest : plainRequest;
    // The certificate is not verified, because a test cluster has its own CA.
    const sent = request(`${this.url}${path}`, { method, headers, agent: false, rejectUnauthorized: false });
    const [response] = await once(sent.end(text), 'response');
    return response as IncomingMessage;
  }

  async ask(line: string, body?: unknown, more: Headers = {}): Promise<Answer> {
    const response = await this.open(line, body, more);
    const { statusCode: status = 0, headers } = response;
    const text = await readText(response);
    return {
      status,
      headers,
      text,
      body: headers['content-type'] === 'application/json' ? JSON.parse(text) : {},
    };
  }

  async status(line: string, body?: unknown, more: Headers = {}): Promise<number> {
    return (await this.ask(line, body, more)).status;
  }

  async logIn(name: string, password: string, code?: string): Promise<Answer> {
    const answer = await this.ask('POST /skein/v1/session', { name, password, code });
    if (answer.status !== 200) return answer;
    this.cookie = answer.headers['set-cookie']?.[0]?.split(';')[0] ?? '';
    this.csrf_token = String(answer.body['csrf_token']);
    return answer;
  }

  console(instance: string, kind: 'serial' | 'vnc', more: Headers = {}): ConsoleSocket {
    const url = `${this.url.replace('http', 'ws')}/skein/v1/instances/${instance}/console/${kind}`;
    const headers = { cookie: this.cookie, origin: this.url, ...more };
    const socket = new WebSocket(url, { headers, rejectUnauthorized: false });
    const chunks: Buffer[] = [];
    socket.on('message', (bytes: Buffer) => chunks.push(bytes));
    const closed = once(socket, 'close').then(([code, reason]) => ({ code, reason: String(reason) }));
    return { socket, closed, received: () => Buffer.concat(chunks) };
  }
}
