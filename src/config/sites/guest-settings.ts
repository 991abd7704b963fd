/**
 * Collects the settings that must be sent with a backup when an instance is replicated to another cluster.
 * These are the settings that the instance inherits from its own cluster, which the other one would otherwise
 * not know. The functions have no side effects.
 */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { missingGroups, nicFilter } from '../firewall/nic-filter.ts';
import { nic } from '../instances/instance-schemas.ts';
import { cluster_key } from '../keys.ts';
import type { Instance } from '../model.ts';
import { fillBeParams, fillHvParams, fillNicParams } from '../params.ts';
import type { TableReader } from '../store/table-reader.ts';
import type { Immutable } from '../table-schema.ts';

const guestNic = z.object({
  slot: nic.shape.slot,
  /** The effective link, which is used if the NIC is in no network. */
  link: is.text,
  /** `groups` and `source_check` include what the NIC inherits from its network. */
  groups: z.array(is.name).max(32),
  source_check: z.boolean(),
});

export const guest_settings = z.object({
  hvparams: is.params,
  /** The sender's level, which tells a removed parameter from one that it cannot have. Absent up to 0.2.0. */
  feature_level: z.exactOptional(is.ordinal),
  beparams: is.params,
  /** The name of the instance's project, or null. */
  project: z.nullable(is.name),
  nics: z.array(guestNic).max(64),
});

export type GuestSettings = Immutable<z.infer<typeof guest_settings>>;

export function guestSettings(state: Pick<TableReader, 'get'>, instance: Instance): GuestSettings {
  const cluster = state.get('cluster', cluster_key)!;
  return {
    hvparams: fillHvParams(cluster, instance),
    feature_level: cluster.feature_level,
    beparams: { ...fillBeParams(cluster, instance) },
    project: instance.project ?? null,
    nics: instance.nics.map(({ slot, network, nicparams }) => {
      const { groups, source_check } = nicFilter({ nicparams }, state.get('networks', network ?? ''));
      const { link } = fillNicParams(cluster, { nicparams });
      return {
        ...(slot !== undefined && { slot }),
        link,
        groups: [...new Set([...groups, ...missingGroups({ nicparams })])],
        source_check,
      };
    }),
  };
}
