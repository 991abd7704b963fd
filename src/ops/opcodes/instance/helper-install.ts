/**
 * Installs an OS in a helper guest. An OS definition that has `create_untrusted` is not run on the host.
 * Instead, the new instance is booted once from the cluster's `install_image`, which fetches the definition
 * through the instance communication NIC.
 */

import { hypervisorHas, hypervisorsWith } from '../../../config/hypervisors/index.ts';
import type { Params } from '../../../config/model.ts';
import { communication_link } from '../../../drivers/network/types.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { wrongInput } from '../../params.ts';
import { clusterOf } from '../common/lookup.ts';
import { communicates } from './communication.ts';
import type { HelperTimeouts } from './create/create-params.ts';
import type { Plan } from './create/create-plan.ts';
import { sealedOsParams } from './os-check.ts';
import { checkHelperImage } from './os-image.ts';

/** These default timeouts are the same as Ganeti's. */
const default_startup_s = 300;
const default_shutdown_s = 7_200;

export interface HelperPlan {
  readonly helper: { readonly id: string; readonly image: string };
  /** The UUID of the NIC on which the OS definition is served to the helper guest. */
  readonly nic: string;
}

/**
 * Plans the helper guest. Call it inside `ctx.learn`, before anything is created.
 * @throws OpError if a helper guest cannot install the instance.
 */
export function planHelper(ctx: RunContext, { instance, nics, hvparams, reserved }: Plan): HelperPlan {
  const { install_image: image, instance_communication_network } = clusterOf(ctx.state);
  const lacks = (what: string) =>
    wrongInput(`OS ${instance.os} is installed by a helper guest (create_untrusted), which ${what}`);
  // A reserved (forthcoming) instance is refused. If the job were rolled back after the helper had run, the
  // next attempt would start a second guest with the same UUID and epoch (ownership counter), which fencing
  // could not tell apart.
  if (reserved) throw lacks('cannot install a forthcoming instance; use --no-install');
  if (!image) throw lacks('needs an image; set one: gnt-cluster modify --install-image IMAGE');
  if (!instance_communication_network)
    throw lacks('needs a network; set one: gnt-cluster modify --instance-communication-network NAME');
  if (!hypervisorHas(instance.hypervisor, 'helper'))
    throw lacks(`needs the hypervisor ${hypervisorsWith('helper')}, not ${instance.hypervisor}`);
  const nic = instance.nics.find(
    (each, at) =>
      communicates(each) &&
      each.ip !== null &&
      nics[at]?.mode === 'routed' &&
      nics[at].link === communication_link,
  );
  if (nic === undefined)
    throw lacks(`needs instance communication (-c yes) on the routed link ${communication_link}`);
  checkHelperImage('install_image', image, instance.name, hvparams);
  return { helper: { id: ctx.draw.uuid(), image }, nic: nic.uuid };
}

/** Runs the helper guest that installs the OS. The instance is stopped before and after the call. */
export async function installByHelper(
  ctx: RunContext,
  { uuid, name, hypervisor, primary_node, os }: Plan['instance'],
  { helper, nic }: HelperPlan,
  given: HelperTimeouts & { readonly osparams_secret: Params | null; readonly force_variant: boolean },
): Promise<void> {
  await ctx.log(`installing ${os} with a helper guest booted from ${helper.image}`);
  const install = {
    nic,
    startup_ms: (given.helper_startup_timeout ?? default_startup_s) * 1000,
    ...sealedOsParams(given.osparams_secret),
    ...(given.force_variant && { force_variant: true as const }),
  };
  const timeout_ms = (given.helper_shutdown_timeout ?? default_shutdown_s) * 1000;
  const args = { instance: uuid, epoch: 1, helper, timeout_ms, shutdown_ms: 0, install };
  const undo = { verb: 'helper.end', args: { name, hypervisor, id: helper.id } } as const;
  await ctx.step('install', primary_node, 'helper.run', args, { undo });
}
