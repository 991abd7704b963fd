import assert from 'node:assert/strict';
import test from 'node:test';
import type { Params } from '../config/model.ts';
import { parseDocument } from './document.ts';
import type { Notes } from './notes.ts';
import { sameCdromType, takeHvParams } from './parameters.ts';
import { ganetiDocument } from './testing/document.ts';

test('an empty cpu_type is imported as qemu64', () => {
  const notes = { add: () => assert.fail('nothing is left out') } as unknown as Notes;
  const take = (given: Params) => takeHvParams('kvm', given, 'the cluster', notes);
  assert.deepEqual(take({ cpu_type: '' }), { cpu_type: 'qemu64' });
  assert.deepEqual(take({ cpu_type: 'host' }), { cpu_type: 'host' });
  assert.deepEqual(take({}), {});
});

test('a CD-ROM keeps the bus that it had under Ganeti', () => {
  const { cluster } = parseDocument(JSON.stringify(ganetiDocument(1, 1)));
  const type = (hvparams: Params) =>
    sameCdromType(cluster, { hypervisor: 'kvm', os: '', hvparams })['cdrom_disk_type'];
  const cdrom = { cdrom_image_path: '/a.iso', kernel_path: '' };
  assert.equal(type({}), undefined);
  assert.equal(type(cdrom), 'paravirtual');
  assert.equal(type({ ...cdrom, boot_order: 'cdrom' }), undefined);
  assert.equal(type({ ...cdrom, boot_order: 'cdrom', cdrom_disk_type: 'scsi-cd' }), 'ide');
});
