/** Sessions and consoles in a real lab, through the relay of `skein lab web`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TOTP } from 'otpauth';
import { labPowerOff, labPowerOn } from '../../cli/lab/faults.ts';
import { type LabUrls, labWeb } from '../../cli/lab/web.ts';
import { resources } from '../../src/node/services/rapi/resources.ts';
import { Browser, type ConsoleSocket } from '../../src/node/services/rapi/testing/browser.ts';
import {
  allMembers,
  cliOk,
  type Lab,
  leaderOf,
  othersThan,
  patience_ms,
  submitAndWait,
  waitUntil,
  withLab,
} from '../cluster/support.ts';
import { addGuest, fakeGuestOp } from '../cluster/support-guest.ts';

const password = 'correct horse';
const slow_ms = 3 * patience_ms;

async function webOf(lab: Lab): Promise<LabUrls> {
  await allMembers(lab, 'n1');
  const urls = await labWeb(lab);
  for (const url of Object.values(urls))
    await waitUntil(() => new Browser(url).status('GET /version').catch(() => null), `the API at ${url}`);
  return urls;
}

async function loggedIn(lab: Lab, url: string, name: string, rights: string): Promise<Browser> {
  await cliOk(lab, 'n1', ['user', 'add', name, rights], { input: `${password}\n` });
  const browser = new Browser(url);
  assert.equal((await browser.logIn(name, password)).status, 200);
  return browser;
}

/** Repeats a request while it gets 503, and fails at any other refusal. */
async function whenLed(browser: Browser, line: string) {
  return waitUntil(async () => {
    const answer = await browser.ask(line);
    assert.ok([200, 503].includes(answer.status), `${line}: ${answer.text}`);
    return answer.status === 200 && answer;
  }, line);
}

test('a session works on every node, survives the leader, and shows the overview without a quorum', async (t) => {
  const lab = await withLab(t);
  const urls = await webOf(lab);
  const leader = await leaderOf(lab);
  const [second = '', third = ''] = othersThan(lab, leader);
  const alice = await loggedIn(lab, urls[leader]!, 'alice', 'admin');
  for (const url of Object.values(urls)) {
    alice.url = url;
    assert.equal((await alice.ask('GET /skein/v1/session')).body['name'], 'alice');
  }

  await labPowerOff(lab, leader);
  alice.url = urls[second]!;
  await whenLed(alice, 'GET /2/nodes');
  const job = (await whenLed(alice, 'PUT /2/tags?tag=after')).text.trim();
  assert.equal(
    (await cliOk(lab, third, ['job', 'list', '--no-headers', '-o', 'submitter', job])).trim(),
    'user alice',
  );

  await labPowerOff(lab, third);
  assert.equal(await alice.status('GET /2/nodes'), 503);
  assert.equal(typeof (await alice.ask('GET /skein/v1/session')).body['stale_ms'], 'number');
  const late = new Browser(alice.url);
  assert.equal((await late.logIn('alice', password)).body['overview_only'], true);

  await labPowerOn(lab, third);
  await whenLed(late, 'GET /2/nodes');
  assert.equal((await late.ask('GET /skein/v1/session')).body['overview_only'], false);
  const events = await late.open('GET /skein/v1/events');
  const ended = new Promise((resolve) => events.resume().on('error', resolve).on('close', resolve));
  await cliOk(lab, third, ['user', 'passwd', 'alice'], { input: 'another password\n' });
  await ended;
  assert.equal(await alice.status('GET /2/nodes'), 401);
});

test('all nodes share used codes and failed logins, which write nothing to the Raft log', async (t) => {
  const lab = await withLab(t);
  const urls = await webOf(lab);
  const browsers = ['n1', 'n2', 'n3'].map((name) => new Browser(urls[name]!));
  const alice = await loggedIn(lab, urls['n2']!, 'alice', 'admin');
  const secret = String((await alice.ask('POST /skein/v1/session/totp')).body['secret']);
  const codeIn = (seconds: number) =>
    new TOTP({ secret }).generate({ timestamp: Date.now() + seconds * 1000 });
  assert.equal(await alice.status('PUT /skein/v1/session/totp', { password, secret, code: codeIn(0) }), 200);
  const code = codeIn(30);
  const answers = await Promise.all(browsers.map((browser) => browser.logIn('alice', password, code)));
  assert.deepEqual(answers.map(({ status }) => status).sort(), [200, 401, 401]);

  const applied = async () => (await lab.node(await leaderOf(lab)).call('status', {})).applied;
  const before = await applied();
  const statuses = [];
  for (const browser of [...browsers, ...browsers])
    statuses.push((await browser.logIn('bob', 'a guess')).status);
  assert.deepEqual(statuses, [401, 401, 401, 401, 401, 429]);
  assert.ok((await applied()) - before < statuses.length - 1);
});

