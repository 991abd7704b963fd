/**
 * Runs the test files that its arguments name, one after the other. Loading the product's modules takes
 * longer than most unit tests do, and here they are loaded only once.
 */
import { describe, mock } from 'node:test';
import { pathToFileURL } from 'node:url';
import { suites } from '../suites.ts';

// The tests and hooks that a file declares belong to the suite that imports it.
for (const file of process.argv.slice(2)) {
  await describe(
    file,
    { timeout: suites.unit!.timeout_ms },
    async () => void (await import(pathToFileURL(file).href)),
  );
  mock.reset();
}
