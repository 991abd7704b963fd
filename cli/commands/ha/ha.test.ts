import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { type FakeAgent, runCli, startFakeAgent } from '../../testing/fake-agent.ts';
import { haLines } from './ha.ts';

const free = { too_few: '', held: '' };

let agent: FakeAgent;
before(async () => {
  agent = await startFakeAgent();
  agent.handle('ha.disarm', () => null);
});
after(() => agent.close());

test('disarming asks first, and takes a time as people write it', async () => {
  const refused = await runCli(agent.socket, ['ha', 'disarm', '--for', '30m']);
  assert.equal(refused.status, 13);
  assert.match(refused.err, /For 30 min, instances of a failed node will not fail over/);
  assert.match((await runCli(agent.socket, ['ha', 'disarm', '--for', '30'])).err, /For 30 s, /);
  // The two unconfirmed commands have only queried the name of the cluster for their prompts.
  assert.deepEqual(
    agent.requests.splice(0).map(({ method }) => method),
    ['query', 'query'],
  );
  assert.equal((await runCli(agent.socket, ['ha', 'disarm', '--for', '30m', '-f'])).status, 0);
  assert.deepEqual(
    agent.requests.map(({ params }) => params),
    [{ for_s: 1800 }],
  );
  assert.match(
    (await runCli(agent.socket, ['ha', 'disarm', '--for', 'long'])).err,
    /invalid duration "long"/,
  );
});

test('the status says what holds, and whose silence proves nothing', () => {
  const time_only = [{ node: 'n3', reason: 'no watchdog' }];
  assert.deepEqual(haLines({ ...free, disarmed: null, unconfirmed: [], time_only }), [
    'Armed: instances of a failed node are restarted on other nodes.',
    'n3 is fenced by lease timeout only: no watchdog',
  ]);
  assert.match(
    haLines({ ...free, disarmed: null, unconfirmed: ['n2'], time_only: [] })[1]!,
    /since HA was disarmed: n2/,
  );
  assert.match(
    haLines({ ...free, disarmed: null, unconfirmed: [], shut_down: ['n3'], time_only: [] })[1]!,
    /planned shutdown: n3\. /,
  );
  assert.match(
    haLines({ ...free, disarmed: { left_s: 61 }, unconfirmed: [], time_only: [] })[0]!,
    /another 2 min/,
  );
});

test('the status promises no failover where there is none', () => {
  const armed = { ...free, disarmed: null, unconfirmed: [], time_only: [] };
  assert.deepEqual(haLines({ ...armed, too_few: 'a single host' }), ['Armed, but:', '  a single host']);
  assert.deepEqual(haLines({ ...armed, held: 'storm brake' }), ['Armed, but:', '  storm brake']);
});

test('lifting the storm brake asks first, and says who is lost by it', async () => {
  const answers = [['n5', 'n6'], null];
  agent.handle('ha.lift-brake', () => ({ lost: answers.shift() ?? null }));
  assert.equal((await runCli(agent.socket, ['ha', 'lift-brake'])).status, 13);
  assert.match((await runCli(agent.socket, ['ha', 'resume-failover', '-f'])).out, /Declared lost: n5, n6/);
  assert.match((await runCli(agent.socket, ['ha', 'lift-brake', '-f'])).out, /is not active/);
});
