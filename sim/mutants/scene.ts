/**
 * The types and helpers that all scenes share. A scene is a short scripted test with a known outcome, used to
 * detect deliberate bugs in mutation testing (scenes.ts). Most start with a small group of Raft cores that
 * member 1 leads.
 */
import assert from 'node:assert/strict';
import type { MemberId } from '../../src/consensus/index.ts';
import { seededRandom, TestCluster } from '../../src/consensus/testing/cluster.ts';

/** @throws Error if the expected outcome does not occur. */
export type Scene = (seed: number) => void | Promise<void>;
export type Scenes = Readonly<Record<string, Scene>>;

/** The election timeout of the cores that `group` creates. */
export const election_ticks = 10;
export const patience = 8 * election_ticks;

export function group(seed: number, count: number): TestCluster {
  const ids = Array.from({ length: count }, (_, i) => i + 1);
  const cluster = new TestCluster(ids, { seed, options: { random: seededRandom(seed) } });
  cluster.elect(1);
  cluster.ticks(3);
  return cluster;
}

export function stillLeads(cluster: TestCluster, id: MemberId, term: number): void {
  const status = cluster.status(id);
  assert.deepEqual(
    { role: status.role, term: status.term },
    { role: 'leader', term },
    'a lead that nothing was wrong with',
  );
}
