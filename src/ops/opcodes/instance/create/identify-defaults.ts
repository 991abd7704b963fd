/**
 * Implements Ganeti's `identify_defaults`. Parameters that equal the inherited values are not stored on the
 * new instance, so they follow later changes to the cluster's defaults.
 */
import type { Cluster, Instance, Params } from '../../../../config/model.ts';
import { fillBeParams, fillHvParams, fillNicParams, fillOsParams } from '../../../../config/params.ts';

type Own = Pick<Instance, 'hypervisor' | 'os' | 'hvparams' | 'beparams' | 'osparams' | 'nics'>;

const differing = (own: Params, inherited: Params): Params =>
  Object.fromEntries(Object.entries(own).filter(([key, value]) => inherited[key] !== value));

/** Removes the parameters that equal their defaults. The effective values do not change. */
export function withoutDefaults(cluster: Cluster, own: Own): Own {
  const bare = { ...own, hvparams: {}, beparams: {}, osparams: {} };
  const nicparams = { ...fillNicParams(cluster, { nicparams: {} }) };
  // The defaults depend on the instance's own hardware profile.
  const { hardware_profile } = own.hvparams;
  const profile = differing(hardware_profile ? { hardware_profile } : {}, fillHvParams(cluster, bare));
  return {
    ...own,
    hvparams: {
      ...differing(own.hvparams, fillHvParams(cluster, { ...bare, hvparams: profile })),
      ...profile,
    },
    beparams: differing(own.beparams, { ...fillBeParams(cluster, bare) }),
    osparams: differing(own.osparams, fillOsParams(cluster, bare)),
    nics: own.nics.map((nic) =>
      nic.network === null ? { ...nic, nicparams: differing(nic.nicparams, nicparams) } : nic,
    ),
  };
}
