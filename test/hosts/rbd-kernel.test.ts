/** The RBD driver with access=kernelspace, on real Ceph and a kernel that has the module. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { isolateFromRealCeph, whyNoCeph, withCeph } from './support/ceph.ts';
import { ok, whyNoUmlHosts, withUmlHosts } from './support/uml-hosts.ts';

const skip = (await whyNoCeph()) || (await whyNoUmlHosts());
if (!skip) await isolateFromRealCeph();

test('a blocklist entry cuts off one kernel mapping, and no other', { skip }, async (t) => {
  const dir = mkdtempSync('/var/tmp/skein-rbd-');
  t.after(() => rmSync(dir, { recursive: true }));
  const no_agent = join(dir, 'no-agent');
  writeFileSync(no_agent, '#!/bin/sh\nmkdir /run/skein\nexec socat UNIX-LISTEN:/run/skein/api.sock -\n', {
    mode: 0o755,
  });
  const host = (await withUmlHosts(t, 1, no_agent))[0]!;
  const ceph = await withCeph(t, '10.99.0.254', host.namespace);
  for (const name of ['a', 'b']) await ceph.run('rbd', 'create', '--size', '8', name);
  // Use a copy of /etc/ceph, because the host may have cached that directory while it was empty.
  await ceph.run('cp', '-r', '/etc/ceph', dir);
  await ok(host.sh(`mount --bind ${dir}/ceph /etc/ceph`));
  assert.match(
    await ok(host.sh(`node ${import.meta.dirname}/support/rbd-kernel-checks.ts`)),
    /all checks passed/,
  );
});
