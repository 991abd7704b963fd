import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { seedFiles, withBootHooks } from './cloud-init.ts';
import { name_server_hook } from './name-server-hook.ts';

/** Returns a guest's root directory, in which `boot` runs the hook and returns /etc/resolv.conf. */
function guestWith(t, release_file) {
  const root = fs.mkdtempSync(join(tmpdir(), 'skein-hook-'));
  t.after(() => fs.rmSync(root, { recursive: true }));
  for (const dir of ['etc/network', 'var/lib/cloud/data']) fs.mkdirSync(join(root, dir), { recursive: true });
  fs.writeFileSync(join(root, 'etc', release_file), '');
  const file = join(root, 'etc/resolv.conf');
  function boot(servers) {
    const stanza = `iface eth0 inet static\n    dns-nameservers ${servers}\n    dns-search internal\n`;
    fs.writeFileSync(join(root, 'etc/network/interfaces'), stanza.repeat(2));
    execFileSync('sh', ['-c', name_server_hook.replace(/\/(etc|var)\//g, `${root}$&`)], { timeout: 30_000 });
    return fs.existsSync(file) ? fs.readFileSync(file, 'utf8') : null;
  }
  return { file, boot };
}

test('an Alpine guest gets its name servers, and follows a change of them', (t) => {
  const { boot } = guestWith(t, 'alpine-release');
  assert.equal(
    boot('192.0.2.1 2001:db8::1'),
    'nameserver 192.0.2.1\nnameserver 2001:db8::1\nsearch internal\n',
  );
  assert.equal(boot('192.0.2.2'), 'nameserver 192.0.2.2\nsearch internal\n');
});

test('what the user has written to the file stays', (t) => {
  const { file, boot } = guestWith(t, 'alpine-release');
  const first = boot('192.0.2.1');
  fs.appendFileSync(file, 'options rotate\n');
  assert.equal(boot('192.0.2.2'), `${first}options rotate\n`);
  fs.writeFileSync(file, 'options rotate');
  assert.equal(boot('192.0.2.1'), `options rotate\n${first}`);
});

test('other systems are left alone', (t) => {
  assert.equal(guestWith(t, 'debian_version').boot('192.0.2.1'), null);
});

test('only a volume with name servers gets the hook, and nothing but its vendor data changes', () => {
  const network = { network: '192.0.2.0/24', gateway: '192.0.2.1' };
  const fixed = { mac: 'aa:00:00:00:00:01', mode: 'bridged', link: 'br0', ip: '192.0.2.9', network };
  const dynamic = { ...fixed, mac: 'aa:00:00:00:00:02', ip: null, network: null };
  const [dns, level4] = [{ 'cloud-init-dns': '192.0.2.53' }, { 'cloud-init-network': 'every-boot' }];
  for (const [nics, osparams, expected] of [
    [[fixed], dns, true],
    [[fixed], { ...dns, ...level4 }, true],
    [[dynamic, fixed], { ...dns, ...level4 }, true],
    [[fixed], level4, false],
  ]) {
    const files = seedFiles({ uuid: 'u', name: 'web', nics }, osparams);
    const { 'vendor-data': vendor_data, ...rest } = withBootHooks(files);
    assert.equal(vendor_data.includes('skein-name-servers'), expected);
    assert.partialDeepStrictEqual(files, rest);
  }
});
