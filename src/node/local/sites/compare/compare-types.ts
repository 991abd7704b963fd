/**
 * The messages that two paired clusters (sites) exchange for `skein site compare`, and the types of its
 * result. The command finds the networks, security groups, projects and backup schedules that replicated
 * instances would lack at the other site.
 */

import * as z from 'zod';
import { backupSchedule } from '../../../../config/backups/backup-schedule.ts';
import * as is from '../../../../config/field-schemas.ts';
import { max_rules } from '../../../../config/firewall/group-rules.ts';
import type { OpInput } from '../../../../config/model.ts';
import {
  network_fields,
  no_route,
  ranges,
  service_changes,
} from '../../../../config/networks/network-schemas.ts';
import { projectName, quota } from '../../../../config/projects/project-schemas.ts';

const max_objects = 2_000;
const rules = z.array(is.text).max(max_rules);
const { name, network, gateway, network6, gateway6 } = network_fields;

/**
 * The objects that one site's replicated instances need at the other site. Parsing drops all unknown fields,
 * so that they cannot reach a job that copies the objects. The objects refer to each other by name.
 */
const needs = z.object({
  networks: z
    .array(
      z.object({
        name,
        network,
        gateway,
        network6,
        gateway6,
        /** A site that runs an earlier release omits this field. */
        no_route,
        overlay: z.boolean(),
        reserved: ranges,
        services: z.object(service_changes),
      }),
    )
    .max(max_objects),
  groups: z
    .array(z.object({ name, project: z.nullable(projectName), allow: rules, drop: rules }))
    .max(max_objects),
  projects: z
    .array(z.object({ name: projectName, quota, networks: z.array(name).max(max_objects) }))
    .max(max_objects),
  schedules: z
    .array(
      z.object({
        ...backupSchedule.omit({ due: true, period_s: true }).shape,
        groups: z.array(name).max(64),
      }),
    )
    .max(max_objects),
});

export type Needs = z.infer<typeof needs>;

/**
 * An object that is missing or different at the receiving site. The sending site learns the names of the
 * settings that differ, but not their values.
 */
const difference = z.object({
  kind: z.enum(['network', 'security group', 'project', 'backup schedule']),
  /** The object's name at the sending site. */
  name,
  state: z.enum(['missing', 'different']),
  fields: z.array(name).max(32),
});

export type Difference = z.infer<typeof difference>;

export const compare_call = {
  params: z.object({ needs }),
  result: z.object({ needs, differences: z.array(difference).max(4 * max_objects) }),
};

/**
 * The order in which objects are copied. The objects of each stage refer only to objects that earlier stages
 * have created.
 */
export const stages = {
  project: 0,
  shared_group: 1,
  shared_rules: 2,
  group: 3,
  rules: 4,
  network: 5,
  rest: 6,
} as const;

export interface CopyStep {
  readonly stage: number;
  readonly op: OpInput;
}

export interface LocalDifference extends Difference {
  /** The values of `fields` at both sites. `here` is null if the object is missing at this site. */
  readonly values: readonly { readonly field: string; readonly here: unknown; readonly there: unknown }[];
  /** The opcodes that `--copy` submits to remove the difference. */
  readonly copy: readonly CopyStep[];
  /** What the administrator has to do by hand because `--copy` cannot do it, or null. */
  readonly note: string | null;
}

export interface SiteComparison {
  readonly name: string;
  /** Why the sites could not be compared, or null if they were. */
  readonly error: string | null;
  /**
   * The differences that affect this site's standbys, which are its stopped copies of the other site's
   * instances.
   */
  readonly here: readonly LocalDifference[];
  readonly there: readonly Difference[];
}
