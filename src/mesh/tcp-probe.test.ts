import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { test } from 'node:test';
import { probeTcp } from './tcp-probe.ts';

test('the kernel answers for a stopped process, and not for one that has ended', async (t) => {
  const program =
    "const s = require('net').createServer().listen(0, '127.0.0.1', () => console.log('' + s.address().port))";
  const server = spawn(process.execPath, ['-e', program], { stdio: ['ignore', 'pipe', 'inherit'] });
  t.after(() => server.kill('SIGKILL'));
  const [port] = await once(server.stdout, 'data');
  const address = `/ip4/127.0.0.1/tcp/${Number(port)}`;
  server.kill('SIGSTOP');
  assert.equal(await probeTcp(address, 30_000), true);
  server.kill('SIGKILL');
  await once(server, 'exit');
  assert.equal(await probeTcp(address, 30_000), false);
});

test('an address that cannot be probed says nothing against its host', async () => {
  for (const address of ['/dns4/host.invalid/tcp/1820', '/ip4/127.0.0.1/tcp/99999', ''])
    assert.equal(await probeTcp(address, 30_000), true);
});
