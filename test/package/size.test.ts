/** Simulates `apt install` of the package on hosts without any package, with Debian's current lists. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { debianMirror, openSuites } from '../hosts/support/debian-suite.ts';

const mirror = debianMirror();
const skip = mirror === undefined && 'needs a Debian mirror in the configuration of apt';

/** Each limit leaves room for about 20 more packages, because Debian's updates change the numbers. */
const releases = [
  { suite: 'bookworm', max_packages: 540, max_required: 155, wanted: [] },
  { suite: 'trixie', max_packages: 550, max_required: 145, wanted: ['python3-virt-firmware'] },
] as const;

/** Builds a package that has the real relations and no files. */
function emptyPackage(dir: string): string {
  const control = readFileSync(join(import.meta.dirname, '../../scripts/package/debian/control'), 'utf8');
  mkdirSync(join(dir, 'package/DEBIAN'), { recursive: true, mode: 0o755 });
  writeFileSync(
    join(dir, 'package/DEBIAN/control'),
    control.replace('@ARCHITECTURE@', 'all').replace(/@\w+@/g, '1'),
  );
  execFileSync('dpkg-deb', ['--build', 'package', 'skein.deb'], { cwd: dir, timeout: 60_000 });
  return join(dir, 'skein.deb');
}

for (const { suite, max_packages, max_required, wanted } of releases)
  test(`an installation on Debian ${suite} brings only the programs that Skein calls`, { skip }, (t) => {
    const dir = mkdtempSync(join(tmpdir(), 'skein-size-'));
    t.after(() => rmSync(dir, { recursive: true }));
    const apt = openSuites(join(dir, 'apt'), mirror!, suite);
    const deb = emptyPackage(dir);
    const installed = (option: string): readonly string[] =>
      apt('install', '--simulate', option, deb).match(/(?<=^Inst )\S+/gm) ?? [];
    const [usual, required] = [installed('--install-recommends'), installed('--no-install-recommends')];
    assert.deepEqual(usual.filter((name) => /^fence-agents|virt-firmware$/.test(name)).sort(), wanted);
    for (const name of ['ipmitool', 'ovmf', 'swtpm']) assert.ok(usual.includes(name), `${name} is missing`);
    assert.ok(usual.length <= max_packages, `a default installation has ${usual.length} packages`);
    assert.ok(required.length <= max_required, `a minimal installation has ${required.length} packages`);
  });
