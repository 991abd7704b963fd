import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isDiskUri, uriBlockOptions } from './disk-uri.ts';

test('URIs of Ceph and Gluster become the options of a block node', () => {
  assert.deepEqual(uriBlockOptions('rbd:vms/a.rbd.disk0'), {
    driver: 'rbd',
    pool: 'vms',
    image: 'a.rbd.disk0',
  });
  assert.deepEqual(uriBlockOptions('rbd:vms/blue/a:id=skein:conf=/etc/ceph/b.conf'), {
    driver: 'rbd',
    pool: 'vms',
    namespace: 'blue',
    image: 'a',
    user: 'skein',
    conf: '/etc/ceph/b.conf',
  });
  const gluster = (host: string, port: string) => ({
    driver: 'gluster',
    volume: 'gv0',
    path: 'ganeti/a.0',
    server: [{ type: 'inet', host, port }],
  });
  assert.deepEqual(uriBlockOptions('gluster://store1:24010/gv0/ganeti/a.0'), gluster('store1', '24010'));
  assert.deepEqual(uriBlockOptions('gluster://[::1]/gv0/ganeti/a.0'), gluster('::1', '24007'));
});

test('other URIs are refused, and the error shows no secret', () => {
  for (const uri of ['iscsi://user%secret@host/target/1', 'rbd:vms/a:key=secret', 'rbd:a', 'json:{}']) {
    assert.ok(isDiskUri(uri));
    assert.throws(() => uriBlockOptions(uri), {
      code: 'unsupported',
      message: /^(?!.*secret).*expected rbd:/,
    });
  }
  assert.ok(!isDiskUri('/dev/disk/by-path/ip-192.0.2.1:3260'));
});
