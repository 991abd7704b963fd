/** Measures the cost of an idle node: the memory and processor time of all its processes, for each role. */
import type { Lab } from '../cli/lab/lab.ts';
import { sleep } from './clock.ts';
import type { BenchContext, Figure, Goal } from './figure.ts';
import { measureSeries } from './measure.ts';
import { measureNodes } from './node-cost.ts';
import { withLab } from './skein-lab.ts';

/**
 * The wait before measuring. After start-up, garbage is collected, code is compiled and the voters are
 * chosen.
 */
const rest_s = 90;

const below = (value: number): Goal => ({ kind: 'below', value });

export interface IdleGoals {
  /** The goal for the leader, in percent of one core. */
  readonly leader_cpu: number;
  /**
   * The memory goal. It is null in a small lab, where too few processes share the pages of the Node.js
   * binary.
   */
  readonly pss_mib: number | null;
}

/**
 * Measures all nodes of a lab at rest, and reports the leader, the other voters and the non-voters under
 * `prefix`.
 */
export async function reportIdle(
  context: Pick<BenchContext, 'emit'>,
  prefix: string,
  lab: Lab,
  seconds: number,
  goals: IdleGoals,
): Promise<void> {
  const { rows } = await lab.nodes[0]!.call('query', { resource: 'node', fields: ['name', 'role'] });
  const roles = new Map(rows.map((row) => [row.name, row.role]));
  const cpu = (who: string, goal: number) =>
    measureSeries(context, `${prefix}/CPU of ${who}`, '%', below(goal));
  const [leader, voters, others] = [
    cpu('the leader', goals.leader_cpu),
    cpu('a voter', 1),
    cpu('a non-voter', 0.4),
  ];
  const memory_goal = goals.pss_mib === null ? null : below(goals.pss_mib);
  const memory = measureSeries(context, `${prefix}/PSS of a node`, 'MiB', memory_goal);
  for (const { node, cpu_percent, pss_mib } of await measureNodes(lab.nodes, seconds)) {
    const role = roles.get(node.name);
    (role === 'M' ? leader : role === 'C' ? voters : others).add(cpu_percent);
    memory.add(pss_mib);
  }
  for (const series of [leader, voters, others])
    if (series.values.length > 0) series.emit(`of one core, over ${seconds} s`);
  memory.emit('keeper, agent and helpers');
}

export const idle: Figure = {
  name: 'idle',
  summary: 'memory and processor time of a node with nothing to do, in clusters of three and seven nodes',
  root: false,
  needs: [],
  async run(context) {
    for (const nodes of [3, 7]) {
      const measure = async (lab: Lab): Promise<void> => {
        await sleep((context.quick ? 5 : rest_s) * 1000);
        await reportIdle(context, `idle/${nodes} nodes`, lab, context.quick ? 10 : 60, {
          leader_cpu: 1,
          pss_mib: null,
        });
      };
      await withLab(measure, 'fake', undefined, nodes);
    }
  },
};
