/**
 * The checks for a repair that moves a guest off a node that is still alive. The job may have waited in the
 * queue, so they verify that the cause still applies, and that the guest would be better off on its target.
 */

import type { RunContext } from '../../engine/op-context.ts';
import { nullable, oneOf } from '../../params.ts';
import { cutOffOn, noRefugeFinder } from '../../planning/cut-off.ts';
import { lostDevices } from '../../planning/device-view.ts';
import { OpError } from '../../types.ts';
import { type InstanceFacts, needInstance, needNode } from '../common/lookup.ts';
import { sharedKeys, whyNoBetter } from '../disk/shared-storage.ts';
import type { PassedOver } from './target-check.ts';

/**
 * The parameter `skein_cause`, which says why the guest is moved: it does not start on its node, or it has
 * lost its network there. It may be used only from cluster feature level 6, because earlier releases refuse
 * it. From level 7, `storage-lost` means that its node has lost Ceph or a share, and `device-lost` that
 * a device of the guest has failed.
 */
export const repair_cause = nullable(oneOf('does-not-start', 'cut-off', 'storage-lost', 'device-lost'));

export type RepairCause = 'does-not-start' | 'cut-off' | 'storage-lost' | 'device-lost';

const notNeeded = (text: string): OpError =>
  new OpError('OpPrereqError', `${text}, so it stays there`, 'wrong_state');

/**
 * Returns the nodes that the repair must not choose, because the guest would be no better off there.
 * Call it inside `ctx.learn`.
 * @param restarts Whether the guest would be restarted instead of migrated.
 * @throws OpError if the guest has its network or its devices again.
 */
export function unfitNodes(
  { state, ports }: RunContext,
  uuid: string,
  cause: RepairCause | null | undefined,
  restarts: boolean,
): PassedOver {
  if (cause === 'storage-lost')
    return state.list('nodes').flatMap((node) => {
      const reason = whyNoBetter(
        ports.live(node.uuid),
        restarts ? sharedKeys(state, needInstance(state, uuid)) : [],
      );
      return reason === null ? [] : [[node.uuid, reason] as const];
    });
  if (cause === 'device-lost') {
    const { name, owner } = needInstance(state, uuid);
    if (!lostDevices(ports.live(owner.node)).some(({ instance }) => instance === uuid))
      throw notNeeded(`instance ${name} has its devices again`);
  }
  if (cause !== 'cut-off') return [];
  const instance = needInstance(state, uuid);
  const node = needNode(state, instance.owner.node);
  const cut_off = cutOffOn(state, instance, node, ports.live(node.uuid));
  if (cut_off === null || (restarts && !cut_off.justifies_restart))
    throw notNeeded(`instance ${instance.name} is no longer cut off on node ${node.name}`);
  return noRefugeFinder(state, (other) => ports.live(other))(instance);
}

/** @throws OpError if the guest that did not start is running by now */
export async function needStillDown(ctx: RunContext, facts: InstanceFacts): Promise<void> {
  const { uuid: instance, name, hypervisor, owner, node_name } = facts;
  const said = await ctx.step(
    'runs',
    owner.node,
    'instance.state',
    { instance, hypervisor },
    { tolerate_lost: true },
  );
  if (said?.runs === true) throw notNeeded(`instance ${name} is running on node ${node_name} again`);
}
