/**
 * The program between a guest's QEMU and the storage daemon that writes to a job's destination
 * (docs/internals/destinations.md). It cuts the connections when the daemon stops answering, which fails
 * QEMU's requests. Killing the daemon would not do that, because a process keeps its sockets while one of its
 * threads waits for storage. The relay needs neither the agent nor QEMU's monitor, and ends with its last
 * connection.
 */
import { spawn } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { getSystemErrorMessage } from 'node:util';
import { PendingCount } from './pending-count.ts';
import type { RelayPlan } from './relay-plan.ts';

/** Time is counted in ticks, so that a freeze of the whole host is not blamed on the storage. */
const tick_ms = 250;
const start_poll_ms = 10;
const first_client_timeout_ms = 120_000;
/** The daemon gets this long to close its volumes, which releases the lock of a Ceph image. */
const exit_timeout_ms = 3_000;

const plan = JSON.parse(process.argv[2]!) as RelayPlan;
const no_answer = `has not answered for ${plan.timeout_ms / 1000} s`;
const clients = new Set<Socket>();
let has_failed = false;
let is_ending = false;
let daemon_said = '';

/** @param failure Completes a sentence that begins with the destination. Only the first one is kept. */
function note(failure: string): void {
  if (has_failed || is_ending) return;
  has_failed = true;
  writeFileSync(plan.failure_file, failure);
}

const errorText = (errno: number): string =>
  getSystemErrorMessage(-errno).replace(/^(i\/o|.)/, (start) => start.toUpperCase());

function end(failure?: string): void {
  if (is_ending) return;
  if (failure !== undefined) note(failure);
  is_ending = true;
  server.close();
  for (const client of clients) client.destroy();
  daemon.kill('SIGTERM');
  setTimeout(() => process.exit(1), exit_timeout_ms);
}

function relay(client: Socket): void {
  clearTimeout(unused);
  clients.add(client);
  const storage = connect(plan.daemon_socket);
  const count = new PendingCount();
  let silent_ms = 0;
  const watch = setInterval(() => {
    // A QEMU that is frozen for fencing does not take its answers.
    const is_waiting = (count.pending > 0 || storage.writableNeedDrain) && !client.writableNeedDrain;
    silent_ms = is_waiting ? silent_ms + tick_ms : 0;
    if (silent_ms >= plan.timeout_ms) end(no_answer);
  }, tick_ms);
  client.on('data', count.fromClient).pipe(storage);
  storage
    .on('data', (chunk: Buffer) => {
      silent_ms = 0;
      count.fromServer(chunk);
      if (count.error !== 0) note(`has failed: ${errorText(count.error)}`);
    })
    .pipe(client);
  for (const socket of [client, storage]) socket.on('error', () => client.destroy());
  client.on('close', () => {
    clearInterval(watch);
    storage.destroy();
    clients.delete(client);
    if (clients.size === 0) end();
  });
}

function listenWhenReady(waited_ms: number): void {
  if (is_ending) return;
  if (existsSync(plan.pid_file)) {
    // Only the guest's own group can enter the socket's directory.
    process.umask(0o111);
    server.listen(plan.socket);
    process.umask(0o077);
  } else if (waited_ms >= plan.timeout_ms) end(no_answer);
  else setTimeout(listenWhenReady, start_poll_ms, waited_ms + start_poll_ms);
}

process.umask(0o077);
const server = createServer(relay);
server.maxConnections = 64;
const unused = setTimeout(end, first_client_timeout_ms);
const daemon = spawn('setpriv', ['--pdeathsig', 'KILL', ...plan.argv], {
  stdio: ['ignore', 'ignore', 'pipe'],
});
daemon.stderr.on('data', (text: Buffer) => {
  daemon_said = (daemon_said + text).slice(-4_000);
});
daemon.on('close', (code, signal) => {
  const said = daemon_said.trim().replace(/ --\w+ \{.*\}/g, '');
  end(`cannot be used: ${said || `qemu-storage-daemon has ended (${signal ?? `status ${code}`})`}`);
  process.exit(0);
});
process.on('SIGTERM', () => end());
process.on('uncaughtException', (error) => end(`cannot be used: ${error.message}`));
listenWhenReady(0);
