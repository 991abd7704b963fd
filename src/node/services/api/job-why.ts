/** Describes the steps that a running job is waiting for, which helps when it seems to hang. Pure. */
import type { StateView } from '../../../config/api.ts';

/** Returns a text such as `running: "start" on node n3`, or null if the job has no open step. */
export function stepsUnderWay(state: StateView, job: number): string | null {
  const open = state.list('steps').filter((step) => step.job === job && step.status === 'open');
  if (open.length === 0) return null;
  const shown = open.map(({ name, node }) => {
    if (node === '') return `"${name}"`;
    const where = state.get('nodes', node);
    const health = where === undefined || where.health === 'member' ? '' : `, which is ${where.health}`;
    return `"${name}" on node ${where?.name ?? node}${health}`;
  });
  return `running: ${shown.join('; ')}`;
}
