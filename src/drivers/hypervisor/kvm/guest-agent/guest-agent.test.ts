/**
 * The protocol, the polls and the freeze against a fake agent. test/hosts/guest-agent.test.ts has the real
 * one.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { waitFor } from '../../../testing/wait-for.ts';
import { AgentConnection, max_received_bytes } from './connection.ts';
import { GuestAgent } from './guest-agent.ts';
import { FakeAgent, refusal } from './testing/fake-agent.ts';

const patience_ms = 30_000;
const interfaces = 'guest-network-get-interfaces';
const freeze = 'guest-fsfreeze-freeze';
const thaw = 'guest-fsfreeze-thaw';

async function setUp(t: TestContext) {
  const fake = await FakeAgent.start(t);
  const warnings: string[] = [];
  const restart = (pid = 100) => new GuestAgent(fake.files, pid, (text) => warnings.push(text));
  const marked = () => existsSync(join(fake.files.directory, 'frozen'));
  return { fake, agent: restart(), restart, marked, warnings };
}

const told = async (frozen: boolean) => frozen;

test('what is left of earlier exchanges is skipped, and bad replies are errors', async (t) => {
  const { fake } = await setUp(t);
  fake.leftovers = '{"return": "frozen"}\n\xff{"return": 1}\n{"retu';
  async function status(): Promise<unknown> {
    const agent = await AgentConnection.open(fake.files.guest_agent, patience_ms);
    return await agent.execute('guest-fsfreeze-status', patience_ms).finally(() => agent.close());
  }
  assert.equal(await status(), 'thawed');
  for (const [reply, message] of [
    ['{"return"\n', /is not JSON/],
    ['null\n', /no reason was given/],
    [refusal(`\u001b[2J${'x'.repeat(1000)}`), /status: \?\[2Jx{196}$/],
    ['x'.repeat(max_received_bytes), /sent more than/],
  ] as const) {
    fake.overrides.set('guest-fsfreeze-status', () => reply);
    await assert.rejects(status(), { code: 'failed', message });
  }
  fake.overrides.set('guest-sync-delimited', () => fake.leftovers);
  await assert.rejects(AgentConnection.open(fake.files.guest_agent, 20), { code: 'timeout' });
});

test('addresses are read every 10 s, and forgotten after three failures', async (t) => {
  const { fake, agent } = await setUp(t);
  await Promise.all([agent.refresh([], 0), agent.refresh([], 0)]);
  await agent.refresh([], 9_000);
  assert.deepEqual(fake.commands, [interfaces]);
  fake.overrides.set(interfaces, () => refusal('no'));
  for (const now_ms of [10_000, 20_000, 30_000]) {
    assert.deepEqual(agent.addresses, ['192.0.2.9']);
    await agent.refresh([], now_ms);
  }
  assert.equal(agent.addresses, null);
});

test('the guest is frozen during the action and thawed after it, also if it fails', async (t) => {
  const { fake, agent, marked } = await setUp(t);
  const result = await agent.freezer.whileFrozen(patience_ms, async (frozen) => {
    await agent.refresh([], 0);
    const second = await agent.freezer.whileFrozen(patience_ms, told);
    return [frozen, fake.frozen, marked(), second.frozen];
  });
  assert.deepEqual(result, { value: [true, true, true, false], frozen: true });
  await assert.rejects(
    agent.freezer.whileFrozen(patience_ms, () => Promise.reject(new Error('no space'))),
    /no space/,
  );
  assert.deepEqual([fake.frozen, marked()], [false, false]);
});

test('the guest is thawed at the limit, although the action goes on', async (t) => {
  const { fake, agent } = await setUp(t);
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const result = await agent.freezer.whileFrozen(patience_ms, async (_frozen, thawing) => {
    t.mock.timers.tick(patience_ms);
    t.mock.timers.reset();
    assert.ok(thawing.aborted);
    await waitFor('the thaw', patience_ms, () => !fake.frozen);
  });
  assert.deepEqual(result, { value: undefined, frozen: false, reason: 'the limit of 30 s was reached' });
});

test('a freeze that ended early, or that is not ours, does not count', async (t) => {
  const { fake, agent } = await setUp(t);
  const rebooted = await agent.freezer.whileFrozen(patience_ms, async () => {
    fake.frozen = false;
  });
  assert.deepEqual(rebooted, { value: undefined, frozen: false, reason: 'the guest ended the freeze early' });
  fake.frozen = true;
  const foreign = await agent.freezer.whileFrozen(patience_ms, told);
  assert.deepEqual(foreign, { value: false, frozen: false, reason: 'another program has frozen the guest' });
  assert.ok(fake.frozen);
});

test('the marker is written before the freeze, and a freeze with a bad reply is undone', async (t) => {
  const { fake, agent, marked } = await setUp(t);
  fake.overrides.set(freeze, () => {
    fake.frozen = true;
    return refusal(`marked: ${marked()}`);
  });
  const result = await agent.freezer.whileFrozen(patience_ms, told);
  assert.match(result.frozen ? '' : result.reason, /marked: true/);
  assert.deepEqual([fake.frozen, marked()], [false, false]);
});

test('an agent that allows neither freeze nor thaw leaves no marker', async (t) => {
  const { fake, agent, marked } = await setUp(t);
  for (const command of [freeze, thaw]) fake.overrides.set(command, () => refusal('disabled'));
  assert.equal((await agent.freezer.whileFrozen(patience_ms, told)).frozen, false);
  assert.equal(marked(), false);
});

test('a thaw that failed is repeated after a restart, but not for another QEMU', async (t) => {
  const { fake, agent, restart, marked, warnings } = await setUp(t);
  fake.overrides.set(thaw, () => refusal('busy'));
  assert.equal((await agent.freezer.whileFrozen(patience_ms, told)).frozen, false);
  assert.equal(await restart(101).freezer.owesThaw(), false);
  const restarted = restart();
  for (const now_ms of [0, 1_000]) await restarted.refresh([], now_ms);
  assert.deepEqual([fake.frozen, warnings.length], [true, 1]);
  fake.overrides.clear();
  await restarted.refresh([], 2_000);
  assert.deepEqual([fake.frozen, marked()], [false, false]);
});

test('a shutdown thaws the guest first, and is not sent when nobody waits for it', async (t) => {
  const { fake, agent } = await setUp(t);
  assert.equal(await agent.shutDown(AbortSignal.abort()), false);
  assert.deepEqual(fake.commands, []);
  fake.overrides.set('guest-shutdown', () => refusal('no /sbin/shutdown'));
  const result = await agent.freezer.whileFrozen(patience_ms, async (_frozen, thawing) => {
    const [, accepted] = await Promise.all([once(thawing, 'abort'), agent.shutDown(t.signal)]);
    return accepted;
  });
  assert.deepEqual(result, { value: false, frozen: false, reason: 'the guest is being shut down' });
  const changes = fake.commands.filter((command) => command !== 'guest-fsfreeze-status');
  assert.deepEqual(changes, [freeze, thaw, 'guest-shutdown']);
});
