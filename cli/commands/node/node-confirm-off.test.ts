import assert from 'node:assert/strict';
import { after, before, beforeEach, test } from 'node:test';
import { type FakeAgent, FakeError, runCli, startFakeAgent } from '../../testing/fake-agent.ts';

let agent: FakeAgent;
before(async () => {
  agent = await startFakeAgent();
});
after(() => agent.close());
beforeEach(() => {
  agent.requests.length = 0;
  agent.handle('node.vouch-look', () => ({
    name: 'n2',
    boot: 3,
    moves: ['web', 'db'],
    stays: ['local', 'ci'],
    given_up: ['ci'],
    offline: false,
  }));
  agent.handle('node.vouch', () => ({ horizon_ms: 25_400 }));
});

const vouch = (...argv: string[]) => runCli(agent.socket, ['node', 'confirm-off', 'n2', ...argv]);
const given = () => agent.requests.find(({ method }) => method === 'node.vouch')?.params;

test('it says what is started elsewhere, what stays, and what a wrong word costs; without a yes nothing is said', async () => {
  const { status, err } = await vouch();
  assert.equal(status, 13);
  assert.match(err, /n2 \(boot 3\) is powered off or destroyed/);
  assert.match(err, /after the failover timeout: web, db\./);
  assert.match(err, /Not restarted, .*: local, ci\./);
  assert.match(err, /The data of ci will be lost once n2 is also marked offline: they will be reinstalled/);
  assert.match(err, /If n2 is still running, these instances will run twice/);
  assert.equal(given(), undefined);
});

test('the word is given on the boot that was shown, by whoever types or is named', async () => {
  const { status, out } = await vouch('--yes', '--by', 'ann', '--reason', 'plug pulled');
  assert.equal(status, 0);
  assert.match(out, /^ann confirmed that n2 is powered off \(boot 3\)\. .* 25\.4 s\.\n$/);
  assert.deepEqual(given(), { node: 'n2', boot: 3, by: 'ann', text: 'plug pulled' });
  agent.requests.length = 0;
  await vouch('-f');
  const { by, text } = given()!;
  assert.ok(typeof by === 'string' && by.length > 0);
  assert.equal(text, '');
});

test('the former name vouch-off still works', async () => {
  assert.equal((await runCli(agent.socket, ['node', 'vouch-off', 'n2', '--yes'])).status, 0);
  assert.equal(given()?.node, 'n2');
});

test('a node that is heard is no node that is off', async () => {
  agent.handle('node.vouch', () => {
    throw new FakeError('refused', 'node n2 is not off: its last heartbeat was 12 ms ago');
  });
  const { status, err } = await vouch('--yes');
  assert.equal(status, 1);
  assert.match(err, /node n2 is not off/);
});
