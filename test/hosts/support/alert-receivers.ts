/** A real SMTP server (Debian's python3-aiosmtpd) and a webhook, both on the loopback address. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type IncomingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { json } from 'node:stream/consumers';
import type { TestContext } from 'node:test';
import type { Alert } from '../../../src/config/alerts/alert-schemas.ts';
import type { MailSettings } from '../../../src/drivers/notify/types.ts';

export interface Mail {
  readonly to: readonly string[];
  readonly subject: string;
  readonly body: string;
}

export interface Post {
  readonly path: string;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
  readonly node: string;
  readonly status: string;
  readonly alerts: readonly (Alert & { readonly status: string })[];
}

export async function startSmtp(t: TestContext, tls: MailSettings['tls']) {
  const dir = mkdtempSync(join(tmpdir(), 'skein-smtp-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const [ca_file, key] = [join(dir, 'cert.pem'), join(dir, 'key.pem')];
  const request =
    'req -x509 -newkey ed25519 -nodes -days 1 -subj /CN=smtp -addext subjectAltName=IP:127.0.0.1';
  execFileSync('openssl', [...request.split(' '), '-out', ca_file, '-keyout', key], { stdio: 'ignore' });
  const script = join(import.meta.dirname, 'smtp-server.py');
  const server = spawn('/usr/bin/python3', [script, tls, ca_file, key], {
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  t.after(() => void server.kill());
  const lines = createInterface({ input: server.stdout });
  const [port] = await Promise.race([once(lines, 'line'), once(lines, 'close')]);
  if (port === undefined) throw new Error('the SMTP server did not start; is python3-aiosmtpd installed?');
  const mails: Mail[] = [];
  lines.on('line', (line) => mails.push(JSON.parse(line) as Mail));
  return { port: Number(port), ca_file, mails };
}

/** Starts a webhook server that records what it receives. While `down` is set, it drops every connection. */
export async function startWebhook(t: TestContext) {
  const hook = { url: '', down: false, posts: [] as Post[] };
  const server = createServer(async (request, response) => {
    if (hook.down) return void request.socket.destroy();
    hook.posts.push({
      ...((await json(request)) as Post),
      path: request.url ?? '',
      headers: request.headers,
    });
    response.end('ok');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => void server.close());
  hook.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return hook;
}
