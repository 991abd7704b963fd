/**
 * Upgrades a cluster of the latest release under the PostgreSQL guest, as docs/guide/upgrade.md describes:
 * once while it is idle, and once during a repair and a disk move. The later events begin with the QEMU
 * process, the keepers and the disks that the release has left.
 */
import assert from 'node:assert/strict';
import { known_levels } from '../../src/config/levels.ts';
import { latest_level, latest_release, latest_version } from '../cluster/support-upgrade.ts';
import type { Cluster } from '../hosts/acceptance/cluster.ts';
import { events, type Scene } from '../hosts/acceptance/events.ts';
import { slow_ms, withoutPower } from '../hosts/acceptance/hosts.ts';
import { testEvents } from '../hosts/acceptance/run-events.ts';
import { addRepositoryScript } from '../hosts/support/apt-repository.ts';
import { until } from '../hosts/support/systemd-container.ts';
import type { SystemdHost } from '../hosts/support/systemd-hosts.ts';

const levelOf = async (cluster: Cluster): Promise<number> =>
  Number(/Feature level: +(\d+)/.exec(await cluster.skein('cluster', 'info'))?.[1]);

const qemuProcesses = async (host: SystemdHost): Promise<readonly string[]> =>
  (await host.sh('grep -ls ^qemu-system /proc/[0-9]*/comm || true')).split('\n').filter(Boolean);

async function upgradeHost({ cluster, client }: Scene, host: SystemdHost): Promise<void> {
  await cluster.shows('node', host.name, { version: latest_version });
  await cluster.expectOldKeeper(host);
  await host.sh(`${addRepositoryScript()}apt upgrade --yes; sync --file-system /`);
  const [version] = /\d\S+/.exec(await host.run(['skein', '--version']))!;
  assert.notEqual(version, latest_version);
  await cluster.shows('node', host.name, { version });
  await client.commits();
}

async function raiseLevel(cluster: Cluster): Promise<void> {
  assert.equal(await levelOf(cluster), latest_level);
  await cluster.skein('cluster', 'upgrade');
  assert.equal(await levelOf(cluster), known_levels.newest);
}

async function upgrade(scene: Scene): Promise<void> {
  const { cluster, guest, primary, secondary, third } = scene;
  for (const host of [primary, secondary, third]) {
    await upgradeHost(scene, host);
    const verify = () => host.run(['skein', 'cluster', 'verify'], slow_ms);
    await until('`cluster verify` to pass', verify, slow_ms, 2_000);
  }
  await raiseLevel(cluster);
  await cluster.shows('instance', guest.name, { pnode: primary.name });
}

const web_data = '/srv/web-data';
const web_data_bytes = 256 << 20;

/** Starts a second guest, and has repair replace its secondary replica too slowly for the upgrade. */
async function startSlowRepair({ cluster, primary, secondary, third }: Scene): Promise<void> {
  // The first MiB stays empty, so that the guest does not boot, and never changes its disk.
  await primary.run(['dd', 'if=/dev/urandom', `of=${web_data}`, 'bs=1M', 'seek=1', 'count=255']);
  const place = ['-t', 'mirror', '-n', `${primary.name}:${third.name}`, '-s', '1g', '-B', 'memory=128m'];
  const machine = ['-O', `os-image=${web_data}`, '-H', 'cpu_type=qemu64'];
  await cluster.skein('instance', 'create', ...place, ...machine, 'web');
  await cluster.protects('web');
  await cluster.skein('instance', 'modify', '--disk', '0:resync-rate=256', 'web');
  await cluster.skein('cluster', 'modify', '--ha', 'fix_storage_after_ms=0');
  await withoutPower(third, async () => {
    await cluster.shows('instance', 'web', { snodes: secondary.name });
    await cluster.skein('cluster', 'modify', '--ha', 'fix_storage_after_ms=10m');
  });
  await cluster.shows('node', third.name, { condition: 'member' });
}

/** Resolves with the job's ID once it is copying. */
async function startSlowMove({ cluster, guest, primary }: Scene): Promise<string> {
  for (const host of cluster.hosts) await host.run(['mkdir', '/srv/fast']);
  await cluster.skein('storage', 'pool', 'add', 'fast', '--dir', '/srv/fast');
  const move = ['disk', 'move', guest.name, '0', '--pool', 'fast', '--rate-limit', '2m', '--submit'];
  const job = (await cluster.skein(...move)).match(/\d+/g)!.at(-1)!;
  const isCopying = async () => Number.parseInt(await primary.run(['du', '-sm', '/srv/fast']), 10) > 8;
  await until('the copy to begin', isCopying, slow_ms, 1_000);
  return job;
}

async function upgradeWhileBusy(scene: Scene): Promise<void> {
  const { cluster, guest, primary, secondary, third } = scene;
  await startSlowRepair(scene);
  const move = await startSlowMove(scene);
  const processes = await qemuProcesses(primary);
  assert.equal(processes.length, 2);
  for (const host of [primary, secondary, third]) {
    assert.equal(await cluster.fields('job', move, 'status'), 'running', `the move, before ${host.name}`);
    assert.notEqual(await cluster.fields('instance', 'web', 'mirror'), 'in sync', `web, before ${host.name}`);
    await upgradeHost(scene, host);
  }
  await cluster.skein('instance', 'modify', '--disk', '0:resync-rate=default', 'web');
  await raiseLevel(cluster);
  await cluster.shows('job', move, { status: 'success' });
  await cluster.shows('instance', guest.name, { pnode: primary.name, 'disk.pools': 'fast' });
  await cluster.protects('web');
  await cluster.skein('instance', 'verify-disks', 'web');
  const replica = await cluster.fields('instance', 'web', 'disk.paths');
  await primary.run(['cmp', '--bytes', String(web_data_bytes), web_data, replica]);
  assert.deepEqual(await qemuProcesses(primary), processes, 'a guest was restarted');
}

const afterwards = ['migration', 'power cut of the primary'].map(
  (name) => events.find((event) => event.name === name)!,
);

for (const [name, happen] of [
  ['upgrade of all hosts', upgrade],
  ['upgrade during a repair and a disk move', upgradeWhileBusy],
] as const)
  testEvents([{ name, leader: 'primary', connection: 'survives', happen }, ...afterwards], latest_release);
