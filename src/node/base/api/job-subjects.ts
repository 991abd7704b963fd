/**
 * Pure functions that find the object on which a job operates. Unlike Ganeti's job summaries, they cover
 * every kind of object.
 */

import type { StateView } from '../../../config/api.ts';
import { name_source } from '../../../config/jobs/reason-trail.ts';
import type { Job, OpInput } from '../../../config/model.ts';

/** An opcode's object is named by the first of these parameters that is set. */
const subject_params = [
  'instance_name',
  'instance_uuid',
  'image_name',
  'project_name',
  'pool_name',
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
 * Returns an entry that records the name of the job's object in the job's reason trail (Ganeti's record of
 * who requested a job and why). The permission check replaces names with UUIDs, so the name would otherwise
 * be lost when the object is deleted.
 */
export function nameEntry(state: StateView, input: OpInput | undefined, time_ns: number): Job['reason'] {
  const uuid = (input && subjectOf(input)) ?? '';
  const found = named_tables.map((table) => state.get(table, uuid)).find(Boolean);
  return found ? [[name_source, `${uuid} ${found.name}`, time_ns]] : [];
}
