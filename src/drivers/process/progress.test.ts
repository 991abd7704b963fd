import assert from 'node:assert/strict';
import { test } from 'node:test';
import { movedGib, printedPercent } from './progress.ts';
import { type RunOptions, runCommand } from './run-command.ts';

const scripts = [
  [movedGib, '(dd if=/dev/zero of=/dev/null bs=1M count=600; echo done >&2; sleep 60); :'],
  [printedPercent, 'printf "\\rRemoving image: 1%% complete...\\ndone\\n" >&2; sleep 60'],
] as const;

for (const [measure, script] of scripts)
  test(`a program gets more time only while it makes progress: ${measure.name}`, async (t) => {
    t.mock.timers.enable({ apis: ['setTimeout'] });
    const timeout_ms = 3_600_000;
    let periods = 0;
    const options: RunOptions = {
      timeout_ms,
      onLine: (line) => line === 'done' && t.mock.timers.tick(timeout_ms),
      async progress(running) {
        const done = await measure(running);
        if (++periods === 1) setImmediate(() => t.mock.timers.tick(timeout_ms));
        return done;
      },
    };
    await assert.rejects(runCommand(['sh', '-c', script], options), { code: 'timeout' });
    assert.equal(periods, 2);
  });
