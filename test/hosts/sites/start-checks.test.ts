/**
 * Tests that the status, the dry runs and the jobs all report what a standby lacks in order to start. The
 * guests are real, but only halt.
 */
import assert from 'node:assert/strict';
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { cli, cliOk, type Lab } from '../../cluster/support.ts';
import { withTwoSites } from '../support/two-sites.ts';

const must = (lab: Lab, line: string): Promise<string> => cliOk(lab, 'n1', line.split(' '));
const to_dr = 'site switch -f --shutdown-timeout 1s dr';
const promote = 'site promote -f --ignore-peer prod';

async function says(lab: Lab, line: string, succeeds: boolean, ...expected: RegExp[]): Promise<string> {
  const { code, stdout, stderr } = await cli(lab, 'n1', line.split(' '));
  const output = `${line}: ${stdout}${stderr}`;
  assert.equal(code === 0, succeeds, output);
  for (const pattern of expected) assert.match(output, pattern);
  return output;
}

test('what is checked is what will run', { timeout: 360_000 }, async (t) => {
  const { prod, dr } = await withTwoSites(t, { hypervisor: 'kvm' });
  const kernelOf = (lab: Lab): string => join(lab.dir, 'vmlinuz');
  for (const lab of [prod, dr]) writeFileSync(kernelOf(lab), Buffer.alloc(256 * 1024, 0xf4));
  await must(prod, 'replication add --to dr --all --every 1h');
  const add = 'instance add -t file -s 8m -o noop --no-install -B memory=16m --net 0:mode=user';
  for (const name of ['web', 'db']) {
    await must(prod, `${add} --no-start -H kvm:kernel_path=${kernelOf(prod)},disk_cache=writeback ${name}`);
    await must(prod, `instance startup ${name}`);
  }
  await must(prod, 'replication run');

  async function allSay(expected: RegExp): Promise<void> {
    await says(prod, 'site status', true, expected, /cannot start all/);
    await says(prod, `${to_dr} web --accept-differences`, false, expected, /no guest was stopped/);
    await says(dr, `${promote} web --dry-run`, true, expected, /web would not start/);
    await says(dr, 'site rehearse prod web --dry-run', false, expected);
  }

  await t.test('a difference holds up a switch until it is accepted or corrected', async () => {
    await says(prod, `${to_dr} web`, false, /no guest was stopped: web: kernel_path/);
    await says(prod, `${to_dr} web --dry-run --accept-differences`, true, /kernel_path/);
    await must(dr, `instance modify -H kernel_path=${kernelOf(dr)} web`);
    await says(prod, `${to_dr} web --dry-run`, true, /disk_cache/);
    assert.doesNotMatch(await says(dr, 'site status', true, /db: kernel_path/), /web: kernel_path/);
  });

  await t.test('a missing kernel or disk is named everywhere', async () => {
    const [row] = JSON.parse(await must(dr, 'instance list --json -o disk.paths web'));
    for (const [path, expected] of [
      [kernelOf(dr), /vmlinuz/],
      [row['disk.paths'][0], /disk 0 of web is missing/],
    ]) {
      renameSync(path, `${path}.away`);
      await allSay(expected);
      renameSync(`${path}.away`, path);
    }
  });

  await t.test('the dry run of a switch knows parameters that have not been sent yet', async () => {
    for (const [change, expected] of [
      ['-H cpu_type=nosuch', /nosuch/],
      ['-H cpu_type=default -B memory=500g', /does not fit|memory/],
    ] as const) {
      await must(prod, `instance modify --force --ignore-ipolicy ${change} web`);
      await says(prod, `${to_dr} web --dry-run`, false, expected);
    }
    await must(prod, 'instance modify -B memory=16m web');
  });

  await t.test('a missing bridge fails the rehearsal, and a promotion starts the other guests', async () => {
    await must(dr, 'site modify prod --network lan=nobridge');
    await must(prod, 'instance modify --no-hotplug --net 0:modify,link=lan web');
    await must(prod, 'replication run web');
    await allSay(/nobridge/);
    await says(dr, 'site rehearse prod web', false, /web has failed: .*nobridge/);
    await says(dr, promote, false, /1 instance .*web: .*nobridge/, /db: kernel_path/);
    assert.equal((await must(dr, 'instance list --no-headers -o admin_state db')).trim(), 'up');
  });
});
