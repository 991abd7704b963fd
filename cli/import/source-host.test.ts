import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { sshHost } from './source-host.ts';

/** Returns an environment whose `ssh` runs this script. */
function withSsh(t: TestContext, script: string) {
  const dir = mkdtempSync(join(tmpdir(), 'import-'));
  t.after(() => rmSync(dir, { recursive: true }));
  writeFileSync(join(dir, 'ssh'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  return { PATH: `${dir}:${process.env['PATH']}` };
}

test('the connection outlives the signals that the terminal sends to all of its processes', async (t) => {
  const env = withSsh(t, 'kill -INT $$; kill -HUP $$; echo ready; exec cat');
  using host = await sshHost('old', env, () => undefined);
  assert.equal(host.destination, 'old');
});

test('Ctrl-C ends an SSH login that hangs', async (t) => {
  const controller = new AbortController();
  const login = sshHost('old', withSsh(t, 'exec cat'), () => controller.signal);
  controller.abort(new Error('interrupted'));
  await assert.rejects(login, /interrupted/);
});
