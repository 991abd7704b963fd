/** Oracle O37: an instance has at most one unfinished repair job, apart from one that is being canceled. */
import type { StateView } from '../../../src/config/api.ts';
import { meta_key } from '../../../src/config/keys.ts';
import type { SimCluster } from '../cluster.ts';

export class RepairJobOracle {
  readonly #cluster: SimCluster;
  #next_job = 0;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
  }

  /** Call it whenever a leader has applied entries. Only a new job can break the rule. */
  look(state: StateView): void {
    const first_new = this.#next_job;
    this.#next_job = state.get('meta', meta_key)?.next_job ?? 0;
    if (this.#next_job === first_new) return;
    const seen = new Map<string, string>();
    for (const { id, ops, cancel_requested } of state.find('jobs', 'open')) {
      const input = ops[0]?.input;
      if (!input?.['skein_repair'] || input['instance_name'] === undefined) continue;
      if (id >= first_new) this.#cluster.marks.hit('repair job checked');
      const [name, job] = [input['instance_name'], `${id} ${input.OP_ID}`];
      const key = `${name} ${Boolean(cancel_requested)}`;
      if (seen.has(key)) this.#cluster.fail(`O37: ${name} has the repair jobs ${seen.get(key)} and ${job}`);
      seen.set(key, job);
    }
  }
}
