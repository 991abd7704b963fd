/** OpenTofu while hosts fail. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { labPowerOff } from '../../cli/lab/faults.ts';
import { createWorkspace } from '../../terraform/testing/workspace.ts';
import { withHookedLab } from '../cluster/jobs-support.ts';
import { leaderOf, othersThan, rows, waitUntil } from '../cluster/support.ts';
import { assertNoChanges, declare, skein } from './support.ts';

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

test('an apply survives the death of the leader, and a node without a quorum deletes nothing', async (t) => {
  const dir = heldDefinition(t);
  const lab = await withHookedLab(t, {}, { SKEIN_OS_PATH: dir });
  const workspace = await createWorkspace(lab);
  const { tofu, env, write } = workspace;
  const leader = await leaderOf(lab);
  const [second, third] = othersThan(lab, leader);
  env.SKEIN_ENDPOINTS = [leader, second, third].map((name) => lab.node(name).address).join();
  const disk = [{ name: 'root', size_mib: 16 }];
  declare(workspace, {
    instance: {
      count: 8,
      name: `vm\${count.index}`,
      os: 'held',
      memory_mib: 64,
      disk_template: 'sharedfile',
      disk,
    },
  });
  const instances = () => rows(lab, second, 'instance');
  async function killLeader() {
    const isInstalling = async () =>
      (await instances()).some(({ name, pnode }) => pnode === leader && existsSync(join(dir, name)));
    await waitUntil(isInstalling, 'an installation on the leader');
    await labPowerOff(lab, leader);
    writeFileSync(join(dir, 'go'), '');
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
