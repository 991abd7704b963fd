/** Sets up the site of the acceptance test: the hosts, the cluster, the guest and the client. */
import assert from 'node:assert/strict';
import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Switch } from '../support/systemd-hosts.ts';
import { Client, create_table } from './client.ts';
import { Cluster } from './cluster.ts';
import { Guest } from './guest.ts';
import { copyGuestImage } from './guest-image.ts';
import { installHosts, startNetwork } from './hosts.ts';

export interface Site {
  readonly lan: Switch;
  readonly cluster: Cluster;
  readonly guest: Guest;
  readonly client: Client;
}

/** Whatever it creates is removed by `cleanup`, even if it fails halfway. */
export async function createSite(cleanup: AsyncDisposableStack, release?: string): Promise<Site> {
  const share = mkdtempSync(join(tmpdir(), 'skein-acceptance-'));
  cleanup.defer(() => rmSync(share, { recursive: true, force: true }));
  // Make the directory readable, because QEMU does not run as root and loads the guest's kernel from it.
  chmodSync(share, 0o755);
  await copyGuestImage(join(share, 'guest'));
  const lan = await startNetwork(cleanup);
  const cluster = new Cluster(await installHosts(share, lan, cleanup, release));
  await cluster.create();

  const guest = new Guest('db', '192.0.2.50', lan);
  const options = '-t mirror -n host2:host3 -s 1g -B memory=384m -O os-image=/share/guest/disk'.split(' ');
  await cluster.skein('instance', 'create', ...options, '-H', guest.parameters, guest.name);
  await guest.answers();
  for (const setting of ['data_checksums', 'fsync', 'synchronous_commit'])
    assert.deepEqual(await guest.query(`show ${setting}`), ['on'], setting);
  await guest.query(create_table);
  await cluster.protects(guest.name);
  return { lan, cluster, guest, client: new Client(guest) };
}
