/**
 * Tracks the disks that jobs have knowingly left behind. A disk conversion or a removal does not wait for a
 * node that is down. Below feature level 6, it warns that the old disks remain there, and leaves them to the
 * administrator (src/ops/opcodes/disk/former-disks.ts). The check that nothing is left over (oracle O12)
 * accepts exactly those files on that node.
 */
import type { StateView } from '../../../src/config/api.ts';
import { levelHas } from '../../../src/config/levels.ts';
import type { NodeVerbs } from '../../../src/ops/verbs/node-verbs.ts';

export class ReportedOrphans {
  readonly #files = new Set<string>();

  /**
   * Records the disks that were left on lost nodes. Call this for each entry that a leader applies, because
   * steps are deleted when their job ends.
   */
  look(state: StateView): void {
    if (levelHas(state.get('cluster', 'cluster')?.feature_level ?? 1, 'a removal that waits for a dead host'))
      return;
    for (const { status, verb, name, node, args } of state.list('steps')) {
      if (status !== 'node-lost' || verb !== 'disk.discard' || !name.includes('announce-')) continue;
      for (const { spec } of (args as NodeVerbs['disk.discard']['args']).disks)
        for (const key of [spec.logical_id[1], spec.uuid])
          this.#files.add(`${state.get('nodes', node)?.name} ${key}`);
    }
  }

  /** @param path The path of a file, or the UUID of a DRBD disk. */
  has(host: string, path: string): boolean {
    return this.#files.has(`${host} ${path}`);
  }
}
