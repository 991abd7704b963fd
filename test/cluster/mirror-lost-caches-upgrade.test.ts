/**
 * The rounds of mirror-lost-caches.test.ts during an upgrade from a release whose mirrors forward no flushes.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { no_volatile_disk } from '../volatile-disk/volatile-disk.ts';
import { VolatileCluster } from './lost-caches/cluster.ts';
import { type Kind, runRound } from './lost-caches/rounds.ts';
import { guestProcesses } from './support-guest.ts';
import { whyNoRelease } from './support-old-keeper.ts';
import { installCheckout, raiseLevel, restartAgent, withReleasedLab } from './support-upgrade.ts';

const release = '75c3c8e6';
const options = { skip: no_volatile_disk || whyNoRelease(release), timeout: 600_000 };

test('no durable write is lost between hosts of different versions', options, async (t) => {
  const { lab, installation } = await withReleasedLab(t, release);
  const cluster = new VolatileCluster(lab);
  cluster.installations.set('n2', installation);
  await cluster.setUp(t);
  const runOn = async (primary: string, ...kinds: readonly Kind[]): Promise<void> => {
    for (const kind of kinds) {
      await cluster.gatherOn(primary);
      await runRound(cluster, kind);
    }
  };
  const guestPids = () => cluster.writers.map(({ name }) => guestProcesses(lab, name)[0]!.pid);

  // First the secondary runs the release, and then the primary.
  await runOn('n3', 'secondary', 'failed-sync', 'gate-and-secondary', 'both');
  await runOn('n2', 'both', 'secondary', 'failed-sync', 'gate-and-secondary');

  const started_by_release = guestPids();
  installCheckout(installation);
  for (const name of ['n2', 'n1']) await restartAgent(lab, name);
  await raiseLevel(lab);
  // The gate of the release runs until the second of these rounds kills it.
  await runOn('n2', 'secondary', 'gate-and-secondary', 'secondary', 'failed-sync');
  assert.deepEqual(guestPids(), started_by_release);
  await runOn('n2', 'after-migration');
});

test(
  'no durable write is lost if a new guest forwards flushes while its secondary has an old gate',
  options,
  async (t) => {
    const { lab, installation } = await withReleasedLab(t, release);
    const cluster = new VolatileCluster(lab);
    cluster.installations.set('n3', installation);
    await cluster.setUp(t);
    installCheckout(installation);
    for (const name of ['n3', 'n1']) await restartAgent(lab, name);
    await raiseLevel(lab);
    // The first round restarts the guests, and the third one replaces the old gate.
    for (const kind of ['primary', 'failed-sync', 'secondary', 'secondary'] as const)
      await runRound(cluster, kind);
  },
);
