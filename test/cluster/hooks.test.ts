/**
 * Tests hook scripts on real hosts. The agents find them and run them before and after an operation, and no
 * hook can delay a repair.
 */
import assert from 'node:assert/strict';
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { labPowerOff } from '../../cli/lab/faults.ts';
import { withHookedLab } from './jobs-support.ts';
import { cli, cliOk, leaderOf, othersThan, rows, statusOf, waitForVoters, waitUntil } from './support.ts';

test('hooks: asked before, told afterwards, and no repair waits for one', { timeout: 300_000 }, async (t) => {
  const hooks = mkdtempSync(join(tmpdir(), 'skein-hooks-'));
  t.after(() => rmSync(hooks, { recursive: true, force: true }));
  const script = (directory: string, body: string): void => {
    mkdirSync(join(hooks, directory));
    const path = join(hooks, directory, '10-test');
    writeFileSync(path, `#!/bin/sh\n${body}\n`);
    chmodSync(path, 0o755);
  };
  script('cluster-init-post.d', `echo "$GANETI_MASTER" >${hooks}/founded`);
  for (const when of ['up-pre', 'up-post', 'down-pre', 'down-post'])
    script(
      `master-ip-turn${when}.d`,
      `echo ${when} $(ip -o addr | grep -c " $GANETI_MASTER_IP/") >>$GANETI_DATA_DIR/../address`,
    );
  const lab = await withHookedLab(t, {}, { SKEIN_HOOKS_DIR: hooks });
  const told = (name: string): string => {
    const path = join(lab.node(name).run_dir, 'told');
    return existsSync(path) ? readFileSync(path, 'utf8') : '';
  };
  // All hosts of the lab share these scripts, but each writes its output to its own directory.
  const what = '$GANETI_HOOKS_PATH-$GANETI_HOOKS_PHASE $GANETI_OP_TARGET $GANETI_POST_INSTANCE_STATUS';
  const tell = `echo "${what}" >>$GANETI_DATA_DIR/../told`;
  script(
    'instance-add-pre.d',
    `${tell}; [ "$GANETI_INSTANCE_NAME" != bad1 ] || { echo not that one; exit 1; }`,
  );
  script(
    'instance-add-post.d',
    `${tell}; echo "$GANETI_SRC_NODE $GANETI_SRC_PATH $GANETI_SRC_IMAGES" >${hooks}/source`,
  );
  script('instance-failover-pre.d', 'exec sleep 600');
  script('instance-failover-post.d', tell);
  script('node-add-pre.d', '[ "$GANETI_NODE_NAME" != bad2 ]');
  script('node-remove-post.d', `echo "$GANETI_DATA_DIR" >>${hooks}/removed`);
  const leader = await leaderOf(lab);
  const [target = '', other = ''] = othersThan(lab, leader);
  const areKnown = async () =>
    (await rows(lab, leader, 'node')).every((row) => (row.hooks as string[]).length === 11);
  await waitUntil(areKnown, 'the log to know the hooks of all nodes');

  const founded = join(hooks, 'founded');
  await waitUntil(
    () => existsSync(founded) && readFileSync(founded, 'utf8') === 'n1\n',
    'the founding to be told',
  );

  // Each hook records whether the host had the master IP when the hook ran.
  await cliOk(lab, leader, ['cluster', 'deactivate-master-ip']);
  const address = () => readFileSync(join(lab.node(leader).run_dir, 'address'), 'utf8');
  await waitUntil(() => /down-post \d\n$/.test(address()), 'the address to go');
  // Under load, the pre hook of the turndown may run too late, because the removal of the address waits only
  // half a second for it.
  assert.match(address(), /up-pre 0\nup-post 1\ndown-pre [01]\ndown-post 0\n$/);

  await cliOk(lab, leader, ['node', 'remove', '-f', other]);
  await waitUntil(async () => (await statusOf(lab, other))?.in_cluster === false, 'the node to be out');
  assert.ok(
    readFileSync(join(hooks, 'removed'), 'utf8').includes(lab.node(other).run_dir),
    'it is told itself',
  );
  const { token } = await lab
    .node(leader)
    .call('token.create', { expires_s: 600, master_capable: true, vm_capable: true });
  assert.match(
    (await cli(lab, other, ['join', token, '--name', 'bad2'])).stderr,
    /node-add hook rejected this host/,
  );
  await cliOk(lab, other, ['join', token]);
  await waitForVoters(lab, 3);
  await waitUntil(areKnown, 'the log to know its hooks again');

  const add = (name: string) => ['instance', 'add', '-t', 'diskless', '--no-install', '-n', target, name];
  const refused = await cli(lab, leader, add('bad1'));
  assert.equal(refused.code, 1);
  assert.match(refused.stderr, /instance-add-pre\.d\/10-test on node n\d: .*not that one/s);
  await cliOk(lab, leader, add('good1'));
  assert.equal(
    told(target),
    'instance-add-pre bad1 \ninstance-add-pre good1 \ninstance-add-post good1 down\n',
  );
  assert.equal(told(other), '');

  await cliOk(lab, leader, `instance add -t sharedfile -s 4 --no-install -n ${leader} a`.split(' '));
  await cliOk(lab, leader, ['backup', 'export', '--force', '-n', other, 'a']);
  await cliOk(lab, leader, ['backup', 'import', '--src-node', other, '--src-dir', 'a', '-n', leader, 'b']);
  const source = readFileSync(join(hooks, 'source'), 'utf8');
  const [, from, , image = ''] = /^(\S+) (\S+) \['(\2\/.+)'\]\n$/.exec(source) ?? [];
  assert.ok(from === other && existsSync(image), source);

  await cliOk(lab, leader, ['instance', 'startup', 'good1']);
  await labPowerOff(lab, target);
  await waitUntil(
    async () => [leader, other].some((name) => told(name).includes('instance-failover-post good1 up\n')),
    'the instance to be repaired, and its hook to be told',
  );
});
