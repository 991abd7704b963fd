/** Waits until the cluster has finished what a job or a fault has begun. */
import assert from 'node:assert/strict';
import { type Cluster, eventually, type View } from '../cluster.ts';

export interface Calm {
  /** If true, also wait until every host that was lost accepts instances again. */
  readonly all_healthy?: boolean;
  /**
   * If true, also wait until the replicas of stopped instances are in sync. Within a step this is not set, so
   * that the next job runs during their resync.
   */
  readonly all_in_sync?: boolean;
}

export function settle(cluster: Cluster, { all_healthy, all_in_sync }: Calm = {}): Promise<View> {
  const healths = all_healthy ? ['member'] : ['member', 'returning'];
  return eventually(async () => {
    const { running, waiting } = await cluster.call('queue.info', {});
    assert.ok(running + waiting === 0, `${running} jobs still run, and ${waiting} wait`);
    const view = await cluster.view();
    for (const { name, health } of view.node) assert.ok(healths.includes(health), `${name} stays ${health}`);
    for (const { name, status, admin_up, snodes, mirror } of view.instance) {
      assert.ok(status === (admin_up ? 'running' : 'ADMIN_down'), `${name} stays ${status}`);
      if (snodes.length > 0 && (admin_up || all_in_sync))
        assert.ok(mirror === 'in sync', `the replica of ${name} stays ${mirror}`);
    }
    for (const { name, status } of view.snapshot)
      assert.ok(status === 'ready', `snapshot ${name} stays ${status}`);
    return view;
  });
}
