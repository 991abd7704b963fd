/** Tests installing instances from an image on the command line, onto real disks of each template. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { globSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { cli, cliOk, leaderOf, othersThan, rows, submitAndWait, withLab } from './support.ts';

test('an image reaches the first disk, and both copies of a mirrored one', {
  timeout: 300_000,
}, async (t) => {
  const lab = await withLab(t, { hypervisor: 'kvm' });
  const via = await leaderOf(lab);
  const [home = ''] = othersThan(lab, via);
  const path = join(lab.dir, 'raw.img');
  const newImage = () => {
    const image = Buffer.concat([randomBytes(300), Buffer.alloc(8 << 20), randomBytes(777)]);
    writeFileSync(path, image);
    return image;
  };
  const disksOf = (name: string) => globSync(join(lab.dir, '**', name, '*-*-*-*'));
  const having = (name: string, image: Buffer) =>
    disksOf(name).filter((disk) => readFileSync(disk).subarray(0, image.length).equals(image)).length;
  const add = (template: string, size = '16') => [
    'instance',
    'add',
    '-t',
    template,
    '-s',
    size,
    '--no-nics',
    '--no-start',
    '-O',
    `os-image=${path}`,
    '-B',
    'memory=64',
    '-H',
    'kvm:kernel_path=,initrd_path=',
    '-n',
    template === 'mirror' ? `${home}:${via}` : home,
    `a-${template}`,
  ];

  const image = newImage();
  assert.match((await cli(lab, via, add('file', '8'))).stderr, /is larger than the disk \(8388608 bytes\)/);
  assert.deepEqual([await rows(lab, via, 'instance'), disksOf('a-file')], [[], []]);
  for (const template of ['file', 'sharedfile', 'mirror']) {
    await cliOk(lab, via, add(template));
    assert.equal(having(`a-${template}`, image), 1, template);
  }
  assert.ok(statSync(disksOf('a-file')[0]!).blocks * 512 < 4 << 20, 'zeros take no room');

  const mirrored = async (wanted: Buffer) => {
    await cliOk(lab, via, ['instance', 'startup', 'a-mirror']);
    await submitAndWait(lab, via, { OP_ID: 'OP_INSTANCE_AWAIT_SYNC', instance_name: 'a-mirror' });
    assert.equal(having('a-mirror', wanted), 2);
    await cliOk(lab, via, ['instance', 'shutdown', '--timeout', '0', 'a-mirror']);
  };
  await mirrored(image);
  const next = newImage();
  await cliOk(lab, via, ['instance', 'reinstall', '-f', 'a-mirror']);
  const failover = await cli(lab, via, ['instance', 'failover', '-f', 'a-mirror']);
  assert.match(failover.stderr, /in sync only on n./, 'the second copy has the former image');
  await mirrored(next);
});
