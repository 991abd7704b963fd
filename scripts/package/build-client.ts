/**
 * `npm run package:client [-- --out DIR]`: packs the command line from dist/ for workstations, and prints the
 * path of the tarball. It is plain JavaScript, without dependencies or install scripts.
 */
import { chmodSync, cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { create } from 'tar';
import { buildVersion } from '../build-version.mjs';
import { client_parts } from './contents.mjs';
import { bundledLibraries, licenceTexts } from './licences.ts';

const root = join(import.meta.dirname, '../..');
const { values } = parseArgs({ options: { out: { type: 'string', default: join(root, 'build') } } });

const { license, engines } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
const manifest = {
  name: 'skein-client',
  version: buildVersion(root),
  description: 'The command line of Skein, for workstations',
  license,
  engines,
  bin: { skein: 'main.cjs' },
};
const copied = ['LICENSE', ...client_parts];

const stage = mkdtempSync(join(tmpdir(), 'skein-client-'));
try {
  for (const name of copied) cpSync(join(root, name), join(stage, name));
  cpSync(join(import.meta.dirname, 'client-main.cjs'), join(stage, 'main.cjs'));
  chmodSync(join(stage, 'main.cjs'), 0o755);
  writeFileSync(join(stage, 'package.json'), `${JSON.stringify(manifest, null, 2)}\n`);
  writeFileSync(join(stage, 'NOTICE'), licenceTexts(bundledLibraries(root)));
  mkdirSync(values.out, { recursive: true });
  const file = resolve(values.out, `${manifest.name}-${manifest.version}.tgz`);
  await create({ file, cwd: stage, prefix: 'package', gzip: true, portable: true }, [
    'package.json',
    'main.cjs',
    'NOTICE',
    ...copied,
  ]);
  console.log(file);
} finally {
  rmSync(stage, { recursive: true, force: true });
}
