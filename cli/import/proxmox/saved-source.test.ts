import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { GuestSource } from '../types.ts';
import { openSource } from './source.ts';
import { refusal, Scratch } from './testing/support.ts';

function open(scratch: Scratch, text: string): Promise<GuestSource> {
  return openSource({
    host: scratch.host,
    path: scratch.write('saved/101.conf', text),
    allowed: [`${scratch.root}/nfs`],
  });
}

test('volumes are found beside a saved configuration, and in an allowed storage', async (t) => {
  const scratch = new Scratch(t);
  const files = ['saved/vm-101-disk-0', 'nfs/images/101/vm-101-disk-1.qcow2'];
  for (const file of files) scratch.image(file);
  const source = await open(
    scratch,
    'sata0: lvm:vm-101-disk-0\nsata1: nfs:101/vm-101-disk-1.qcow2\nvmstate: a:b',
  );
  assert.deepEqual(
    (await source.describe('101')).content.disks.flatMap((disk) => scratch.files(disk)),
    files,
  );
  const { unknown, obstacles } = await source.state('101');
  assert.match(`${unknown} ${obstacles[0]?.reason}`, /does not tell.*hibernated/);
});

test('a volume is never guessed, nor taken from a neighbour', async (t) => {
  const scratch = new Scratch(t);
  for (const file of ['saved/a.raw', 'saved/b.raw', 'nfs/images/101/b.raw', 'saved/vm-102-disk-0.raw'])
    scratch.image(file);
  scratch.image('saved/c.qcow2', 'vm-102-disk-0.raw');
  for (const [text, cause] of [
    ['ide0: x:101/a.raw\nide1: y:101/a.raw', /ide0 and ide1 lead to the same volume/],
    ['ide0: x:101/a.raw\nunused0: y:101/a.raw', /unused0 has the same name/],
    ['ide0: x:101/b.raw', /both .* could be its volume/],
    ['ide0: x:101/c.qcow2', /outside the guest's own storage/],
    ['ide0: x:101/d.raw', /d.raw is in none of/],
  ] as const)
    await assert.rejects((await open(scratch, text)).describe('101'), refusal(cause));
});
