import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ActionContext } from '../../base/steps/types.ts';
import { unlessStalled } from './unless-stalled.ts';

function after(ms: number, run: () => void): () => void {
  const timer = setTimeout(run, ms);
  return () => clearTimeout(timer);
}

test('work may last while it makes progress, and is given up when it hangs', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const step = { signal: new AbortController().signal, progress: () => undefined };
  let inner: ActionContext = step;
  const result = unlessStalled({ after }, step, (ctx, allow) => {
    inner = ctx;
    allow(2_000);
    return new Promise(() => undefined);
  });
  for (let done = 0; done < 3; done += 1) {
    t.mock.timers.tick(1_500);
    inner.progress({ text: '', done, total: null, unit: '', eta_s: null });
  }
  assert.equal(inner.signal.aborted, false);
  t.mock.timers.tick(2_000);
  await assert.rejects(result, /no progress for 2 s/);
  assert.equal(inner.signal.aborted, true);
});
