/** The image catalog, ISOs and OVAs, by the commands, with real QEMU guests that boot from them. */

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, globSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { labPowerOff, labPowerOn } from '../../cli/lab/faults.ts';
import { diskItem, envelope, item, memory, system } from '../../cli/ovf/testing/packages.ts';
import { bootSector } from '../../src/drivers/hypervisor/kvm/host/boot-sector.ts';
import { allMembers, cli, cliOk, rowOf, rows, suiteLab, waitUntil } from '../cluster/support.ts';
import { consoleLog, guestProcesses } from '../cluster/support-guest.ts';

const theLab = suiteLab({ hypervisor: 'kvm', lease: 'default' });
const small = '--no-nics -B memory=64 -H kvm:kernel_path=,initrd_path=';
const run = (line: string, via = 'n1') => cliOk(theLab(), via, line.split(' '), { timeout_ms: 180_000 });
const fails = async (line: string) => (await cli(theLab(), 'n1', line.split(' '))).stderr;
const cached = () => globSync(join(theLab().dir, '**', 'images', '*'));
const says = (node: string, instance: string, text: string) =>
  waitUntil(() => consoleLog(theLab(), node, instance).includes(text), `${text} from ${instance} on ${node}`);
const argvOf = (instance: string) =>
  readFileSync(`/proc/${guestProcesses(theLab(), instance)[0]!.pid}/cmdline`, 'utf8');

/** Runs a script beside the file `raw`, which is a disk that prints `text` when it boots. */
function make(text: string, script: string): string {
  const cwd = theLab().dir;
  writeFileSync(join(cwd, 'raw'), Buffer.concat([bootSector(text, 'tick')], 8 << 20));
  execFileSync('sh', ['-ec', script], { cwd, timeout: 60_000, stdio: 'pipe' });
  return cwd;
}

test('any node creates an instance from an image, and its cloud-init volume migrates', async () => {
  await allMembers(theLab(), 'n1');
  const dir = make('FROM-QCOW2', 'qemu-img convert -O qcow2 raw a.qcow2; xz a.qcow2');
  await run(`image add tiny ${dir}/a.qcow2.xz`);
  assert.match(await run('image list'), /^tiny +qcow2 +\d+M? +8M? +n1,n2$/m);
  assert.equal(cached().length, 2);
  assert.match(
    await fails(`instance add -t file -s 4 --ignore-ipolicy ${small} --image tiny a`),
    /needs a disk of 8 MiB/,
  );

  await labPowerOff(theLab(), 'n1');
  await run(`instance add -t sharedfile -s 16 -n n3 ${small} --image tiny shared`, 'n2');
  await says('n3', 'shared', 'FROM-QCOW2');
  await labPowerOn(theLab(), 'n1');
  await allMembers(theLab(), 'n2');
  await run('instance migrate -f -n n2 shared');
  const seed = /"filename":"([^"]+\.iso)"/.exec(argvOf('shared'))![1]!;
  assert.match(readFileSync(seed, 'latin1'), /"local-hostname":"shared"/);
  await run('instance remove -f --shutdown-timeout 0 shared');
  assert.ok(!existsSync(seed));

  await run(`instance add -t mirror -s 16 -n n2:n3 ${small} --image tiny mirrored`);
  await run('instance failover -f --shutdown-timeout 0 mirrored');
  await says('n3', 'mirrored', 'FROM-QCOW2');
  await run('image remove tiny');
  assert.deepEqual(cached(), []);
  await run('instance remove -f --shutdown-timeout 0 mirrored');
});

test('an instance boots from an ISO, and migrates before and after it is ejected', async () => {
  const dir = make(
    'FROM-ISO',
    'mkdir cd; head -c 2048 raw >cd/boot; genisoimage -b boot -no-emul-boot -o a.iso cd',
  );
  await run(`image add setup ${dir}/a.iso --copies 1`);
  await run(`instance add -t sharedfile -s 16 -n n2 ${small} --iso setup blank`);
  await says('n2', 'blank', 'FROM-ISO');
  await run('instance migrate -f -n n3 blank');
  assert.match(argvOf('blank'), /"drive":"cdrom0"/);
  await run('instance eject blank');
  await run('image remove setup');
  await run('instance migrate -f -n n2 blank');
  assert.doesNotMatch(argvOf('blank'), /"drive":"cdrom0"/);
  await says('n2', 'blank', '.');
  await run('instance remove -f --shutdown-timeout 0 blank');
});

test('an OVA with a disk in gzip chunks and an empty disk is imported and boots', async () => {
  const files = ['o:id="f" o:href="d.vmdk.gz" o:compression="gzip" o:chunkSize="200"'];
  const disks = ['o:diskId="system" o:fileRef="f"', 'o:diskId="data" o:capacity="33554432"'];
  const hardware = [
    item(3, { InstanceID: 1, VirtualQuantity: 2 }),
    memory(64),
    diskItem('system'),
    diskItem('data'),
  ];
  writeFileSync(join(theLab().dir, 'a.ovf'), envelope(files, disks, system('My App', ...hardware)));
  const dir = make(
    'FROM-OVA',
    `qemu-img convert -O vmdk -o subformat=streamOptimized raw d.vmdk; gzip <d.vmdk | split -d -a 9 -b 200 - d.vmdk.gz.
     sha256sum --tag a.ovf d.vmdk.gz.* >a.mf; tar -cf a.ova a.ovf a.mf d.vmdk.gz.*`,
  );
  const line = `instance import -t file -n n3 --ignore-ipolicy -H kernel_path=,initrd_path= ${dir}/a.ova`;
  await run(line);
  await says('n3', 'my-app', 'FROM-OVA');
  const row = await rowOf(theLab(), 'n1', 'instance', 'my-app');
  assert.deepEqual([row['disk.sizes'], row['oper_vcpus']], [[8, 32], 2]);
  assert.match(await fails(line), /instance my-app already exists/);
  assert.deepEqual([await rows(theLab(), 'n1', 'image'), cached()], [[], []]);
});
