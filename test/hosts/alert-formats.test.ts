/** The alerts of a real cluster reach a real Alertmanager and a real ntfy server. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { labPowerOff, labPowerOn } from '../../cli/lab/faults.ts';
import { freePort } from '../../src/drivers/hypervisor/kvm/migration/migration-disks.ts';
import { notify } from '../../src/drivers/notify/notify.ts';
import { cliOk, leaderOf, waitUntil, withLab } from '../cluster/support.ts';
import { startWebhook } from './support/alert-receivers.ts';

async function startServer(t, program, config, argsFor) {
  const cwd = mkdtempSync(join(tmpdir(), 'skein-receiver-'));
  writeFileSync(join(cwd, 'config.yml'), JSON.stringify(config));
  const address = `127.0.0.1:${await freePort('127.0.0.1')}`;
  const server = spawn(program, argsFor(address).split(' '), { cwd, stdio: 'ignore' });
  t.after(() => {
    server.kill('SIGKILL');
    rmSync(cwd, { recursive: true });
  });
  await once(server, 'spawn');
  await waitUntil(() => fetch(`http://${address}`, { method: 'HEAD' }).catch(() => null), program);
  return `http://${address}`;
}

async function startNtfy(t) {
  const program = process.env.SKEIN_TEST_NTFY ?? 'ntfy';
  const config = { 'visitor-request-limit-exempt-hosts': '127.0.0.1' };
  const url = `${await startServer(t, program, config, (address) => `serve -c config.yml -l ${address}`)}/ops`;
  const messages = async () =>
    (await (await fetch(`${url}/json?poll=1`)).text())
      .split('\n')
      .filter(Boolean)
      .map((line) => JSON.parse(line));
  return { url, messages };
}

test('each receiver hears of a dead leader, and of its return', async (t) => {
  const manager = await startServer(
    t,
    'prometheus-alertmanager',
    { route: { receiver: 'none' }, receivers: [{ name: 'none' }] },
    (address) =>
      `--config.file=config.yml --storage.path=. --cluster.listen-address= --web.listen-address=${address}`,
  );
  const [ntfy, teams] = [await startNtfy(t), await startWebhook(t)];
  const lab = await withLab(t, { namespaces: false });
  for (const [format, url] of Object.entries({ alertmanager: manager, ntfy: ntfy.url, teams: teams.url }))
    await cliOk(lab, 'n1', ['alert', 'target', 'add', format, '--format', format, '--webhook', url]);
  const active = async (name) =>
    (await (await fetch(`${manager}/api/v2/alerts`)).json()).find(({ labels }) => labels.alertname === name);
  const pushed = (text) =>
    waitUntil(async () => (await ntfy.messages()).find(({ message }) => message.includes(text)), text);

  await cliOk(lab, 'n2', ['alert', 'test']);
  assert.ok(await active('test'));
  assert.equal((await pushed('This is a test')).title, '[lab] Test message');
  const [{ contentType, content }] = teams.posts[0].attachments;
  assert.deepEqual(
    [contentType, content.type, content.body[0].inlines[0].text],
    ['application/vnd.microsoft.card.adaptive', 'AdaptiveCard', '[lab] Test message'],
  );

  const dead = await leaderOf(lab);
  await labPowerOff(lab, dead);
  const { labels, endsAt } = await waitUntil(() => active('node-lost'), 'the alert');
  assert.deepEqual([labels.node, labels.cluster, labels.severity], [dead, 'lab', 'critical']);
  assert.equal((await pushed(`CRITICAL: Node ${dead} is down`)).priority, 5);
  await waitUntil(async () => (await active('node-lost')).endsAt > endsAt, 'the alert to be repeated');

  await labPowerOn(lab, dead);
  await pushed(`RESOLVED: Node ${dead} is down`);
  await waitUntil(async () => !(await active('node-lost')), 'the alert to end');
});

test('ntfy gets a long message as text, with a title in any script', async (t) => {
  const { url, messages } = await startNtfy(t);
  const message = { subject: 'Größe & 容量', body: '容'.repeat(5_000), fields: {} };
  await notify({ kind: 'webhook', format: 'ntfy', url: `${url}?priority=1`, headers: {} }, message);
  const got = await waitUntil(async () => (await messages())[0], 'the message');
  assert.deepEqual([got.title, got.priority], [message.subject, 1]);
  assert.match(got.message, /^容+…\n\nFor the rest/);
});
