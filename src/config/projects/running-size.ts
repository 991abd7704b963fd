/**
 * Tracks the size of an instance that counts toward its project's quota. A running guest may keep its vCPUs
 * and memory when they are lowered in the configuration, so the old size counts until the guest stops.
 */

import * as is from '../field-schemas.ts';
import type { Cluster, Instance } from '../model.ts';
import { fillBeParams } from '../params.ts';
import { command } from '../store/declare-command.ts';

export function countedSize(cluster: Cluster, instance: Instance): NonNullable<Instance['running_size']> {
  const configured = fillBeParams(cluster, instance);
  const { vcpus, maxmem } = instance.running_size ?? configured;
  return { vcpus: Math.max(vcpus, configured.vcpus), maxmem: Math.max(maxmem, configured.maxmem) };
}

export function withRunningSize(cluster: Cluster, before: Instance, after: Instance): Instance {
  if (before.project === undefined || before.admin_state !== 'up') return after;
  const [had, has] = [countedSize(cluster, before), countedSize(cluster, after)];
  return has.vcpus < had.vcpus || has.maxmem < had.maxmem ? { ...after, running_size: had } : after;
}

/** Records that the instance's guest has stopped, so that its old size no longer counts toward the quota. */
export const running_size_release = command({
  level: 4,
  fields: { uuid: is.id },
  apply(draft, { uuid }): void {
    const { running_size: _released, ...instance } = draft.instance(uuid);
    draft.put('instances', uuid, instance);
  },
});
