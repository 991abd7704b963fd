import assert from 'node:assert/strict';
import { test } from 'node:test';
import { claimText, hostClaims } from './host-claims.ts';

const cases: readonly (readonly [Record<string, string>, ...string[]])[] = [
  [{ kvm_extra: '-device vfio-pci,host=03:00.0' }, 'PCI device 0000:03:00.0'],
  [{ kvm_extra: '-device {"driver":"vfio-pci","host":"0001:0A:00.1"}' }, 'PCI device 0001:0a:00.1'],
  [{ pci_pass: '03:00.0;0000:04:00.0' }, 'PCI device 0000:03:00.0', 'PCI device 0000:04:00.0'],
  [{ usb_devices: 'tablet host:001.004 0529:0001' }, 'USB device 1.4', 'USB model 0529:0001'],
  [{ kvm_extra: '-device vhost-vsock-pci,guest-cid=7' }, 'vsock address 7'],
  [{ kvm_extra: '-vnc 0.0.0.0:5 -spice port=5930' }, 'TCP port 5905', 'TCP port 5930'],
  [{ kvm_extra: '-serial telnet::4555,server=on,wait=off' }, 'TCP port 4555'],
  [{ kvm_extra: '-chardev socket,id=c,host=::,port=4556,server=on' }, 'TCP port 4556'],
  [{ kvm_extra: '-netdev user,id=u,hostfwd=tcp::2222-:22' }, 'TCP port 2222'],
  [{ kvm_extra: '-vnc :0,to=99 -serial tcp:logger:4555 -vnc unix:/run/a:1 -device virtio-rng' }],
];

for (const [params, ...expected] of cases)
  test(`the claims of ${JSON.stringify(params)}`, () =>
    assert.deepEqual(hostClaims(params).map(claimText), expected));
