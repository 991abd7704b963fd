/** The symptom of a guest on a host that reports a fault (docs/reference/repair.md, "Degraded nodes"). */
import { ailingNodes } from '../../../../../config/ha/degraded.ts';
import { calmMs } from '../../observe.ts';
import { migrate, type Subject, type Symptom } from '../symptom.ts';

/**
 * By this multiple of `calmMs`, the other hosts should have checked themselves too, so a fault that affects
 * all of them is noticed before any guest moves.
 */
const calms_until_evacuation = 2;

export function degradedHost({ world, owner, is_observed, is_reported_down }: Subject): Symptom | null {
  // A planned shutdown moves the guests itself.
  if (owner.ailing === undefined || owner.returns !== undefined || !is_observed || is_reported_down)
    return null;
  if (!ailingNodes(world.nodes).has(owner.uuid)) return null;
  return {
    cause: 'degraded',
    text: `node ${owner.name} is degraded: ${owner.ailing.text}`,
    harm: 'at-risk',
    remedies: [{ ...migrate(), after_ms: calms_until_evacuation * calmMs(world.ha), is_serial: true }],
    retry: { first_ms: 60_000, last_ms: 3_600_000 },
  };
}
