/**
 * Loaded before each file of tests: node:test follows every promise, to tell which test an error belongs to
 * that nobody caught. That costs the simulators a quarter of their time. Without it such an error is still a
 * failure, of the file. Properties draw their cases from SKEIN_TEST_SEED, where it is set.
 */
import async_hooks, { type HookCallbacks } from 'node:async_hooks';
import { enableCompileCache } from 'node:module';
import { join } from 'node:path';

// Hundreds of processes load the same modules. With the cache, only the first removes their types and
// compiles them.
enableCompileCache(join(import.meta.dirname, '../node_modules/.cache/tests'));
const { default: fc } = await import('fast-check');

const { createHook } = async_hooks;
async_hooks.createHook = (callbacks: HookCallbacks) => createHook({ ...callbacks, trackPromises: false });

const seed = process.env.SKEIN_TEST_SEED;
if (seed !== undefined) fc.configureGlobal({ ...fc.readConfigureGlobal(), seed: Number(seed) });
