/**
 * Exclusive cores and memory on emulated hosts with two NUMA nodes and Debian's kernel. Booting is slow, so
 * each host runs several checks (support/numa-driver-checks.ts and support/numa-cluster-checks.ts).
 */
import assert from 'node:assert/strict';
import { copyFileSync, existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { type TestContext, test } from 'node:test';
import { buildSync } from 'esbuild';
import { type HostOptions, runInEmulatedHost, systemd, whyNoEmulatedHost } from './support/emulated-host.ts';

const root = resolve(import.meta.dirname, '../..');
const skip = await whyNoEmulatedHost();

/**
 * Runs a script of checks in an emulated host, and reports each check as a subtest.
 * @param checks The title of each check, by the name that the script prints.
 */
async function runChecks(
  t: TestContext,
  [script, argument]: readonly [string, string],
  options: HostOptions,
  checks: Readonly<Record<string, string>>,
): Promise<void> {
  const dir = mkdtempSync(join(tmpdir(), 'numa-'));
  t.after(() => rmSync(dir, { recursive: true }));
  // Bundled, because stripping types takes long under emulation.
  const outfile = join(dir, 'checks.mjs');
  const entryPoints = [join(import.meta.dirname, 'support', script)];
  buildSync({ entryPoints, outfile, bundle: true, platform: 'node', format: 'esm' });
  // The KVM driver looks for the storage helper beside its own bundle.
  copyFileSync(join(root, 'dist/storage-helper.mjs'), join(dir, 'storage-helper.mjs'));
  const { output } = await runInEmulatedHost(
    [process.execPath, outfile, argument],
    900_000,
    console.log,
    options,
  );
  for (const [name, title] of Object.entries(checks))
    await t.test(title, () => assert.ok(output.includes(`passed: ${name}\n`), `${name} did not pass`));
}

test('the driver and the keeper', { skip }, (t) =>
  runChecks(
    t,
    ['numa-driver-checks.ts', join(root, 'dist/keeper.cjs')],
    { numa: { cores_each: 2, threads_per_core: 1 } },
    {
      report: 'the host reports its CPUs, memory and huge pages by NUMA node',
      'cores and memory':
        'an exclusive guest gets cores and memory of one NUMA node, and a shared guest leaves them',
      'agent restart': 'a new agent knows the assignment',
      refusals: 'a guest that fits on no NUMA node is refused',
      'huge pages': 'a guest goes to the NUMA node that has huge pages',
      migration: 'a migrated guest gets a new assignment',
      'cores return': 'the shared guest gets the cores back',
      fencing: 'the keeper freezes and kills guests that have a cpuset',
    },
  ),
);

test('a cluster under systemd', { skip: skip || (!existsSync(systemd) && 'needs systemd') }, (t) =>
  runChecks(
    t,
    ['numa-cluster-checks.ts', root],
    { numa: { cores_each: 1, threads_per_core: 2 }, with_systemd: true },
    {
      unit: 'the keeper enables cpusets in its unit and keeps its CPUAffinity',
      tags: 'tags give an instance a core, and memory on the same NUMA node',
      'too large': 'an instance with more vCPUs than a NUMA node has is refused',
      reload: 'instance info shows the assignment after a reload, and a shutdown frees the core',
      'keeper restart': 'systemd restarts a killed keeper',
    },
  ),
);
