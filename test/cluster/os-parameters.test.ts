/**
 * Tests that private and secret OS parameters reach the scripts of an OS definition on any host and under any
 * leader, and that they never appear in plain text in an agent's files or answers.
 */
import assert from 'node:assert/strict';
import { chmodSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { withHookedLab } from './jobs-support.ts';
import { cliOk, killAgent, leaderOf, othersThan, rowOf, rows, submitAndWait, waitUntil } from './support.ts';

/**
 * Creates an OS definition whose create script saves its parameters to a file, and also carelessly prints
 * them.
 */
function makeDefinition(dir: string): string {
  const own = join(dir, 'os', 'telling');
  mkdirSync(own, { recursive: true });
  const create = `env | grep ^OSP_ | sort | tee ${dir}/told-$INSTANCE_NAME`;
  const scripts = { create, import: 'exit 1', export: 'exit 1', rename: 'exit 1', verify: 'exit 0' };
  for (const [name, text] of Object.entries(scripts)) {
    writeFileSync(join(own, name), `#!/bin/sh\n${text}\n`);
    chmodSync(join(own, name), 0o755);
  }
  writeFileSync(join(own, 'ganeti_api_version'), '20\n');
  writeFileSync(join(own, 'variants.list'), 'plain\n');
  writeFileSync(join(own, 'parameters.list'), 'open shown\nroot_pw kept\npin used once\n');
  chmodSync(dir, 0o755);
  return join(dir, 'os');
}

const secrets = [
  'hunter2-private',
  'hunter3-private',
  'sesame-secret',
  'for-all-of-this-os',
  'from-ganeti',
] as const;

test('private and secret OS parameters: given to the scripts, and shown to nobody', {
  timeout: 240_000,
}, async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'skb-'));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  const lab = await withHookedLab(t, {}, { SKEIN_OS_PATH: makeDefinition(dir) });
  const told = (name = 'web') =>
    readFileSync(join(dir, `told-${name}`), 'utf8')
      .trim()
      .split('\n');
  const [private_one, private_two, secret, of_os, from_ganeti] = secrets;

  const job = await submitAndWait(lab, 'n3', {
    OP_ID: 'OP_INSTANCE_CREATE',
    instance_name: 'web',
    mode: 'create',
    disk_template: 'sharedfile',
    disks: [{ size: 4 }],
    nics: [],
    os_type: 'telling+plain',
    beparams: { maxmem: 64, minmem: 64 },
    pnode: 'n2',
    start: false,
    osparams: { open: 'yes' },
    osparams_private: { root_pw: private_one },
    osparams_secret: { pin: secret },
  });
  assert.equal(job.status, 'success', JSON.stringify(job.ops[0]?.result));
  assert.deepEqual(told(), ['OSP_OPEN=yes', `OSP_PIN=${secret}`, `OSP_ROOT_PW=${private_one}`]);
  assert.deepEqual(job.ops[0]?.input.osparams_private, { root_pw: '<redacted>' });
  const web = await rowOf(lab, 'n1', 'instance', 'web');
  assert.deepEqual([web.osparams, web.osparams_private], [{ open: 'yes' }, { root_pw: '<redacted>' }]);

  await waitUntil(async () => {
    const { node_status, parameters } = await rowOf(lab, 'n1', 'os', 'telling');
    return (
      Object.keys(node_status ?? {}).length === 3 &&
      String(parameters) === 'open,shown,root_pw,kept,pin,used once'
    );
  }, 'every node to tell of the definition');

  // After a change of leader, the private parameter is still available, but the secret one is not.
  const leader = await leaderOf(lab);
  await killAgent(lab, leader);
  const [via = ''] = othersThan(lab, leader);
  await leaderOf(lab, { among: othersThan(lab, leader) });
  const file = join(dir, 'private');
  writeFileSync(file, `pin=${private_two}\n`, { mode: 0o600 });
  await cliOk(lab, via, ['os', 'modify', '--os-parameters-private', `open=${of_os}`, 'telling']);
  await cliOk(lab, via, ['instance', 'reinstall', '-f', '--os-parameters-private', `@${file}`, 'web']);
  assert.deepEqual(told(), [`OSP_OPEN=${of_os}`, `OSP_PIN=${private_two}`, `OSP_ROOT_PW=${private_one}`]);
  await cliOk(lab, via, ['instance', 'modify', '--os-parameters-private', 'root_pw=default', 'web']);
  await cliOk(lab, via, ['instance', 'reinstall', '-f', 'web']);
  assert.deepEqual(told(), [`OSP_OPEN=${of_os}`]);

  // Import an instance whose private parameters are in plain text in Ganeti's configuration file.
  const document = JSON.parse(await cliOk(lab, via, ['export', 'ganeti']));
  const [theirs] = Object.values(document.instances) as { uuid: string; disks: string[] }[];
  const [uuid, disk] = ['f0f00000-0000-4000-8000-000000000000', 'd0d00000-0000-4000-8000-000000000000'];
  document.disks = { [disk]: { ...document.disks[theirs!.disks[0]!], uuid: disk } };
  document.instances = {
    [uuid]: { ...theirs, uuid, name: 'theirs', disks: [disk], osparams_private: { pin: from_ganeti } },
  };
  const config = join(dir, 'config.data');
  writeFileSync(config, JSON.stringify(document), { mode: 0o600 });
  await cliOk(lab, via, ['import', 'ganeti', '--yes', config]);
  await cliOk(lab, via, ['instance', 'recreate-disks', 'theirs']);
  await cliOk(lab, via, ['instance', 'reinstall', '-f', 'theirs']);
  assert.deepEqual(told('theirs'), [`OSP_OPEN=${of_os}`, `OSP_PIN=${from_ganeti}`]);

  const shown = JSON.stringify([
    await rows(lab, via, 'job'),
    await rows(lab, via, 'instance'),
    await rows(lab, via, 'os'),
  ]);
  assert.match(shown, /"osparams_secret":\{"pin":"<redacted>"\}/);
  await waitUntil(async () => (await rows(lab, via, 'node')).length === 3, 'all to answer');
  const files = readdirSync(lab.dir, { recursive: true, withFileTypes: true }).filter((entry) =>
    entry.isFile(),
  );
  const contents = files.map((entry) => readFileSync(join(entry.parentPath, entry.name)));
  assert.ok(
    contents.some((bytes) => bytes.includes('sealed1:')),
    'the log is among them',
  );
  for (const word of secrets) {
    assert.ok(!shown.includes(word), word);
    const found = files.filter((_, at) => contents[at]?.includes(word));
    assert.deepEqual(
      found.map(({ name }) => name),
      [],
      word,
    );
  }
});
