import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkHardware } from './hardware-check.ts';

test('a host names the hardware that it lacks for a guest', async () => {
  await checkHardware({ cpu_mask: 'all', vnc_bind_address: '127.0.0.1', usb_devices: 'ffff:fffe' });
  for (const [params, reason] of [
    [{ cpu_mask: '8000' }, /no CPU 8000/],
    [{ vnc_bind_address: '192.0.2.201' }, /192\.0\.2\.201, which is not an address of this host/],
    [{ kvm_extra: '-device vfio-pci,host=fffe:ff:1f.7' }, /no PCI device fffe:ff:1f\.7/],
    [{ usb_devices: 'host:999.999' }, /no USB device 999\.999/],
    [{ mem_path: '/nonexistent/pages' }, /no directory \/nonexistent/],
  ] as const)
    await assert.rejects(checkHardware(params), reason);
});
