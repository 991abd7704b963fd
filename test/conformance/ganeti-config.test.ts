/** Tests importing the sample configuration from Ganeti's own test suite, in the format of release 2.16. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { parseDocument } from '../../src/ganeti/document.ts';
import { planImport } from '../../src/ganeti/import-plan.ts';
import { presentIn } from '../../src/ganeti/testing/document.ts';
import type { InstanceAddition } from '../../src/ganeti/trial.ts';
import { createFakeWorld } from '../../src/ops/testing/fake-world.ts';
import { sampleFolder, samples_missing } from './htools-peer.ts';

const folder = sampleFolder();
const skip = folder === null ? samples_missing : false;
const sample = (release: string): string =>
  readFileSync(join(folder!, '..', `cluster_config_${release}.json`), 'utf8');

test('the sample of 2.16: all of it has its place, or is named', { skip }, () => {
  const world = createFakeWorld(3);
  // Rename the sample's nodes to those of the fake cluster.
  const text = ['n1', 'n2', 'n3'].reduce(
    (before, name, at) => before.replace(`"node${at + 1}.example.com"`, `"${name}"`),
    sample('2.16'),
  );
  const present = presentIn(world.state);
  const as_it_is = planImport(parseDocument(text), present);
  assert.deepEqual(as_it_is.fates, {
    networks: { taken: 1, there: 0, left_out: 0 },
    groups: { taken: 2, there: 0, left_out: 0 },
    instances: { taken: 3, there: 0, left_out: 0 },
  });
  assert.ok(
    as_it_is.guests.every(({ was_mirrored }) => !was_mirrored),
    'Xen cannot use the template mirror',
  );
  assert.ok(as_it_is.notes.some(({ text: note }) => /lose their secondary replica/.test(note)));
  assert.ok(as_it_is.notes.some(({ about }) => about[0] === 'network a network'));

  const under_kvm = planImport(
    parseDocument(text.replaceAll('"hypervisor": "xen-pvm"', '"hypervisor": "kvm"')),
    present,
  );
  assert.deepEqual(under_kvm.fates.instances, { taken: 3, there: 0, left_out: 0 });
  assert.deepEqual(
    under_kvm.guests.map(({ name, bring }) => [name, bring.map(({ from }) => from)]),
    [
      ['instance1.example.com', ['/dev/xenvg/5c390722-6a7a-4bb4-9cef-98d896a8e6b1.disk0_data']],
      ['instance3.example.com', ['/dev/xenvg/b27a576a-13f7-4f07-885c-63fcad4fdfcc.disk0']],
      ['instance2.example.com', ['/dev/xenvg/3e559cd7-1024-4294-a923-a9fd13182b2f.disk0']],
    ],
  );
});

test('the sample of 2.16: its volumes can stay where they are', { skip }, () => {
  const document = JSON.parse(sample('2.16').replaceAll(/"node(\d)\.example\.com"/g, '"n$1"'));
  for (const instance of Object.values<object>(document.instances))
    Object.assign(instance, { hypervisor: 'kvm', admin_state: 'offline' });
  const present = presentIn(createFakeWorld(3).state);
  const { steps, fates, notes } = planImport(parseDocument(JSON.stringify(document)), present, undefined, {});
  assert.deepEqual(fates.instances, { taken: 3, there: 0, left_out: 0 }, JSON.stringify(notes));
  const disks = steps.flatMap(({ ops }) =>
    ops.flatMap((op) => (op['object'] as InstanceAddition | undefined)?.disks ?? []),
  );
  assert.deepEqual(
    disks.map(({ dev_type, logical_id, params }) => [dev_type, params?.['volume'] ?? logical_id[1]]),
    [
      ['drbd', '5c390722-6a7a-4bb4-9cef-98d896a8e6b1.disk0'],
      ['plain', 'b27a576a-13f7-4f07-885c-63fcad4fdfcc.disk0'],
      ['plain', '3e559cd7-1024-4294-a923-a9fd13182b2f.disk0'],
    ],
  );
});

test('samples of older releases are refused, with the way to mend it', { skip }, () => {
  for (const release of ['2.7', '2.11', '2.15'])
    assert.throws(() => parseDocument(sample(release)), /version is \d+: expected .*cfgupgrade/, release);
});
