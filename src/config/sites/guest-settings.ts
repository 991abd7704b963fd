/**
 * What a recovery point needs beyond a backup: the settings that its instance only inherits from its own
 * cluster. Pure.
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
  /** For a NIC that is in no network. */
  link: is.text,
  /** These two include what it gets from its network. */
  groups: z.array(is.name).max(32),
  source_check: z.boolean(),
});

export const guest_settings = z.object({
  hvparams: is.params,
  beparams: is.params,
  /** Its name. */
  project: z.nullable(is.name),
  nics: z.array(guestNic).max(64),
});

export type GuestSettings = Immutable<z.infer<typeof guest_settings>>;

export function guestSettings(state: Pick<TableReader, 'get'>, instance: Instance): GuestSettings {
  const cluster = state.get('cluster', cluster_key)!;
  return {
    hvparams: fillHvParams(cluster, instance),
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
