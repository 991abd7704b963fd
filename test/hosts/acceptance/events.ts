/**
 * The events of the acceptance test, such as migrations, power cuts and disk failures. `judge.ts` has the
 * checks that all events share.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../support/systemd-container.ts';
import type { SystemdHost } from '../support/systemd-hosts.ts';
import { lostCommits } from './client.ts';
import type { Role, Roles } from './cluster.ts';
import { Guest } from './guest.ts';
import {
  reboot,
  restartNetworking,
  slow_ms,
  withFlappingLink,
  withFullStorage,
  withoutAgents,
  withoutPower,
} from './hosts.ts';
import { withManagementNetwork, withOwnHostLinks } from './management.ts';
import type { Site } from './site.ts';

/** The site, and its hosts by the roles that they had when the event began. */
export type Scene = Site & Roles;

export interface Event {
  readonly name: string;
  /** The host that leads the cluster when the event begins. */
  readonly leader: Role;
  /** Whether the client must keep its connection. If so, it has no TCP timeout. */
  readonly connection: 'survives' | 'breaks';
  /** Causes the event, waits for its effect, and then repairs what an administrator would have to repair. */
  happen(scene: Scene): Promise<void>;
}

async function migrate({ cluster, guest, secondary }: Scene): Promise<void> {
  await cluster.skein('instance', 'migrate', '-f', guest.name);
  await cluster.shows('instance', guest.name, { pnode: secondary.name });
}

async function backUpAndRestore({ lan, cluster, guest, client, third }: Scene): Promise<void> {
  await cluster.skein('backup', 'target', 'add', 'vault', '/srv/backups', '--node', third.name);
  const before = client.acknowledged();
  await cluster.skein('backup', 'create', guest.name);
  await client.commits();
  const after = client.acknowledged().slice(-10);

  const copy = new Guest('restored', '192.0.2.51', lan);
  await cluster.skein('backup', 'restore', guest.name, '--as', copy.name);
  await cluster.skein('instance', 'modify', '-H', copy.parameters, copy.name);
  await cluster.skein('instance', 'start', copy.name);
  await copy.answers();
  assert.deepEqual(await lostCommits(copy, before), [], 'the backup lacks commits from before it began');
  // The copy really has lost the later commits, which shows that the check can fail.
  assert.deepEqual(await lostCommits(copy, after), after, 'the check has overlooked lost commits');

  await cluster.skein('instance', 'shutdown', copy.name);
  await cluster.skein('instance', 'delete', '-f', copy.name);
  await cluster.skein('backup', 'target', 'remove', 'vault');
}

async function growDisk({ cluster, guest }: Scene): Promise<void> {
  const size = async () => Number(await guest.run(['blockdev', '--getsize64', '/dev/vda']));
  const before = await size();
  await cluster.skein('instance', 'grow-disk', guest.name, '0', '64m');
  assert.equal(await size(), before + (64 << 20));
  await guest.run(['resize2fs', '/dev/vda']);
}

async function moveDisk({ cluster, guest, client }: Scene): Promise<void> {
  const serial = (): Promise<string> => guest.run(['cat', '/sys/block/vda/serial']);
  const before = await serial();
  for (const host of cluster.hosts) await host.run(['mkdir', '/srv/fast']);
  await cluster.skein('storage', 'pool', 'add', 'fast', '--dir', '/srv/fast');
  await cluster.skein('disk', 'move', guest.name, '0', '--pool', 'fast');
  await cluster.shows('instance', guest.name, { 'disk.pools': 'fast' });
  await cluster.protects(guest.name);
  await client.commits();
  // The other events break the default pool, so the disk returns there.
  await cluster.skein('storage', 'pool', 'drain', 'fast');
  await cluster.protects(guest.name);
  await cluster.skein('storage', 'pool', 'remove', 'fast');
  const { primary, secondary } = await cluster.roles(guest.name);
  for (const host of [primary, secondary]) await assertSparse(host, guest);
  assert.equal(await serial(), before, 'the serial number of the disk');
}

