/** Formats a maintenance plan as text, with one line for each step. */
import { counted } from '../../text/quantities.ts';
import type { MaintenanceAction, MaintenancePlan } from './maintenance-plan.ts';

/** Returns the lines without newline characters. */
export function maintenanceLines(plan: MaintenancePlan): readonly string[] {
  const lines = [`before: ${load(plan.before)}`];
  plan.groups.forEach(({ nodes, steps, seconds }, at) => {
    const names = nodes.map(({ name }) => name).join(', ');
    lines.push(`group ${at + 1} of ${plan.groups.length}: ${names}, about ${duration(seconds)}`);
    for (const step of steps) {
      const notes = [
        ...(step.mib > 0 ? [`${step.mib} MiB`] : []),
        ...(step.seconds > 0 ? [duration(step.seconds)] : []),
        ...(step.down_s > 0 ? [`down for ${duration(step.down_s)}`] : []),
        load(step.load),
      ];
      lines.push(`  ${described(step.action)}: ${notes.join(', ')}`);
      if (step.why !== null) lines.push(`    ${step.why}`);
    }
  });
  lines.push(
    `total: about ${duration(plan.seconds)}, ${plan.mib} MiB over the network, combined instance downtime ${duration(plan.down_s)}`,
  );
  return lines;
}

function described(action: MaintenanceAction): string {
  switch (action.kind) {
    case 'migrate':
    case 'failover':
    case 'copy':
    case 'replace-secondary':
      return `${action.kind} ${action.instance.name} ${action.from.name} -> ${action.to.name}`;
    case 'stop':
    case 'start':
      return `${action.kind} ${action.instance.name} on ${action.node.name}`;
    default:
      return `${action.kind} ${action.node.name}`;
  }
}

function load({ score, n1_failures }: MaintenancePlan['before']): string {
  const shown = score === null ? 'no node is online' : `score ${score.toFixed(8)}`;
  return n1_failures === 0 ? shown : `${shown}, ${counted(n1_failures, 'node')} not N+1 redundant`;
}

function duration(seconds: number): string {
  const whole = Math.round(seconds);
  if (whole < 90) return `${whole} s`;
  const minutes = Math.round(seconds / 60);
  return minutes < 90 ? `${minutes} min` : `${Math.floor(minutes / 60)} h ${minutes % 60} min`;
}
