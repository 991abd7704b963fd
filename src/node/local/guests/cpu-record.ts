/**
 * Records in the configuration which CPU models this node supports, and keeps that record up to date. A guest
 * with `cpu_type=common` gets a model that all nodes of its group support.
 */
import type { StateView } from '../../../config/api.ts';
import { type Command, levelHasCommand } from '../../../config/commands.ts';
import type { CpuSupport } from '../../../config/model.ts';
import type { Env } from '../../../runtime/env.ts';
import type { Drivers } from '../../base/host/drivers.ts';

export interface CpuRecordDeps {
  readonly env: Pick<Env, 'log' | 'now_ms' | 'wall_s'>;
  readonly state: Pick<StateView, 'get'>;
  readonly drivers: Pick<Drivers, 'hypervisors'>;
  readonly node_uuid: string;
  /** Returns whether this node's copy of the configuration is up to date. */
  isCurrent(): boolean;
  propose(command: Command): Promise<void>;
}

/** The driver remembers its answer until QEMU is replaced, so a check is cheap. */
const check_interval_ms = 2_000;
const retry_interval_ms = 30_000;

const textOf = (all: readonly CpuSupport[] = []): string =>
  JSON.stringify(all.map(({ accel, vendor, models, flags }) => [accel, vendor, models, flags]));

/**
 * Returns a function to call whenever this node has renewed its lease with the leader. The function updates
 * the record in the background if a check is due.
 */
export function createCpuRecord({ env, state, drivers, node_uuid, ...deps }: CpuRecordDeps): () => void {
  let next_ms = 0;

  async function refresh(ask: () => Promise<readonly CpuSupport[] | undefined>): Promise<void> {
    const cpu_support = await ask();
    const node = state.get('nodes', node_uuid);
    if (!cpu_support || !node || textOf(node.cpu_support) === textOf(cpu_support)) return;
    await deps.propose({ type: 'node-cpus', time: env.wall_s(), uuid: node_uuid, cpu_support });
  }

  return () => {
    const cluster = state.get('cluster', 'cluster');
    if (env.now_ms() < next_ms || !cluster || !levelHasCommand(cluster.feature_level, 'node-cpus')) return;
    const ask = cluster.enabled_hypervisors
      .map((name) => drivers.hypervisors.get(name)?.cpuSupport)
      .find(Boolean);
    if (ask === undefined || !deps.isCurrent()) return;
    next_ms = Number.POSITIVE_INFINITY;
    refresh(ask).then(
      () => {
        next_ms = env.now_ms() + check_interval_ms;
      },
      (error: Error) => {
        next_ms = env.now_ms() + retry_interval_ms;
        env.log('info', 'cannot record the CPU models of this host yet', { error: error.message });
      },
    );
  };
}
