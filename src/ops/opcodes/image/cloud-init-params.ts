/** The defaults and checks of the cloud-init parameters that came with feature level 4. Pure. */

import type { StateView } from '../../../config/api.ts';
import { cloud_init_params, usesCloudInit } from '../../../config/instances/os-parameters.ts';
import { levelHas } from '../../../config/levels.ts';
import type { Instance, Params } from '../../../config/model.ts';
import { invalidParameter } from '../../../errors/error-info.ts';
import { shorten, wrongInput } from '../../params.ts';
import { clusterOf } from '../common/lookup.ts';

const { network, user_data, user_data_base64 } = cloud_init_params;

const hasNetworkSettings = (state: StateView): boolean =>
  levelHas(clusterOf(state).feature_level, 'the network settings of cloud-init');

/**
 * Makes cloud-init configure the network at every boot by default. Use it only for a guest that has not
 * booted yet, because in any other guest the administrator may have edited the files that cloud-init wrote.
 */
export function withNetworkDefault(state: StateView, osparams: Params): Params {
  return usesCloudInit(osparams) && hasNetworkSettings(state)
    ? { [network]: 'every-boot', ...osparams }
    : osparams;
}

/**
 * Drops the same parameters that a downgrade of the feature level drops, so that a backup from before the
 * downgrade can be restored.
 */
export function withoutNewerParams(state: StateView, osparams: Params): Params {
  const { [network]: _network, ...older } = osparams;
  return hasNetworkSettings(state) ? osparams : older;
}

export function checkNewerParams(
  state: StateView,
  { osparams, osparams_private = {} }: Pick<Instance, 'osparams' | 'osparams_private'>,
): void {
  const tooNew = (what: string): Error =>
    wrongInput(`${what} needs feature level 4; run skein cluster upgrade`);
  const when = osparams[network];
  if (when !== undefined && when !== 'every-boot' && when !== 'first-boot')
    throw wrongInput(`OS parameter ${network} is ${shorten(when)}: expected every-boot or first-boot`);
  if (when && !hasNetworkSettings(state)) throw tooNew(`OS parameter ${network}`);
  if (user_data_base64 in osparams) throw wrongInput(`${user_data_base64} must be a private OS parameter`);
  if (!osparams_private[user_data_base64]) return;
  if (!levelHas(clusterOf(state).feature_level, 'binary user data')) throw tooNew('binary user data');
  if (osparams_private[user_data])
    throw wrongInput(
      `an instance cannot have both ${user_data} and ${user_data_base64}; set one of them to default`,
      invalidParameter(user_data),
    );
}
