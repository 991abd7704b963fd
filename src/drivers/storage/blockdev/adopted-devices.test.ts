import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { attachLoopDevice, loopDirectory, whyNoLoopDevices } from '../testing/loop-devices.ts';
import type { DiskSpec } from '../types.ts';
import { createAdoptedDeviceDriver } from './adopted-devices.ts';

const skip = whyNoLoopDevices();
const mib = 1 << 20;

function setUp(t: TestContext) {
  const directory = loopDirectory(t);
  const data = randomBytes(4 * mib);
  const device = attachLoopDevice(join(directory, 'image'), data);
  for (const name of ['lun', 'alias']) fs.symlinkSync(device, join(directory, name));
  const id = (name: string) => ['manual', `${directory}/${name}`];
  const disk: DiskSpec = {
    uuid: 'd1',
    instance_name: 'web1',
    index: 0,
    size: 4,
    mode: 'rw',
    logical_id: id('lun'),
  };
  return { data, device, disk, id, driver: createAdoptedDeviceDriver(directory) };
}

// The shared storage contract tests do not apply here: each begins by creating a volume, which this driver
// must refuse.
test('a device is used as it is, and is never created, grown or removed', { skip }, async (t) => {
  const { driver, disk, device, data } = setUp(t);
  assert.deepEqual(await driver.info(disk), { exists: true, size: 4, path: disk.logical_id[1] });
  assert.deepEqual(await driver.activate(disk, 'exclusive'), { kind: 'block', path: device });
  const copying = { may_share: false, signal: t.signal, progress: () => undefined };
  await assert.rejects(driver.create(disk), { code: 'unsupported' });
  await assert.rejects(driver.copy(disk, { kind: 'file', path: '/dev/zero' }, copying), {
    code: 'unsupported',
  });
  await assert.rejects(driver.grow({ ...disk, size: 8 }), { code: 'unsupported' });
  await driver.grow(disk);
  await driver.remove(disk);
  assert.ok(data.equals(await driver.read(disk, 0, 4 * mib)));

  let admitted = 0;
  const fence = { signal: t.signal, admit: async () => void admitted++ };
  await driver.fenced!(fence, (fenced) => fenced.write(disk, 0, Buffer.from('guest')));
  assert.deepEqual([admitted, fs.readFileSync(device).toString('latin1', 0, 5)], [1, 'guest']);
});

test('only an unused device that is no disk yet can be adopted', { skip }, async (t) => {
  const { driver, disk, device, id } = setUp(t);
  const { inspect } = driver.adoption!;
  assert.equal(await inspect(id('lun'), []), 4);
  await assert.rejects(inspect(id('none'), []), /does not exist/);
  await assert.rejects(inspect(id('image'), []), /is not a block device/);
  await assert.rejects(inspect(['manual', device], []), /expected a path in/);
  await assert.rejects(inspect(id('x/../lun'), []), /expected a path in/);
  await assert.rejects(inspect(id('alias'), [disk]), /already belongs to instance web1/);
  const user = fs.openSync(device, 'r');
  await assert.rejects(inspect(id('lun'), []), /is in use/).finally(() => fs.closeSync(user));
});
