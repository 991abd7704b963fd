/** The devices and ports that an instance claims on its node, as placement sees them. Pure. */
import {
  claiming_parameters,
  claimText,
  type HostClaim,
  hostClaims,
  isOptional,
} from '../../config/hypervisors/host-claims.ts';
import type { Cluster } from '../../config/model.ts';
import { fillHvParam } from '../../config/params.ts';
import type { ChosenInstance } from '../placement-types.ts';

export function claimsOf(
  cluster: Cluster,
  { hypervisor, os = '', hvparams = {} }: ChosenInstance,
): readonly HostClaim[] {
  const given = claiming_parameters
    .map((name) => [name, fillHvParam(cluster, { hypervisor, os, hvparams }, name)])
    .filter(([, value]) => value);
  return given.length === 0 ? [] : hostClaims(Object.fromEntries(given));
}

/**
 * Returns the `claims` field of the record that describes an instance to placement. It lists the host devices
 * and ports that the instance needs in order to start. Returns an empty object if there are none.
 */
export function claimsField(
  cluster: Cluster,
  instance: ChosenInstance,
): { readonly claims?: readonly string[] } {
  const claims = claimsOf(cluster, instance).filter((claim) => !isOptional(claim));
  return claims.length === 0 ? {} : { claims: claims.map(claimText) };
}