test('a read-only user can change nothing on any route and open no console', async (t) => {
  const lab = await withLab(t, { nodes: 1 });
  const urls = await webOf(lab);
  await submitAndWait(lab, 'n1', [fakeGuestOp('web1', 'n1')]);
  const reader = await loggedIn(lab, urls['n1']!, 'reader', 'read-only');
  const jobs = (await reader.ask('GET /2/jobs')).text;
  const job = { ops: [{ OP_ID: 'OP_INSTANCE_SHUTDOWN', instance_name: 'web1' }] };
  const bodies: Readonly<Record<string, unknown>> = {
    '/2/instances': { __version__: 1, name: 'a' },
    '/2/instances-multi-alloc': { instances: [] },
    '/2/nodes/{name}/role': 'drained',
    '/skein/v1/jobs': job,
    '/skein/v1/dry-runs': job,
    '/skein/v1/calls/{method}': { request_id: 'a-request', jobs: [job] },
  };
  const not_refused = [];
  for (const { method, path } of resources.filter(
    (route) => route.access === 'write' && route.method !== 'GET' && !route.own_account,
  )) {
    const filled = path
      .replace('{method}', 'submit')
      .replace(/\{#\w+\}/, '1')
      .replace(/\{\w+\}/, path.includes('/nodes/') ? 'n1' : 'web1');
    const status = await reader.status(
      `${method} ${filled}?tag=a&storage_type=file&name=a&node=n1`,
      bodies[path],
    );
    if (status !== 403) not_refused.push(`${status} ${method} ${path}`);
  }
  assert.deepEqual(not_refused, []);
  assert.equal((await reader.ask('GET /2/jobs')).text, jobs);
  assert.equal((await reader.ask('GET /skein/v1/instances/web1/console')).body['allowed'], false);
  for (const kind of ['serial', 'vnc'] as const)
    assert.equal((await reader.console('web1', kind).closed).code, 4403);
});

/** Speaks RFB (RFC 6143) until QEMU has sent the whole screen, uncompressed. */
async function readScreen({ socket, received }: ConsoleSocket): Promise<void> {
  let at = 0;
  async function read(length: number): Promise<Buffer> {
    await waitUntil(() => received().length >= at + length, `${length} bytes from the VNC server`);
    at += length;
    return received().subarray(at - length, at);
  }
  assert.equal(String(await read(12)), 'RFB 003.008\n');
  socket.send(Buffer.from('RFB 003.008\n'));
  assert.deepEqual([...(await read(2))], [1, 1], 'the only security type is None');
  socket.send(Uint8Array.of(1));
  assert.equal((await read(4)).readUInt32BE(), 0);
  socket.send(Uint8Array.of(1));
  const init = await read(24);
  assert.match(String(await read(init.readUInt32BE(20))), /web1/);
  socket.send(Buffer.concat([Uint8Array.of(3, 0, 0, 0, 0, 0), init.subarray(0, 4)]));
  await read(init.readUInt16BE(0) * init.readUInt16BE(2) * (init[4]! / 8));
}

/** Opens both consoles and uses them. */
async function useConsoles(browser: Browser, word: string): Promise<readonly ConsoleSocket[]> {
  const [serial, watcher] = [browser.console('web1', 'serial'), browser.console('web1', 'serial')];
  const shows = ({ received }: ConsoleSocket, text: string) =>
    waitUntil(() => received().includes(text), `"${text}" on the serial console`);
  for (const each of [serial, watcher]) await shows(each, 'COUNT');
  // The guest stops counting at Enter, and starts a shell.
  serial.socket.send(Buffer.from('\n'));
  await shows(serial, '# ');
  serial.socket.send(Buffer.from(`echo ${word}-$((6 * 7)); exit\n`));
  for (const each of [serial, watcher]) await shows(each, `${word}-42`);
  const vnc = browser.console('web1', 'vnc');
  await readScreen(vnc);
  return [serial, watcher, vnc];
}

const codesOf = (consoles: readonly ConsoleSocket[]) =>
  Promise.all(consoles.map(async ({ closed }) => (await closed).code));

test('both consoles of a guest work through another node, and again after a migration', async (t) => {
  const lab = await withLab(t, { hypervisor: 'kvm', lease: 'default' });
  const urls = await webOf(lab);
  const operator = await loggedIn(lab, urls['n3']!, 'olga', 'operator');
  await addGuest(lab, 'n1', 'web1', 'n1', { start: false });
  assert.equal((await operator.console('web1', 'vnc').closed).code, 4001);
  await cliOk(lab, 'n1', ['instance', 'startup', 'web1'], { timeout_ms: slow_ms });
  const before = await useConsoles(operator, 'typed-before');

  await cliOk(lab, 'n1', ['instance', 'migrate', '--force', '-n', 'n2', 'web1'], { timeout_ms: slow_ms });
  assert.deepEqual(await codesOf(before), [4000, 4000, 4000]);
  const after = await useConsoles(operator, 'typed-after');
  operator.url = urls['n2']!;
  const on_own_node = await useConsoles(operator, 'typed-locally');

  assert.equal(await operator.status('DELETE /skein/v1/session'), 200);
  assert.deepEqual(new Set(await codesOf([...after, ...on_own_node])), new Set([4401]));
});
