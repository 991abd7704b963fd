import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { checkHost } from './host-check.ts';

test('each problem of a bare host comes with its fix', async (t) => {
  const root = mkdtempSync(join(tmpdir(), 'skein-host-'));
  t.after(() => rmSync(root, { recursive: true }));
  const server = createServer().listen(0, '127.0.0.1');
  t.after(() => server.close());
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const findings = await checkHost(
    {
      qemu: true,
      bridge: 'absent0',
      file_storage_dir: `${root}/my disks`,
      shared_file_storage_dir: `${root}/nfs`,
    },
    { ports: [port], root },
  );
  const found = Object.fromEntries(findings.map(({ check, status, fix }) => [check, `${status}: ${fix}`]));
  assert.match(found.kvm!, /^warning: modprobe kvm_/);
  assert.match(found.bridge!, /^error: /);
  assert.equal(found['file storage'], `error: mkdir -p '${root}/my disks'`);
  assert.match(found['shared storage']!, /^warning: .*mount -t nfs/);
  assert.match(found.watchdog!, /^warning: modprobe/);
  assert.match(found.ports!, new RegExp(`^error: ss .*:${port}`));
  assert.match(found.cgroups!, /^error: mount/);
});
