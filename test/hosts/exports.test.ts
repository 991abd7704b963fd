/** Exports of real QEMU guests: while they write, through the scripts of an OS definition, and as an OVA. */

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import {
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { withHookedLab } from '../cluster/jobs-support.ts';
import { cli, cliOk, killAgent, type Lab, rowOf, waitForJob, waitUntil } from '../cluster/support.ts';
import { addGuest, consoleLog, countOnConsole, guestProcesses } from '../cluster/support-guest.ts';
import { inSync, instance } from '../cluster/support-mirror.ts';
import {
  missingRecords,
  record,
  record_disk_mib,
  recordGuest,
  recordOffset,
  sector_bytes,
} from '../long/record-guest.ts';
import { useOwnTmpdir } from './support/own-tmpdir.ts';

useOwnTmpdir();

/**
 * Creates an OS definition that needs block devices, like those that work with images. Its export waits while
 * the file `hold` exists.
 */
function makeDefinition(dir: string): void {
  const scripts = {
    create: `[ -b "$DISK_0_PATH" ] && cat ${dir}/boot >"$DISK_0_PATH"`,
    export: `[ -b "$EXPORT_DEVICE" ] && echo 1000 >&$EXP_SIZE_FD && touch ${dir}/begun
      while [ -e ${dir}/hold ]; do sleep 0.1; done
      echo "disk $EXPORT_INDEX"; gzip -1 <"$EXPORT_DEVICE"`,
    import: `read -r line && [ "$line" = "disk $IMPORT_INDEX" ] && [ -b "$IMPORT_DEVICE" ] && gzip -d >"$IMPORT_DEVICE"`,
    rename: 'true',
  };
  mkdirSync(join(dir, 'records'));
  writeFileSync(join(dir, 'boot'), recordGuest());
  writeFileSync(join(dir, 'records', 'ganeti_api_version'), '10\n');
  for (const [name, body] of Object.entries(scripts))
    writeFileSync(join(dir, 'records', name), `#!/bin/sh\n${body}\n`, { mode: 0o755 });
}

/**
 * Returns the record numbers that the guest has printed after `letter`: A for a written record, F for the
 * last record found at boot.
 */
function said(lab: Lab, node: string, name: string, letter: string): readonly number[] {
  if (!existsSync(join(lab.node(node).run_dir, 'kvm', name, 'console.log'))) return [];
  const lines = consoleLog(lab, node, name).matchAll(new RegExp(`${letter} ([0-9a-f]{8})\n`, 'g'));
  return [...lines].map(([, hex = '']) => Number.parseInt(hex, 16));
}

/** Returns the last record of a disk, after checking that it has all up to that one and none from later. */
function lastRecord(path: string): number {
  const disk = readFileSync(path);
  const last = disk.readUInt32LE(sector_bytes);
  assert.deepEqual(missingRecords(disk, last), []);
  assert.ok(disk.subarray(sector_bytes, 2 * sector_bytes).equals(record(last)));
  const rest = disk.subarray(recordOffset(last + 2));
  assert.ok(rest.equals(Buffer.alloc(rest.length)), `the disk has a record from after ${last + 1}`);
  return last;
}

test('exports of running guests', { timeout: 900_000 }, async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'exports-'));
  t.after(() => rmSync(dir, { recursive: true }));
  makeDefinition(dir);
  const lab = await withHookedLab(t, { hypervisor: 'kvm', lease: 'default' }, { SKEIN_OS_PATH: dir });
  const run = (line: string, via = 'n1') => cliOk(lab, via, line.split(' '), { timeout_ms: 180_000 });
  const acknowledged = () => said(lab, 'n2', instance, 'A').at(-1) ?? 0;
  const goesOn = (from = acknowledged()) => waitUntil(() => acknowledged() > from + 3, 'more records');
  const pid = () => guestProcesses(lab, instance)[0]?.pid;
  const exported = join(lab.node('n1').data_dir, 'export', instance);
  const dump = () => globSync(join(exported, '*-*'))[0]!;
  const loopDevices = () =>
    execFileSync('losetup', ['-a'], { encoding: 'utf8' })
      .split('\n')
      .filter((line) => line.includes(lab.dir) || line.includes('skein-disks-'));
  const hold = async (): Promise<number> => {
    rmSync(join(dir, 'begun'), { force: true });
    writeFileSync(join(dir, 'hold'), '');
    const job = Number(
      await run(`backup export --submit --shutdown-timeout 0 -f --dumps script -n n1 ${instance}`),
    );
    await waitUntil(() => existsSync(join(dir, 'begun')), 'the export script');
    return job;
  };
  await run(
    `instance add -t mirror -s ${record_disk_mib}m -o records --no-nics -B memory=64m -n n2:n3 ${instance}`,
  );
  await goesOn();

  await t.test('without a shutdown, the export is of one instant and is listed at once', async () => {
    const [before, process] = [acknowledged(), pid()];
    await run(`backup export --noshutdown -n n1 ${instance}`);
    assert.match(await run('backup list --no-headers', 'n3'), new RegExp(`^n1 +${instance}$`, 'm'));
    assert.ok(lastRecord(dump()) >= before);
    assert.equal(pid(), process);
    await goesOn();
  });

  await t.test(
    'after a shutdown, the guest runs during the copy, which has none of its new records',
    async () => {
      const process = pid();
      const job = await hold();
      assert.notEqual(pid(), process);
      await waitUntil(() => said(lab, 'n2', instance, 'F').length > 0, 'the guest to boot');
      await goesOn();
      const restarted_at = said(lab, 'n2', instance, 'F').at(-1)!;
      rmSync(join(dir, 'hold'));
      assert.equal((await waitForJob(lab, 'n1', job)).status, 'success');
      assert.equal(readFileSync(dump(), 'latin1').slice(0, 7), 'disk 0\n');
      // Without this file, the export contains only what Ganeti would write.
      rmSync(join(exported, 'instance.json'));
      await run(`backup import --src-node n1 --src-dir ${instance} -t file -n n3 copy`);
      assert.equal(lastRecord(globSync(join(lab.node('n3').disk_dir!, 'copy', '*'))[0]!), restarted_at);
      assert.equal((await rowOf(lab, 'n1', 'instance', 'copy'))['os'], 'records');
      await run('instance startup copy');
      await waitUntil(() => said(lab, 'n3', 'copy', 'A').includes(restarted_at + 1), 'the copy to continue');
      await run('instance remove -f --shutdown-timeout 0 copy');
      assert.deepEqual(loopDevices(), []);
    },
  );

  await t.test(
    'a crash of the agent leaves no loop device, and a failed export keeps the former one',
    async () => {
      const former = readFileSync(dump());
      await inSync(lab, 'n1');
      const job = await hold();
      assert.equal(loopDevices().length, 1);
      rmSync(join(dir, 'begun'));
      await killAgent(lab, 'n2');
      await waitUntil(() => existsSync(join(dir, 'begun')), 'the step to be repeated');
      assert.equal(loopDevices().length, 1);
      await killAgent(lab, 'n1');
      rmSync(join(dir, 'hold'));
      const ended = await waitForJob(lab, 'n3', job);
      assert.match(JSON.stringify(ended.ops[0]!.result), /was restarted; export it again/);
      assert.ok(readFileSync(dump()).equals(former));
      assert.deepEqual([readdirSync(join(exported, '..')), loopDevices()], [[instance], []]);
      await goesOn();
      await run(`instance remove -f --shutdown-timeout 0 ${instance}`, 'n3');
    },
  );

  await t.test(
    'UEFI variables and a TPM stay raw beside a script, and Ganeti’s format keeps the firmware',
    async () => {
      const add = 'instance add -t file -s 8m -o records --no-nics -B memory=128m --ignore-ipolicy';
      await run(`${add} -H uefi=true,tpm=true -n n2 efi`, 'n3');
      await run('backup export -f --shutdown-timeout 0 --dumps script -n n3 efi', 'n3');
      await run('instance remove -f --shutdown-timeout 0 efi', 'n3');
      const own = join(lab.node('n3').data_dir, 'export', 'efi');
      const by_script = globSync(join(own, '*-*')).map((file) =>
        readFileSync(file, 'latin1').startsWith('disk '),
      );
      assert.deepEqual(by_script.sort(), [false, false, true]);
      await run('backup import --ignore-ipolicy -n n2 efi', 'n3');
      rmSync(join(own, 'instance.json'));
      await run('backup import --ignore-ipolicy -n n2 --src-dir efi fresh', 'n3');
      for (const name of ['efi', 'fresh']) {
        await run(`instance startup ${name}`, 'n3');
        assert.equal(readdirSync(join(lab.node('n2').disk_dir!, name)).length, 3);
        await run(`instance remove -f --shutdown-timeout 0 ${name}`, 'n3');
      }
    },
  );

  await t.test(
    'an OVA of a running Linux guest is written on another node, imports again and boots',
    async () => {
      await addGuest(lab, 'n3', 'linux', 'n2', { template: 'file' });
      const [counted = 0] = await countOnConsole(lab, 'n3', 'linux', 1);
      await run('instance export --ova linux.ova linux', 'n3');
      assert.match(
        (await cli(lab, 'n3', ['instance', 'export', '--ova', 'linux.ova', 'linux'])).stderr,
        /exists already/,
      );
      await run('instance remove -f --shutdown-timeout 0 linux', 'n3');
      assert.doesNotMatch(await run('backup list', 'n3'), /ova-export/);
      await run('instance import -t file -n n3 --ignore-ipolicy linux.ova', 'n3');
      const [continued = 0] = await countOnConsole(lab, 'n3', 'linux', 1);
      assert.ok(continued > counted, `it continues from ${counted}, not at ${continued}`);
    },
  );
});
