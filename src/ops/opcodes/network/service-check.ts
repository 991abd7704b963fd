/**
 * Before a network is changed, asks the nodes whether they can give its instances the packet filtering or
 * DHCP service that they did not need before.
 */

import type { StateView } from '../../../config/api.ts';
import { nicLink } from '../../../config/firewall/nic-link.ts';
import type { Network } from '../../../config/model.ts';
import { heldNics } from '../../../config/networks/pool.ts';
import type { NicLink } from '../../../drivers/network/types.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { wrongInput } from '../../params.ts';
import { askNode, empty_question, some } from '../cluster/defaults-check.ts';
import { groupOfNode, isLost, needNode } from '../common/lookup.ts';

export interface ServiceQuestion {
  readonly node: { readonly uuid: string; readonly name: string };
  readonly hypervisor: string;
  readonly link: NicLink;
}

/** Returns one check for each node and hypervisor that the change affects. */
export function serviceQuestions(state: StateView, after: Network): readonly ServiceQuestion[] {
  const questions = new Map<string, ServiceQuestion>();
  for (const instance of state.find('instances', `network ${after.uuid}`)) {
    const { hypervisor, owner } = instance;
    const [node, group] = [needNode(state, owner.node), groupOfNode(state, owner.node)];
    if (node.offline || isLost(node)) continue;
    for (const nic of heldNics(instance).filter(({ network }) => network === after.uuid)) {
      const [old, link] = [nicLink(state, nic, group), nicLink(state, nic, group, after)];
      if ((link.filtered && !old.filtered) || (link.dhcp && !old.dhcp))
        questions.set(`${node.uuid} ${hypervisor}`, {
          node: { uuid: node.uuid, name: node.name },
          hypervisor,
          link,
        });
    }
  }
  return [...questions.values()];
}

/**
 * Runs the checks. A node that does not answer only causes a warning.
 * @throws OpError if a node cannot provide the service.
 */
export async function checkServiceHosts(
  ctx: RunContext,
  questions: readonly ServiceQuestion[],
): Promise<void> {
  const answers = await Promise.all(
    questions.map(({ node, hypervisor, link }, at) =>
      askNode(ctx, at, node, { ...empty_question, hypervisor, nics: [link] }),
    ),
  );
  const problems = answers.flatMap((answer) => answer.problems);
  if (problems.length > 0) throw wrongInput(some(problems));
  const unasked = answers.flatMap((answer) => answer.unasked);
  if (unasked.length > 0) await ctx.log(some(unasked), 'warning');
}
