import assert from 'node:assert/strict';
import test from 'node:test';
import { cephServers, mountedServers } from './storage-servers.ts';

test('the servers of network file systems are found', () => {
  const mounts = [
    '/dev/sda1 / ext4 rw 0 0',
    'nas:/export /a nfs rw,mountaddr=192.0.2.1,clientaddr=192.0.2.99,addr=192.0.2.2 0 0',
    'nas6:/export /b nfs4 rw,addr=2001:db8::1 0 0',
    '//files/share /c cifs rw,addr=192.0.2.3 0 0',
    '192.0.2.4:6789,[2001:db8::2]:6789:/ /d ceph rw 0 0',
    'admin@id.fs=/ /e ceph rw,mon_addr=192.0.2.5:6789/192.0.2.6:6789 0 0',
    'bricks.test:/gv0 /f fuse.glusterfs rw 0 0',
  ];
  assert.deepEqual(mountedServers(mounts.join('\n')), [
    ...[1, 2, 3, 4, 5, 6].map((n) => `192.0.2.${n}`),
    'bricks.test',
  ]);
});

test("Ceph's monitors and networks are found", () => {
  const conf = `[global]
    mon_host = [v2:192.0.2.1:3300/0,v1:192.0.2.1:6789/0] mon2.test;[v2:[2001:db8::1]:3300] # not mon3
    ; mon host = old
    public network = 192.0.2.0/24, 2001:db8::1/32
    cluster_network = 198.51.100.0/24, 198.51.100.0/99`;
  assert.deepEqual(cephServers(conf), {
    hosts: ['192.0.2.1', '192.0.2.1', 'mon2.test'],
    prefixes: ['192.0.2.0/24', '198.51.100.0/24'],
  });
});
