import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { descriptorText, partsOf, unpackArchive, verifyManifest } from './package-files.ts';

/**
 * Creates the files of an OVF package with a disk in two chunks, then runs `script`, which builds `a.ova`
 * from them.
 */
function archive(t: TestContext, script: string) {
  const cwd = mkdtempSync(join(tmpdir(), 'skein-ovf-'));
  t.after(() => rmSync(cwd, { recursive: true }));
  const files = `printf '<Envelope/>' >a.ovf; head -c 3000000 /dev/zero >d.000000000; echo end >d.000000001; mkdir out`;
  execFileSync('sh', ['-ec', `${files}; ${script}`], { cwd, stdio: 'pipe' });
  const path = join(cwd, 'a.ova');
  return { cwd, path, unpack: () => unpackArchive(path, join(cwd, 'out')) };
}

test('an OVA is unpacked and verified, also compressed, in a folder and with its descriptor last', async (t) => {
  const manifest = String.raw`(openssl sha1 a.ovf; openssl sha256 a.ovf; md5sum -b a.ovf; sha256sum --tag d.0*) | sed 's/$/\r/' >a.mf`;
  for (const tar of [
    'tar -cf a.ova a.ovf a.mf d.0*',
    'mkdir p; mv a.* d.0* p; tar -czf a.ova ./p/d.0* p/a.mf p/a.ovf',
  ]) {
    const { path, unpack } = archive(t, `${manifest}; ${tar}`);
    assert.equal(await descriptorText(path), '<Envelope/>');
    const descriptor = await unpack();
    assert.equal(await verifyManifest(descriptor), true);
    const parts = partsOf(dirname(descriptor), { href: 'd', chunked: true });
    assert.deepEqual(
      parts.map((part) => [basename(part), readFileSync(part).length]),
      [
        ['d.000000000', 3_000_000],
        ['d.000000001', 4],
      ],
    );
  }
});

test('a package that is damaged or leads outside is refused', async (t) => {
  const refused = (script: string, message: RegExp) =>
    assert.rejects(archive(t, script).unpack().then(verifyManifest), message);
  await refused(
    'sha256sum --tag d.0* >a.mf; echo x >>d.000000001; tar -cf a.ova a.* d.0*',
    /"d.000000001" does not have the checksum/,
  );
  await refused('cksum a.ovf >a.mf; tar -cf a.ova a.*', /line 1 of its manifest/);
  await refused('tar -c a.ovf d.0* | head -c 100000 >a.ova', /not a complete tar archive/);
  await refused('tar -cf a.ova d.0*', /contains no .ovf file/);
  await refused('ln -s a.ovf link; tar -cf a.ova a.ovf link', /"link", which is not a regular file/);
  await refused('cd out; tar -cPf ../a.ova ../a.ovf', /outside the package/);
  const { cwd } = archive(t, 'ln -s ../a.ovf out/disk; mv d.000000001 d.000000002');
  assert.throws(
    () => partsOf(join(cwd, 'out'), { href: 'disk', chunked: false }),
    /not a regular file inside/,
  );
  assert.throws(() => partsOf(cwd, { href: 'd', chunked: true }), /"d.000000001" is missing/);
});
