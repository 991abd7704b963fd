/** This module is loaded before each test file. */
import { enableCompileCache } from 'node:module';
import { join } from 'node:path';
import { after, beforeEach } from 'node:test';

// Hundreds of processes load the same modules. With the cache, only the first removes their types and
// compiles them.
enableCompileCache(join(import.meta.dirname, '../../node_modules/.cache/tests'));
const fc = await import('fast-check');

const seed = process.env.SKEIN_TEST_SEED;
if (seed !== undefined) fc.configureGlobal({ ...fc.readConfigureGlobal(), seed: Number(seed) });

// A signal would end this process at once, and leave its lab running. Ending the tests, innermost first, runs
// their `after` hooks instead. node:test stops waiting for a test when the test's signal fires.
let running: readonly AbortSignal[] = [];
let is_stopping = false;

function endInnermost(): void {
  if (is_stopping) running.at(-1)?.dispatchEvent(new Event('abort'));
}

beforeEach(({ signal }) => {
  if (is_stopping) throw new Error('The run was stopped.');
  running = [...running, signal];
  signal.addEventListener('abort', () => {
    if (!signal.aborted) return;
    running = running.filter((each) => each !== signal);
    endInnermost();
  });
});

for (const name of ['SIGINT', 'SIGTERM'] as const) {
  process.on(name, () => {
    if (is_stopping) return;
    is_stopping = true;
    // The functions of the ended tests go on, so the process would not exit. This hook is the last one.
    after(() => process.exit(1));
    endInnermost();
  });
}
