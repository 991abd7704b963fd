/**
 * Upgrades a cluster of the latest release under the PostgreSQL guest, as docs/guide/upgrade.md describes.
 * The later events begin with the QEMU process, the keepers and the disks that the release has left.
 */
import assert from 'node:assert/strict';
import { known_levels } from '../../src/config/levels.ts';
import { latest_level, latest_release, latest_version } from '../cluster/support-upgrade.ts';
import { events, type Scene } from '../hosts/acceptance/events.ts';
import { slow_ms } from '../hosts/acceptance/hosts.ts';
import { testEvents } from '../hosts/acceptance/run-events.ts';
import { addRepositoryScript } from '../hosts/support/apt-repository.ts';
import { until } from '../hosts/support/systemd-container.ts';

async function upgrade({ cluster, guest, client, primary, secondary, third }: Scene): Promise<void> {
  const level = async () => Number(/Feature level: +(\d+)/.exec(await cluster.skein('cluster', 'info'))?.[1]);
  assert.equal(await level(), latest_level);
  for (const host of [primary, secondary, third]) {
    await cluster.shows('node', host.name, { version: latest_version });
    await host.sh(`${addRepositoryScript()}apt upgrade --yes; sync --file-system /`);
    const [version] = /\d\S+/.exec(await host.run(['skein', '--version']))!;
    assert.notEqual(version, latest_version);
    await cluster.shows('node', host.name, { version });
    await until(
      '`cluster verify` to pass',
      () => host.run(['skein', 'cluster', 'verify'], slow_ms),
      slow_ms,
      2_000,
    );
    await client.commits();
  }
  await cluster.skein('cluster', 'upgrade');
  assert.equal(await level(), known_levels.newest);
  await cluster.shows('instance', guest.name, { pnode: primary.name });
}

const afterwards = ['migration', 'power cut of the primary'];

testEvents(
  [
    { name: 'upgrade of all hosts', leader: 'primary', connection: 'survives', happen: upgrade },
    ...afterwards.map((name) => events.find((event) => event.name === name)!),
  ],
  latest_release,
);
