import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtemp, open, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { test } from 'node:test';
import type { ProcessKeeper } from '../../../process/types.ts';
import { createKvmDriver } from '../kvm-driver.ts';

test('a host can take guests although QEMU needs 10 s to report its version', {
  timeout: 30_000,
}, async (t) => {
  const run_dir = await mkdtemp(join(tmpdir(), 'skein-busy-'));
  t.after(() => rm(run_dir, { recursive: true }));
  const answer = join(run_dir, 'answer');
  execFileSync('mkfifo', [answer]);
  await writeFile(join(run_dir, 'qemu-system-x86_64'), `#!/bin/sh\nexec cat ${answer}\n`, { mode: 0o755 });
  process.env['PATH'] = [run_dir, process.env['PATH']].join(delimiter);
  t.mock.timers.enable({ apis: ['setTimeout'] });

  const driver = createKvmDriver({ run_dir, keeper: {} as ProcessKeeper, network: new Map(), accel: 'tcg' });
  const found = driver.capabilities();
  // Opening the FIFO blocks until the fake QEMU has started and opened it too.
  const pipe = await open(answer, 'w');
  t.mock.timers.tick(10_000);
  await pipe.close();
  assert.equal((await found).available, true);
});
