/** Two sites of hosts that have their own kernels, for a switch on LVM or DRBD. */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { type CleanUp, waitUntil } from '../../cluster/support.ts';
import { commandsOn } from './lvm-host.ts';
import { static_offset } from './record-backups.ts';
import {
  disk_mib,
  guest_options,
  guestImage,
  type StorageSite,
  switchAndReturn,
} from './switch-and-return.ts';
import { ok, type UmlHost, withUmlHosts } from './uml-hosts.ts';

type Template = 'plain' | 'drbd';

async function foundSite(name: string, hosts: readonly UmlHost[], template: Template): Promise<StorageSite> {
  const first = hosts[0]!;
  const { skein } = commandsOn(first);
  const onAll = (script: string): Promise<string[]> => Promise.all(hosts.map((host) => ok(host.sh(script))));
  const volume = `$(ls /dev/xenvg/*.disk0${template === 'drbd' ? '_data' : ''})`;
  await onAll(`vgcreate xenvg ${first.disks[0]}`);
  const storage = `--vg-name xenvg --enabled-disk-templates ${template}${template === 'drbd' ? ' --drbd-enabled yes' : ''}`;
  await skein(`cluster init ${name} --primary-ip ${first.address} --ha lease_ms=60s ${storage}`);
  for (const host of hosts.slice(1)) {
    const { token } = JSON.parse(await skein('--json node add'));
    // With four kernels on few CPUs, the first handshake can take longer than a join allows.
    const joins = async (): Promise<boolean> => {
      const result = await host.skein('join', token);
      assert.ok(result.code === 0 || result.stderr.includes('timed out'), result.stderr);
      return result.code === 0;
    };
    await waitUntil(joins, `${host.name} to join`, 120_000);
  }
  return {
    name,
    skein: (line) => first.skein(...line.split(' ')),
    consoleLog: async () => (await onAll('cat /run/skein/kvm/web/console.log 2>/dev/null || :')).join(''),
    async replicas() {
      const texts = await onAll(
        `dd if=${volume} bs=1M count=${disk_mib} iflag=direct status=none | gzip -1 | base64`,
      );
      return texts.map((text) => gunzipSync(Buffer.from(text, 'base64')));
    },
    // Damage the last replica. If that is a secondary, nothing else would ever read it.
    async damage() {
      const nodes = (await skein('instance list --no-headers -o pnode,snodes web')).match(/h\d/g)!;
      const host = hosts.find((one) => one.name === nodes.at(-1))!;
      await ok(
        host.sh(`dd if=/dev/zero of=${volume} bs=4k seek=${static_offset / 4096} count=1 oflag=direct`),
      );
    },
  };
}

export async function switchBetweenUmlSites(t: CleanUp, template: Template): Promise<void> {
  const dir = mkdtempSync(join(tmpdir(), 'skein-image-'));
  t.after(async () => rmSync(dir, { recursive: true }));
  const [image, path] = [guestImage(), join(dir, 'guest.img')];
  writeFileSync(path, image);
  const size = template === 'drbd' ? 2 : 1;
  const hosts = await withUmlHosts(t, 2 * size);
  const [prod, dr] = await Promise.all([
    foundSite('prod', hosts.slice(0, size), template),
    foundSite('dr', hosts.slice(size), template),
  ]);
  const [token] = /skein-site-1:\S+/.exec(await ok(prod.skein('site add dr'))) ?? assert.fail('no token');
  await ok(dr.skein(`site join prod ${token}`));
  await ok(prod.skein(`instance add -t ${template} ${guest_options} -O os-image=${path} --no-start web`));
  await switchAndReturn(prod, dr, image);
}