async function moveToHungPool({ cluster, guest, client, primary, secondary }: Scene): Promise<void> {
  const dir = '/srv/spare/disks';
  for (const host of cluster.hosts) await host.run(['mkdir', dir]);
  await cluster.skein('storage', 'pool', 'add', 'spare', '--dir', dir);
  // At this rate the copy would take minutes.
  const move = ['disk', 'move', guest.name, '0', '--pool', 'spare', '--rate-limit', '1m', '--submit'];
  const job = (await cluster.skein(...move)).match(/\d+/g)!.at(-1)!;
  const isCopying = async () => Number.parseInt(await primary.run(['du', '-sm', dir]), 10) > 8;
  await until('the copy to begin', isCopying, slow_ms, 1_000);
  primary.setStorageFrozen(true, 'spare');
  try {
    await cluster.shows('job', job, { status: 'error' });
    assert.match(await cluster.skein('job', 'info', job), /has\s+not\s+answered/);
    await client.commits();
    await cluster.shows('instance', guest.name, { status: 'running', pnode: primary.name });
  } finally {
    primary.setStorageFrozen(false, 'spare');
  }
  for (const host of [primary, secondary]) {
    const isEmpty = async () => (await host.run(['find', dir, '-type', 'f', '-size', '+1M'])) === '';
    await until(`${host.name} to delete the unfinished copy`, isEmpty, slow_ms, 1_000);
  }
  await cluster.protects(guest.name);
  await cluster.skein('storage', 'pool', 'remove', 'spare');
}

async function rebootPrimary({ cluster, guest, primary }: Scene): Promise<void> {
  await reboot(primary);
  // The guest has migrated away, and returns by itself.
  await cluster.shows('instance', guest.name, { pnode: primary.name });
}

const cutPowerOf =
  (role: Role) =>
  (scene: Scene): Promise<void> =>
    withoutPower(scene[role], async () => {
      await scene.cluster.hasLost(scene[role]);
      // The database must work again without that host.
      await scene.client.commits();
    });

/**
 * Writes to new blocks of the guest's disk. Commits mostly overwrite blocks that the sparse disk already has,
 * so they could take long to hit a full host.
 */
const writeNewBlocks = (guest: Guest): Promise<string> =>
  guest.run(['sh', '-c', 'dd if=/dev/urandom of="$(mktemp -p /var/tmp)" bs=1M count=16 conv=fsync']);

/**
 * Asserts that the replica is sparse. Without holes it never needs more space, so filling the host would have
 * no effect.
 */
async function assertSparse(host: SystemdHost, guest: Guest): Promise<void> {
  const du = await host.run([
    'du',
    '--summarize',
    '--block-size=1M',
    `/srv/skein/file-storage/${guest.name}`,
  ]);
  const used_mib = Number.parseInt(du, 10);
  assert.ok(used_mib < 900, `the replica on ${host.name} takes ${used_mib} MiB, expected a sparse file`);
}

async function fillPrimary({ cluster, guest, client, primary, secondary }: Scene): Promise<void> {
  await assertSparse(primary, guest);
  const full = Promise.withResolvers<void>();
  await Promise.all([
    full.promise.then(() => writeNewBlocks(guest)),
    withFullStorage(primary, async () => {
      full.resolve();
      await cluster.shows('instance', guest.name, { status: 'running', pnode: secondary.name });
      await client.commits();
    }),
  ]);
}

async function fillSecondary({ cluster, guest, client, secondary }: Scene): Promise<void> {
  await assertSparse(secondary, guest);
  await withFullStorage(secondary, async () => {
    await writeNewBlocks(guest);
    await cluster.shows('instance', guest.name, {
      mirror: `behind on ${secondary.name}: no space left on device`,
    });
    await client.commits();
  });
}

async function failPrimary({ cluster, guest, client, primary, secondary }: Scene): Promise<void> {
  primary.failStorage();
  await cluster.shows('instance', guest.name, { pnode: secondary.name, status: 'running' });
  await client.commits();
  // The reboot mounts the failed file system again.
  await reboot(primary);
}

