/**
 * Defines the test that mirrored disks keep every flushed write when their hosts lose all unsynced data
 * (docs/internals/testing.md).
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { no_volatile_disk } from '../../volatile-disk/volatile-disk.ts';
import { Dice } from '../../walk/dice.ts';
import { cli, patience_ms, withLab } from '../support.ts';
import { withReleasedLab } from '../support-upgrade.ts';
import { VolatileCluster } from './cluster.ts';
import { type Kind, kinds, runRound } from './rounds.ts';

interface Options {
  /** The reason to skip the test, or false. */
  readonly skip?: string | false;
  /** If set, the test runs only these kinds of rounds, and omits the final failover. */
  readonly only?: readonly Kind[];
}

export function testLostCaches({ skip = false, only }: Options = {}): void {
  const chosen = (process.env.SKEIN_CACHE_KINDS?.split(',') ?? only ?? kinds) as readonly Kind[];
  const rounds = Number(process.env.SKEIN_CACHE_ROUNDS ?? chosen.length);

  test(`no durable write is lost in ${rounds} rounds of lost caches`, {
    skip: no_volatile_disk || skip,
    timeout: (rounds + 4) * patience_ms,
  }, async (t) => {
    assert.ok(rounds >= 1, 'SKEIN_CACHE_ROUNDS: expected a positive number');
    assert.ok(
      chosen.every((kind) => kinds.includes(kind)),
      `SKEIN_CACHE_KINDS: expected some of ${kinds}`,
    );
    const release = process.env.SKEIN_CACHE_RELEASE;
    const released = release ? await withReleasedLab(t, release) : null;
    const lab = released?.lab ?? (await withLab(t, { hypervisor: 'kvm', lease: 'default' }));
    const cluster = new VolatileCluster(lab);
    // n2 keeps booting the old release, which the leader also runs, while n3 boots from this checkout.
    if (released) cluster.installations.set('n2', released.installation);
    cluster.must_cache = true;
    await cluster.setUp(t);
    // A new cluster must not report unverified replicas, however soon after a join it gets its first disks.
    assert.doesNotMatch(
      (await cli(cluster.lab, 'n1', ['cluster', 'verify'])).stdout,
      /have not been compared/,
    );
    const dice = new Dice(cluster.seed, 0);
    // Every kind has its turn before any is repeated.
    let left: readonly Kind[] = [];
    while (cluster.rounds < rounds) {
      if (left.length === 0) left = chosen;
      const kind = dice.pick(left);
      left = left.filter((other) => other !== kind);
      await runRound(cluster, kind);
    }
    if (only === undefined) await runRound(cluster, 'both-and-failover');
  });
}
