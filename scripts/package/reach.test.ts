import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { build } from 'esbuild';
import { packagesOf } from './contents.mjs';
import { missingParts, reach_options, reachOfBundle, reachOfLauncher } from './reach.mjs';

const root = mkdtempSync(join(tmpdir(), 'skein-reach-'));
after(() => rmSync(root, { recursive: true, force: true }));

const manifest = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8'));
const built = ['agent.mjs', 'gate.cjs', 'provider.cjs', 'skein-often.cjs', 'skein-whole.cjs', 'ui'];
const paths = ['bin/skeind', ...built.map((name) => `dist/${name}`)];
const packages = packagesOf(manifest, paths);
const lacks = (program: string, missing: string, ...names: string[]): string[] =>
  names.map((name) => `${program} can load ${missing}, which the ${name} lacks`);
const host_packages = ['Debian package', 'npm tarball'];

async function problemsOf(bundle: string, source: string, known = packages): Promise<readonly string[]> {
  writeFileSync(join(root, 'main.ts'), source);
  const result = await build({
    ...reach_options,
    absWorkingDir: root,
    entryPoints: ['main.ts'],
    outfile: `dist/${bundle}`,
    external: ['./check.ts', 'level', 'yaml'],
    bundle: true,
    write: false,
    format: 'esm',
    platform: 'node',
    logLevel: 'silent',
  });
  return missingParts([reachOfBundle(root, result)], known);
}

test('a source that was left out of a bundle is missing from every package', async () => {
  assert.deepEqual(
    await problemsOf('skein-often.cjs', "await import('./check.ts'); await import('node:fs');"),
    lacks('dist/skein-often.cjs', 'dist/check.ts', ...host_packages, 'client package'),
  );
});

test('only the packages for hosts have modules, and only the declared ones', async () => {
  assert.deepEqual(await problemsOf('agent.mjs', "import 'level';"), []);
  assert.deepEqual(
    await problemsOf('agent.mjs', "import 'yaml';"),
    lacks('dist/agent.mjs', 'yaml', ...host_packages),
  );
  assert.deepEqual(
    await problemsOf('skein-whole.cjs', "import 'level';"),
    lacks('dist/skein-whole.cjs', 'level', 'client package'),
  );
  assert.deepEqual(
    await problemsOf('provider.cjs', "import 'level';"),
    lacks('dist/provider.cjs', 'level', 'Terraform provider'),
  );
});

test('an import that cannot be resolved counts, unless it is known to be optional', async () => {
  assert.deepEqual(
    await problemsOf('agent.mjs', "try { require('absent'); require('bufferutil'); } catch {}"),
    lacks('dist/agent.mjs', 'absent', ...host_packages),
  );
});

test('a file beside the bundle must be in each package that has the bundle', async () => {
  for (const place of [
    "new URL('./gate.cjs', import.meta.url)",
    "new URL('gate.cjs', import.meta.url)",
    "new URL(import.meta.url.endsWith('.ts') ? '../gate/main.ts' : './gate.cjs', import.meta.url)",
    "require('node:path').join(__dirname, 'gate.cjs')",
  ]) {
    assert.deepEqual(await problemsOf('agent.mjs', `console.log(${place});`), []);
    assert.deepEqual(
      await problemsOf('skein-whole.cjs', `console.log(${place});`),
      lacks('dist/skein-whole.cjs', 'dist/gate.cjs', 'client package'),
    );
  }
  assert.deepEqual(
    await problemsOf('agent.mjs', "console.log(new URL('../src/a.sh', import.meta.url));"),
    lacks('dist/agent.mjs', 'src/a.sh', ...host_packages),
  );
});

test('the npm tarball has what the list of files in package.json gives it', async () => {
  const without_ui = packagesOf({ ...manifest, files: [...manifest.files, '!dist/ui'] }, paths);
  assert.deepEqual(
    await problemsOf('agent.mjs', "console.log(new URL('./ui', import.meta.url));", without_ui),
    lacks('dist/agent.mjs', 'dist/ui', 'npm tarball'),
  );
});

test('a computed name is refused', async () => {
  for (const source of ['await import(process.argv[2]);', 'console.log(import.meta.dirname + process.pid);'])
    assert.deepEqual(await problemsOf('agent.mjs', source), [
      'dist/agent.mjs has main.ts, which loads a file whose name the build cannot tell',
    ]);
});

test('a launcher may start only bundles that are built', () => {
  mkdirSync(join(root, 'bin'));
  writeFileSync(join(root, 'bin/skeind'), 'exec node "$root/dist/former.cjs" "$root/dist/agent.mjs"\n');
  assert.deepEqual(
    missingParts([reachOfLauncher(root, 'bin/skeind')], packages),
    lacks('bin/skeind', 'dist/former.cjs', ...host_packages),
  );
});
