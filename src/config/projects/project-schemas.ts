/** The schemas of projects, as they appear in commands (docs/guide/projects.md). */

import * as z from 'zod';
import { deviceGrants } from '../devices/device-schemas.ts';
import * as is from '../field-schemas.ts';
import type { Infer } from '../table-schema.ts';

export const projectName = z
  .string()
  .regex(/^[a-z0-9][a-z0-9-]{0,62}$/, 'expected at most 63 characters: a-z, 0-9 and -');

/** Each role includes those before it. */
export const role = z.enum(['viewer', 'operator', 'admin']);
export type Role = Infer<typeof role>;

/** Memory and disk space are in MiB. A resource that is absent has no limit. */
export const quota = z.strictObject({
  instances: z.exactOptional(is.count),
  vcpus: z.exactOptional(is.count),
  memory: z.exactOptional(is.count),
  disk: z.exactOptional(is.count),
  addresses: z.exactOptional(is.count),
});
export type Quota = Infer<typeof quota>;
export type Usage = Required<Quota>;

/** The quota in MiB of each storage pool that is granted, by its name. Null means no limit. */
export const poolGrants = z.record(is.name, z.nullable(is.count));

export const backupLimits = z.strictObject({
  schedules: is.count,
  runs_per_day: is.ordinal,
  min_keep: is.ordinal,
  max_keep: is.ordinal,
});

export const max_grants = 256;

export const grant = z.strictObject({
  /**
   * `user:NAME` for a local user, or `group:REALM:NAME` for a group of users from an LDAP or OpenID Connect
   * login source.
   */
  member: z.string().min(1).max(600),
  role,
});

export const project = z.strictObject({
  /**
   * Jobs, backups and audit records outlive a project. They refer to it by this UUID, so that a later project
   * with the same name cannot read them.
   */
  uuid: is.id,
  name: projectName,
  description: is.text,
  quota,
  /** The UUIDs of the networks that its instances may use. */
  networks: z.array(is.id).max(256),
  /** The UUIDs of the node groups that its instances may be placed in. Null allows all. */
  groups: z.nullable(z.array(is.id).max(256)),
  /** The names of the backup targets that the project's users may use. */
  backup_targets: z.array(is.name).max(64),
  /** Undefined while the project has the default limits (see backup-limits.ts). */
  backup_limits: z.exactOptional(backupLimits),
  /** Undefined if there are none. The default pools need no grant, but may have a quota. */
  pools: z.exactOptional(poolGrants),
  /** Undefined if no device pool is granted. */
  device_pools: z.exactOptional(deviceGrants),
  grants: z.array(grant).max(max_grants),
});
