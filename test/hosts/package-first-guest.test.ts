/**
 * The built Debian package runs a guest on a minimal Debian 12 with systemd. Every run of CI includes this
 * file, so it must stay short. package.test.ts has the repository, upgrades and removal.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { buildPackage, checkout, dependenciesOf } from './support/apt-repository.ts';
import { bootContainer, containerSkipReason, debianRoot, until } from './support/systemd-container.ts';

test('the installed package founds a cluster and starts a guest, with only its dependencies', {
  skip: containerSkipReason(),
  timeout: 900_000,
}, async (t) => {
  const share = mkdtempSync(join(tmpdir(), 'skein-package-'));
  t.after(() => rmSync(share, { recursive: true, force: true }));
  const deb = buildPackage(checkout, ['--out', share]);
  // A boot sector that writes "U" to the serial port, again and again.
  const image = Buffer.alloc(1 << 20);
  image.set([0xba, 0xf8, 0x03, 0xb0, 0x55, 0xee, 0xf4, 0xeb, 0xfc]);
  image.set([0x55, 0xaa], 510);
  writeFileSync(join(share, 'guest.img'), image);
  const host = await bootContainer(await debianRoot('bookworm', dependenciesOf(join(share, deb))), share);
  t.after(() => host.stop());

  await host.sh('ip link add br0 type bridge; ip address add 192.0.2.11/24 dev br0');
  await host.sh('ip link add uplink type veth; ip link set uplink master br0 up; ip link set veth0 up');
  await host.sh('ip link set br0 up; ip route add default via 192.0.2.1');
  await host.sh(`dpkg --install /share/${deb}`);
  await host.sh('skein cluster init prod');
  await host.sh('skein instance add -t file -s 1g -O os-image=/share/guest.img -B memory=128m web1');

  await until('the guest to write to its console', async () =>
    (await host.sh('skein instance console --log web1')).includes('UUU'),
  );
  assert.equal(await host.sh('skein instance list --no-headers -o status web1'), 'running');
  assert.equal(await host.sh('systemctl show --value --property NRestarts skeind'), '0');
});