async function hangPrimary({ cluster, guest, client, primary, secondary }: Scene): Promise<void> {
  primary.setStorageFrozen(true);
  try {
    await cluster.shows('instance', guest.name, { pnode: secondary.name, status: 'running' });
    await client.commits();
  } finally {
    primary.setStorageFrozen(false);
  }
}

/**
 * Longer than the failover timeout, so that a cluster without leases would have paused or moved the guest.
 */
const outage_ms = 40_000;

async function loseManagementSwitch({ cluster, guest, client, primary, third }: Scene): Promise<void> {
  await withManagementNetwork(cluster, async (setFailed) => {
    setFailed(true);
    await Promise.all([sleep(outage_ms), cluster.hasOnlyProblem('path-failing/primary-network')]);
    await client.commits();
    await cluster.shows('instance', guest.name, {
      status: 'running',
      pnode: primary.name,
      mirror: 'in sync',
    });
    await cluster.shows('node', third.name, { flags: 'leader' });
    setFailed(false);
    await cluster.protects(guest.name);
  });
}

async function flapGuestLink({ cluster, guest, client, primary, secondary }: Scene): Promise<void> {
  await withOwnHostLinks(cluster.hosts, async () => {
    await client.commits();
    await withFlappingLink(primary, async () => {
      await cluster.shows('instance', guest.name, { status: 'running', pnode: secondary.name });
      await client.commits();
    });
  });
}

export const events: readonly Event[] = [
  { name: 'migration', leader: 'third', connection: 'survives', happen: migrate },
  { name: 'backup and restore', leader: 'third', connection: 'survives', happen: backUpAndRestore },
  { name: 'growth of the disk', leader: 'third', connection: 'survives', happen: growDisk },
  { name: 'move to another pool', leader: 'third', connection: 'survives', happen: moveDisk },
  { name: 'move to a pool that hangs', leader: 'third', connection: 'survives', happen: moveToHungPool },
  { name: 'reboot of the primary', leader: 'primary', connection: 'survives', happen: rebootPrimary },
  {
    name: 'reboot of the secondary',
    leader: 'third',
    connection: 'survives',
    happen: ({ secondary }) => reboot(secondary),
  },
  {
    name: 'reboot of the third host',
    leader: 'third',
    connection: 'survives',
    happen: ({ third }) => reboot(third),
  },
  {
    name: 'power cut of the primary',
    leader: 'primary',
    connection: 'breaks',
    happen: cutPowerOf('primary'),
  },
  {
    name: 'power cut of the secondary',
    leader: 'secondary',
    connection: 'survives',
    happen: cutPowerOf('secondary'),
  },
  {
    name: 'power cut of the third host',
    leader: 'third',
    connection: 'survives',
    happen: cutPowerOf('third'),
  },
  {
    name: 'no agent on the primary for 15 s',
    leader: 'primary',
    connection: 'survives',
    happen: ({ primary }) => withoutAgents([primary], 1, 15_000),
  },
  {
    name: 'no agent on any host for 2 min',
    leader: 'third',
    connection: 'survives',
    happen: ({ cluster }) => withoutAgents(cluster.hosts, 70, 120_000),
  },
  {
    name: 'restart of networking on the primary',
    leader: 'primary',
    connection: 'survives',
    happen: ({ primary }) => restartNetworking(primary),
  },
  {
    name: 'loss of the management switch',
    leader: 'third',
    connection: 'survives',
    happen: loseManagementSwitch,
  },
  { name: 'full disk on the primary', leader: 'third', connection: 'survives', happen: fillPrimary },
  { name: 'full disk on the secondary', leader: 'third', connection: 'survives', happen: fillSecondary },
  { name: 'failed disk on the primary', leader: 'third', connection: 'survives', happen: failPrimary },
  { name: 'hung disk on the primary', leader: 'third', connection: 'breaks', happen: hangPrimary },
  // The problem ends five minutes after the last outage, and the host remembers it for another five.
  {
    name: 'flapping guest link on the primary',
    leader: 'third',
    connection: 'survives',
    happen: flapGuestLink,
  },
];
