/** Alerts of a real cluster reach a real SMTP server and a webhook. It needs python3-aiosmtpd and openssl. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { labPowerOff, labPowerOn } from '../../cli/lab/faults.ts';
import { notify } from '../../src/drivers/notify/notify.ts';
import type { MailSettings } from '../../src/drivers/notify/types.ts';
import {
  cli,
  cliOk,
  killAgent,
  type Lab,
  leaderOf,
  othersThan,
  waitUntil,
  withLab,
} from '../cluster/support.ts';
import { startSmtp, startWebhook } from './support/alert-receivers.ts';

const words = (line: string): readonly string[] => line.split(' ');

/** A lab on the loopback address, with the targets `mail` and `hook`. */
async function alertingLab(t: TestContext) {
  const [smtp, hook] = [await startSmtp(t, 'starttls'), await startWebhook(t)];
  const lab = await withLab(t, { namespaces: false });
  const mail = `--smtp 127.0.0.1:${smtp.port} --from skein@example.org --to ops@example.org --user skein`;
  await cliOk(lab, 'n2', words(`alert target add mail ${mail} --password-file - --ca-file ${smtp.ca_file}`), {
    input: 'pass word\n',
  });
  await cliOk(lab, 'n3', words('alert target add hook --webhook-file - --header X-Key:secret-header'), {
    input: `${hook.url}/secret-path\n`,
  });
  const posted = (status: string, id: string) =>
    hook.posts.filter(({ alerts }) => alerts.some((alert) => alert.id === id && alert.status === status));
  const gotPost = (status: string, id: string) =>
    waitUntil(() => posted(status, id)[0], `a post that ${id} is ${status}`);
  const gotMail = (text: string) =>
    waitUntil(() => smtp.mails.find(({ body }) => body.includes(text)), `a mail with "${text}"`);
  return { lab, smtp, hook, posted, gotPost, gotMail };
}

const listing = (lab: Lab, via: string) => lab.node(via).call('alert.list', {});

function filesWith(lab: Lab, pattern: RegExp): readonly string[] {
  return lab.nodes
    .flatMap((node) => [node.data_dir, node.log_dir])
    .flatMap((dir) => readdirSync(dir, { recursive: true, withFileTypes: true }))
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .filter((path) => pattern.test(readFileSync(path, 'latin1')));
}

test('a dead leader is reported and resolved, also to a webhook that was down at first', async (t) => {
  const { lab, smtp, hook, gotPost, gotMail } = await alertingLab(t);
  assert.match(await cliOk(lab, 'n1', words('alert test')), /hook: sent from n1\nmail: sent from n1/);
  assert.deepEqual([hook.posts[0]?.path, hook.posts[0]?.headers['x-key']], ['/secret-path', 'secret-header']);
  const dead = await leaderOf(lab);
  await cliOk(lab, dead, words(`instance add -t sharedfile -s 16M -o noop -n ${dead} web1`));

  hook.down = true;
  assert.equal((await cli(lab, dead, words('alert test hook'))).code, 1);
  await labPowerOff(lab, dead);
  const mail = await gotMail(`CRITICAL: Node ${dead} is down.`);
  assert.match(mail.subject, new RegExp(`^\\[lab\\] CRITICAL: Node ${dead} is down`));
  await gotMail('WARNING: Instance web1 was restarted by a failover.');
  const second = await leaderOf(lab, { among: othersThan(lab, dead) });
  const third = othersThan(lab, dead, second)[0]!;
  await waitUntil(async () => (await listing(lab, third)).targets[0]?.failure, 'the failure to be listed');
  const listed = await cliOk(lab, third, words('alert list'));
  assert.match(listed, /CRITICAL node-lost since .* \(alert raised\)/);
  assert.match(listed, /hook +[1-9] +\S+ +attempt \d+ failed/);

  // The alert stays pending for the webhook after another change of leader, and the mail is not sent again.
  await waitUntil(
    async () => (await listing(lab, third)).targets[1]?.pending === 0,
    'the mail to be recorded',
  );
  await lab.node(second).call('raft.transfer', { to: third });
  await leaderOf(lab, { among: [third] });
  hook.down = false;
  assert.equal((await gotPost('firing', `node-down/${dead}`)).node, third);

  await labPowerOn(lab, dead);
  await gotPost('resolved', `node-down/${dead}`);
  await gotMail(`RESOLVED: Node ${dead} is down.`);
  assert.equal(smtp.mails.filter(({ body }) => body.includes(`CRITICAL: Node ${dead} is down.`)).length, 1);
  assert.deepEqual(
    hook.posts.filter(({ text }) => /has no quorum|no leader answers/.test(text)),
    [],
  );
  assert.doesNotMatch(await cliOk(lab, third, words('alert target list --json')), /secret-|pass word/);
  await Promise.all(lab.nodes.map(({ name }) => labPowerOff(lab, name)));
  assert.deepEqual(filesWith(lab, /secret-path|secret-header|pass word/), []);
});

