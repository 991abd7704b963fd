/**
 * This module is loaded before each test file. It turns off the promise tracking with which node:test
 * attributes an uncaught error to a test, because that costs the simulators a quarter of their time. Such an
 * error then fails the whole file instead. The module also seeds property tests from SKEIN_TEST_SEED, if that
 * is set.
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
