/**
 * A stand-in for Skein's daemon bin/skeind, for the tests of `skein lab`. It starts a child process that
 * represents a guest, and has an API socket that answers `status`. Like the real daemon, it runs until it is
 * killed.
 */
import { spawn } from 'node:child_process';
import { readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { parseArgs } from 'node:util';

const { values } = parseArgs({
  options: {
    data: { type: 'string', default: '' },
    run: { type: 'string', default: '' },
    log: { type: 'string', default: '' },
    listen: { type: 'string', default: '' },
    name: { type: 'string', default: '' },
  },
});

const boot_id = readFileSync(process.env.SKEIN_BOOT_ID_FILE ?? '', 'utf8').trim();
const guest = spawn('sleep', ['1000'], { stdio: 'ignore', detached: true });
const api = createServer((socket) => {
  socket.on('error', () => socket.destroy());
  socket.on('data', (chunk) => {
    const { id } = JSON.parse(chunk.toString('utf8')) as { id: number };
    const result = {
      name: values.name,
      pid: process.pid,
      guest: guest.pid,
      in_cluster: false,
      listen: values.listen,
      boot_id,
    };
    socket.write(`${JSON.stringify({ id, result })}\n`);
  });
});
// Remove the socket that a killed earlier process may have left.
rmSync(join(values.run, 'api.sock'), { force: true });
api.listen(join(values.run, 'api.sock'));

// Also listen on the address at which other agents would connect (`--listen`), so that tests can check
// network connectivity.
const [, , host = '', , port = ''] = values.listen.split('/');
createServer((socket) => {
  socket.on('error', () => socket.destroy());
  socket.end(`${values.name}\n`);
}).listen(Number(port), host);
