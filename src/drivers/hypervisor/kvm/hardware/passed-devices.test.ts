import assert from 'node:assert/strict';
import { test } from 'node:test';
import { passedDevices } from './passed-devices.ts';

const card = (ordinal, ...functions) => ({ kind: 'pci', ordinal, functions, file: '/dev/vfio/7' });
const options = (hvparams, devices, disks = []) =>
  passedDevices({ hvparams, devices, disks, nics: [] }).filter((word) => word !== '-device');
const places = (...args) => options(...args).map((option) => option.replace(/sysfsdev=[^,]*/, ''));

for (const machine_version of ['pc', 'q35'])
  test(`on ${machine_version}, a device keeps its address with a spare, and when another one is removed`, () => {
    const both = places({ machine_version }, [
      card(0, '0000:41:00.0'),
      card(1, '0000:42:00.0', '0000:42:00.1'),
    ]);
    const second = places({ machine_version }, [card(1, '0000:c1:00.0', '0000:c1:00.1')]);
    assert.deepEqual(
      second,
      both.filter((option) => !option.includes('id=passed0.')),
    );
    assert.match(second.at(-1), /addr=\d\.1,multifunction=on/);
  });

test('the bridge for devices avoids the slots of disks and of kvm_extra', () => {
  const [bridge] = options({ kvm_extra: '-device edu,addr=0xb' }, [card(0, '0000:41:00.0')], [{ slot: 10 }]);
  assert.match(bridge, /addr=9$/);
});
