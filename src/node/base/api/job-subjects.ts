/** The objects that jobs are about. Unlike Ganeti's summaries, this covers every kind of object. Pure. */

import type { StateView } from '../../../config/api.ts';
import { name_source } from '../../../config/jobs/reason-trail.ts';
import type { Job, OpInput } from '../../../config/model.ts';

/** The first of these parameters that an opcode has names its object. */
const subject_params = [
  'instance_name',
  'instance_uuid',
  'image_name',
  'project_name',
  'firewall_name',
  'rule_name',
  'site_name',
  'schedule_name',
  'target',
  'node_name',
  'node_uuid',
  'network_name',
  'group_name',
  'disk',
  'name',
] as const;

const named_tables = ['instances', 'nodes', 'networks', 'groups'] as const;

export function subjectOf(input: OpInput): string | null {
  return (
    subject_params
      .map((key) => input[key])
      .find((value): value is string => typeof value === 'string' && value !== '') ?? null
  );
}

/**
 * The check of rights replaces names with UUIDs. This entry of the reason trail keeps the name for when the
 * object is gone.
 */
export function nameEntry(state: StateView, input: OpInput | undefined, time_ns: number): Job['reason'] {
  const uuid = (input && subjectOf(input)) ?? '';
  const found = named_tables.map((table) => state.get(table, uuid)).find(Boolean);
  return found ? [[name_source, `${uuid} ${found.name}`, time_ns]] : [];
}
