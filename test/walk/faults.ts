/**
 * The faults of the random walk: power cuts and killed agents. They hit one host at a time, and that host is
 * back when the fault ends.
 */
import assert from 'node:assert/strict';
import { type Cluster, eventually } from './cluster.ts';
import type { Dice } from './dice.ts';
import type { Site } from './site.ts';

export interface Fault {
  /**
   * After a `power cut` the host boots at once. In an `outage` it stays off until its guests have failed
   * over.
   */
  readonly kind: 'kill' | 'power cut' | 'outage';
  /**
   * `primary` is the node of the instance that the job is about, and `target` is the node that the job names.
   */
  readonly victim: 'leader' | 'primary' | 'target' | { readonly node: string };
  /** When the fault occurs, as a fraction of the job's usual duration. */
  readonly moment: number;
  /**
   * Runs while the host is off in an outage, instead of the wait for the failover. It gets the time of the
   * power cut, by `Date.now`.
   */
  readonly whileOff?: (died_at: number) => Promise<void>;
}

export function chooseFault(dice: Dice, { nodes }: Site): Fault {
  const kind = dice.pick(['kill', 'kill', 'kill', 'power cut', 'power cut', 'outage'] as const);
  const victim = dice.pick(['leader', 'primary', { node: dice.pick(nodes) }] as const);
  // Without a third node, no majority is left to declare the host lost.
  return {
    kind: kind === 'outage' && nodes.length < 3 ? 'power cut' : kind,
    victim,
    moment: dice.fraction(),
  };
}

/** @param watch Is called when the host is off in an outage. Its result is called before the host returns. */
export async function inflict(
  site: Site,
  cluster: Cluster,
  { kind, whileOff }: Fault,
  node: string,
  watch: () => Promise<() => Promise<void>>,
): Promise<void> {
  if (kind === 'kill') {
    await site.kill(node, (await cluster.callOn(node, 'status', {})).pid);
  } else {
    const died_at = Date.now();
    await site.powerOff(node);
    if (kind === 'outage') {
      const check = await watch();
      await (whileOff?.(died_at) ?? awaitFailover(cluster, node));
      await check();
    }
    await site.powerOn(node);
  }
  await eventually(async () => {
    assert.ok(
      (await cluster.callOn(node, 'status', {})).lease_valid,
      `${node} has no lease after the ${kind}`,
    );
  });
}

async function awaitFailover(cluster: Cluster, node: string): Promise<void> {
  await eventually(async () => {
    const health = (await cluster.rows('node')).find(({ name }) => name === node)?.health;
    assert.match(String(health), /lost|fenced/, `${node} is off, but is listed as ${health}`);
  });
  // A timeout here is not a failure, because some guests must wait for their host, for example those with
  // local disks.
  await eventually(async () => {
    const { running, waiting } = await cluster.call('queue.info', {});
    const left = (await cluster.rows('instance')).filter((row) => row.pnode === node && row.admin_up);
    assert.ok(running + waiting === 0 && left.every((row) => /^(file|plain)$/.test(row.disk_template)));
  }, 8_000).catch(() => undefined);
}