test('a lost quorum is reported without a leader, and resolved although the agent has restarted', async (t) => {
  const { lab, posted, gotPost, gotMail } = await alertingLab(t);
  await listing(lab, 'n3');
  await Promise.all([labPowerOff(lab, 'n1'), labPowerOff(lab, 'n2')]);
  await gotPost('firing', 'quorum-lost/n3');
  await gotMail(
    'Either the cluster has lost its quorum, or n3 is cut off from the rest. Unreachable voters: n1, n2.',
  );
  const health = await lab.node('n3').call('health', {});
  assert.deepEqual([health.status, health.quorum.ok, health.nodes.unreachable], ['critical', false, 2]);
  assert.ok(health.stale_s !== null && health.stale_s > 0);

  await killAgent(lab, 'n3');
  await Promise.all([labPowerOn(lab, 'n1'), labPowerOn(lab, 'n2')]);
  await gotPost('resolved', 'quorum-lost/n3');
  await gotMail('RESOLVED: Node n3 has no quorum');
  assert.equal(posted('resolved', 'quorum-lost/n3').length, 1);
});

test('a guest that crashes is reported', async (t) => {
  const { lab, gotPost } = await alertingLab(t);
  await cliOk(lab, 'n1', words('instance add -t sharedfile -s 16M -o noop -n n1 web1'));
  // A fake guest is only a file, so deleting the file simulates a crash.
  const guests = join(lab.node('n1').run_dir, 'fake');
  for (const name of readdirSync(guests)) rmSync(join(guests, name), { recursive: true });
  const { text } = await gotPost('firing', 'instance-crashed/web1');
  assert.match(text, /WARNING: Instance web1 stopped unexpectedly and was restarted/);
});

test('mail needs a trusted server, the right password and the encryption that was asked for', async (t) => {
  const [plain, implicit] = [await startSmtp(t, 'none'), await startSmtp(t, 'implicit')];
  const message = { subject: 'Grüße', body: 'first\n.\nsecond', fields: {} };
  const base = {
    kind: 'mail',
    host: '127.0.0.1',
    from: 'skein@example.org',
    to: ['ops@example.org'],
  } as const;
  const open: MailSettings = { ...base, port: plain.port, tls: 'none' };
  const login = { user: 'skein', password: 'pass word' };
  const ca = readFileSync(implicit.ca_file, 'utf8');
  const secure: MailSettings = { ...base, port: implicit.port, tls: 'implicit', login, ca };

  assert.deepEqual(await notify(secure, message), []);
  assert.deepEqual(await notify({ ...open, to: ['nobody@example.org', ...base.to] }, message), [
    'nobody@example.org',
  ]);
  for (const { mails } of [plain, implicit]) {
    const { to, subject, body } = await waitUntil(() => mails[0], 'the mail');
    assert.deepEqual([to, subject, body.trim().split(/\r?\n/)], [base.to, 'Grüße', ['first', '.', 'second']]);
  }
  await assert.rejects(notify({ ...secure, ca: undefined }, message), /self-signed/);
  await assert.rejects(notify({ ...secure, login: { ...login, password: 'wrong' } }, message), /535/);
  await assert.rejects(notify({ ...open, tls: 'starttls' }, message), /STARTTLS/);
  await assert.rejects(notify({ ...open, to: ['nobody@example.org'] }, message), /550/);
});
