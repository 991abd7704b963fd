/** Tests OpenTofu with the provider while hosts fail. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { labPowerOff } from '../../cli/lab/faults.ts';
import { withHookedLab } from '../cluster/jobs-support.ts';
import { leaderOf, othersThan, rows, waitUntil, withLab } from '../cluster/support.ts';
import { addTeam, assertNoChanges, callers, declare, skein, workspaceOf } from './support.ts';

/** Returns a directory with the OS `held`, whose installations wait for the file `go`. */
function heldDefinition(t) {
  const dir = mkdtempSync(join(tmpdir(), 'skein-os-'));
  t.after(() => rmSync(dir, { recursive: true }));
  mkdirSync(join(dir, 'held'));
  writeFileSync(join(dir, 'held/skein_takes_files'), '');
  writeFileSync(join(dir, 'held/ganeti_api_version'), '10\n');
  const script = `#!/bin/sh\ncd '${dir}'\ntouch "$INSTANCE_NAME"\nuntil [ -e go ]; do sleep 0.1; done\n`;
  for (const name of ['create', 'export', 'import', 'rename'])
    writeFileSync(join(dir, 'held', name), script, { mode: 0o755 });
  return dir;
}

for (const { caller, is_member } of callers)
  test(`an apply with ${caller} survives the death of the leader, and a node without a quorum deletes nothing`, async (t) => {
    const dir = heldDefinition(t);
    const lab = await withHookedLab(t, {}, { SKEIN_OS_PATH: dir });
    if (is_member) await addTeam(lab);
    const workspace = await workspaceOf(lab, is_member);
    // A member cannot use an OS definition, so a filter holds the jobs instead.
    const predicates = [['opcode', ['&', ['=', 'OP_ID', 'OP_INSTANCE_CREATE'], ['!', ['?', 'dry_run']]]]];
    if (is_member) await lab.node('n1').call('filter.set', { uuid: 'held', action: 'PAUSE', predicates });
    const { tofu, env, write } = workspace;
    const leader = await leaderOf(lab);
    const [second, third] = othersThan(lab, leader);
    env.SKEIN_ENDPOINTS = [leader, second, third].map((name) => lab.node(name).address).join();
    const disk = [{ name: 'root', size_mib: 16 }];
    declare(workspace, {
      instance: {
        count: 8,
        name: `vm\${count.index}`,
        os: is_member ? null : 'held',
        memory_mib: 64,
        disk_template: 'sharedfile',
        disk,
      },
    });
    const instances = () => rows(lab, second, 'instance');
    async function killLeader() {
      const isInstalling = async () =>
        (await instances()).some(({ name, pnode }) => pnode === leader && existsSync(join(dir, name)));
      const areHeld = async () =>
        (await skein(lab, 'job list -o status,dry_run', second)).match(/(queued|waiting) +N/g)?.length === 5;
      await waitUntil(is_member ? areHeld : isInstalling, 'unfinished creations on the leader');
      await labPowerOff(lab, leader);
      writeFileSync(join(dir, 'go'), '');
      const release = () =>
        skein(lab, 'filter remove held', second).then(
          () => true,
          () => false,
        );
      if (is_member) await waitUntil(release, 'a new leader');
    }
    const [output] = await Promise.all([tofu('apply', '-auto-approve', '-parallelism=5'), killLeader()]);
    assert.match(output, /8 added/);
    const inState = async () =>
      JSON.parse(await tofu('show', '-json'))
        .values.root_module.resources.map(({ values }) => values.id)
        .sort();
    const uuids = (await instances()).map(({ uuid }) => uuid).sort();
    assert.deepEqual(await inState(), uuids);
    await assertNoChanges(workspace);
    const running = async () => (await skein(lab, 'instance list -o status', second)).match(/running/g);
    await waitUntil(async () => (await running())?.length === 8, 'all guests to run');

    await skein(lab, 'instance migrate --force vm0', second);
    await assertNoChanges(workspace, '-refresh-only');

    await labPowerOff(lab, second);
    write('provider "skein" { retry_timeout_s = 0 }');
    await assert.rejects(tofu('refresh'), /cannot use the cluster's API/);
    assert.deepEqual(await inState(), uuids);
  });

test("a project's token starts and destroys stopped guests whose host is dead", async (t) => {
  const lab = await withLab(t);
  await addTeam(lab);
  const workspace = await workspaceOf(lab, true);
  const instance = {
    name: `vm\${count.index}`,
    memory_mib: 64,
    disk_template: `\${element(["sharedfile", "mirror"], count.index)}`,
    disk: [{ name: 'root', size_mib: 16 }],
  };
  for (const [at, place] of [
    'sharedfile -n n3',
    'mirror -n n3:n2',
    'sharedfile -n n3',
    'mirror -n n3:n2',
  ].entries())
    await skein(
      lab,
      `instance add --project team -t ${place} --disk 0:size=16,name=root -B memory=64 --no-nics --no-install --no-start vm${at}`,
    );
  declare(workspace, { instance: { ...instance, count: 4 } });
  for (const at of [0, 1, 2, 3]) await workspace.tofu('import', `skein_instance.it[${at}]`, `vm${at}`);
  // A new mirror that is stopped gets its second replica a few seconds after its creation.
  await waitUntil(
    async () => (await skein(lab, 'instance list -o mirror')).match(/in sync/g)?.length === 2,
    'both mirrors to be in sync',
  );
  await labPowerOff(lab, 'n3');
  await waitUntil(async () => /lost|fenced/.test(await skein(lab, 'node list n3')), 'the loss of n3');
  declare(workspace, { instance: { ...instance, count: 2, running: true } });
  assert.match(await workspace.tofu('apply', '-auto-approve'), /old disks remain.*2 changed, 2 destroyed/s);
  await waitUntil(
    async () => (await skein(lab, 'instance list -o pnode,status')).match(/n[12] +running/g)?.length === 2,
    'both guests',
  );
  assert.match(await workspace.tofu('destroy', '-auto-approve'), /2 destroyed/);
});
