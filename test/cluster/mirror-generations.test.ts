/**
 * The replicas of a real guest that writes records are restored from earlier copies, as an administrator
 * might do.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { labPowerOff, labPowerOn } from '../../cli/lab/faults.ts';
import { missingRecords, record_disk_mib, recordGuest } from '../long/record-guest.ts';
import { allMembers, cli, cliOk, rowOf, waitUntil, withLab } from './support.ts';
import { consoleLog, guestProcesses } from './support-guest.ts';
import { imagesOf, inSync, instance } from './support-mirror.ts';

test('an outdated replica never replaces a current one', { timeout: 600_000 }, async (t) => {
  const lab = await withLab(t, { hypervisor: 'kvm', lease: 'default' });
  const words = (line) => `instance ${line} ${instance}`.split(' ');
  const run = (line) => cliOk(lab, 'n1', words(line));
  const dirOf = (node) => join(lab.node(node).disk_dir, instance);
  const save = (node) => execFileSync('cp', ['-aT', dirOf(node), join(lab.node(node).dir, 'copy')]);
  const restore = (node) => execFileSync('cp', ['-aT', join(lab.node(node).dir, 'copy'), dirOf(node)]);
  const generation = (node) =>
    Number(/\+(\d+)/.exec(readFileSync(globSync(`${dirOf(node)}/.gen*`)[0], 'utf8'))[1]);
  const lastRecord = (node) =>
    Number.parseInt(
      [...consoleLog(lab, node, instance).matchAll(/A ([0-9a-f]{8})\n/g)].at(-1)?.[1] ?? '0',
      16,
    );
  let acknowledged = 0;
  /** The last record that the guest must find on its disk when it boots. */
  let booted_after = 0;

  async function writesOn(node) {
    await waitUntil(
      async () => {
        const { pnode, status } = await rowOf(lab, 'n1', 'instance', instance);
        return pnode === node && status === 'running' && lastRecord(node) > acknowledged + 3;
      },
      `records on ${node}`,
      120_000,
    );
    const [, found] = [...consoleLog(lab, node, instance).matchAll(/F ([0-9a-f]{8})\n/g)].at(-1) ?? [];
    if (found !== undefined) assert.ok(Number.parseInt(found, 16) >= booted_after);
    acknowledged = lastRecord(node);
  }
  /** A host's console log continues over several runs of the guest. */
  function clearConsoles() {
    for (const path of globSync(`${lab.dir}/n?/run/kvm/${instance}/console.log`)) writeFileSync(path, '');
  }
  async function bothAreComplete() {
    await allMembers(lab, 'n1');
    await inSync(lab, 'n1');
    for (const node of ['n2', 'n3'])
      assert.deepEqual(missingRecords(imagesOf(lab, node)[0], acknowledged), [], node);
  }

  const image = join(lab.node('n1').dir, 'image');
  writeFileSync(image, recordGuest());
  await run(`add -t mirror -s ${record_disk_mib}m -O os-image=${image} --no-nics -B memory=32m -n n2:n3`);
  await writesOn('n2');

  await t.test('the guest fails over if its primary reboots with an outdated replica', async () => {
    await waitUntil(() => generation('n2'), 'a generation');
    save('n2');
    const saved = generation('n2');
    // Seeing a second new generation proves that the first one has been recorded in the cluster's state.
    await waitUntil(() => generation('n2') > saved + 1, 'two later generations');
    booted_after = acknowledged = lastRecord('n2');
    await labPowerOff(lab, 'n2');
    restore('n2');
    await labPowerOn(lab, 'n2');
    await writesOn('n3');
    await bothAreComplete();
    await waitUntil(
      async () => /n2 is an earlier copy/.test((await cli(lab, 'n1', ['alert', 'list'])).stdout),
      'the alert',
    );
  });

  await t.test('no write is lost if a stopped instance gets an outdated secondary', async () => {
    save('n2');
    acknowledged = lastRecord('n3');
    await writesOn('n3');
    await run('shutdown --timeout 0');
    clearConsoles();
    booted_after = acknowledged;
    restore('n2');
    await run('startup');
    await writesOn('n3');
    await bothAreComplete();
  });

  await t.test('the guest migrates if its primary replica is deleted while it runs', async () => {
    rmSync(dirOf('n3'), { recursive: true });
    await waitUntil(() => guestProcesses(lab, instance).some(({ node }) => node === 'n2'), 'a guest on n2');
    await writesOn('n2');
    assert.doesNotMatch(consoleLog(lab, 'n2', instance), /[FE] [0-9a-f]{8}/);
    await run('replace-disks -s');
    await bothAreComplete();
  });

  await t.test('the administrator must choose a replica if both are outdated', async () => {
    await waitUntil(() => generation('n3'), 'the first generation of the new replica');
    for (const node of ['n2', 'n3']) save(node);
    acknowledged = lastRecord('n2');
    await writesOn('n2');
    await run('shutdown --timeout 0');
    clearConsoles();
    for (const node of ['n2', 'n3']) restore(node);
    const before = ['n2', 'n3'].map((node) => imagesOf(lab, node)[0]);
    assert.equal((await cli(lab, 'n1', words('startup'))).code, 1);
    for (const line of ['startup', 'failover -f', 'replace-disks -s'])
      assert.match((await cli(lab, 'n1', words(line))).stderr, /--from-kept-replica -n n3 web1/, line);
    assert.ok(['n2', 'n3'].every((node, at) => imagesOf(lab, node)[0].equals(before[at])));
    await run('failover -f --from-kept-replica -n n3');
    await run('startup');
    await writesOn('n3');
    await run('replace-disks -n n2');
    await bothAreComplete();
  });
});
