/**
 * Lets a job wait until the hosts enforce its change to the packet filters of NICs. The hosts apply the
 * configuration whether or not a job waits.
 */

import type { StateView } from '../../../config/api.ts';
import { groupsNaming } from '../../../config/firewall/group-rules.ts';
import { memberInstances } from '../../../config/firewall/members.ts';
import { isBlocked, type NicFilter, nicFilter } from '../../../config/firewall/nic-filter.ts';
import { networkOfNic } from '../../../config/firewall/policy.ts';
import type { Instance, Network, Nic } from '../../../config/model.ts';
import { sameData } from '../../../config/store/canonical.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { projectOfJob } from '../../members/scope.ts';
import { some } from '../cluster/defaults-check.ts';
import { isLost, needNode } from '../common/lookup.ts';

/**
 * The part of a job's recorded plan that lists the nodes to wait for. It is empty if no host is affected, and
 * in the plans of earlier releases.
 */
export interface Enforcers {
  readonly enforcers?: readonly string[];
}

export function enforcersOf(state: StateView, instances: readonly Instance[]): Enforcers {
  const owners = instances.filter(({ admin_state }) => admin_state === 'up').map(({ owner }) => owner.node);
  const enforcers = [...new Set(owners)].filter((uuid) => {
    const node = needNode(state, uuid);
    return !node.offline && !isLost(node);
  });
  return enforcers.length === 0 ? {} : { enforcers };
}

/**
 * Returns the nodes that must apply a change of packet filters. If NICs join or leave a security group, that
 * includes the nodes of guests whose rules name that group.
 */
function enforcersOfChange(
  state: StateView,
  instances: readonly Instance[],
  filters: readonly (readonly NicFilter[])[],
): Enforcers {
  const [before = [], after = []] = filters.map((each) =>
    each.filter(({ groups, source_check }) => source_check || groups.length > 0),
  );
  if (sameData(before, after)) return {};
  const naming = [...before, ...after]
    .flatMap(({ groups }) => groups)
    .flatMap((group) => groupsNaming(state.list('security_groups'), group));
  return enforcersOf(state, [
    ...instances,
    ...[...new Set(naming)].flatMap((group) => memberInstances(state, group)),
  ]);
}

export function nicEnforcers(state: StateView, before: Instance, after: readonly Nic[]): Enforcers {
  const filters = [before.nics, after].map((nics) =>
    nics.map((nic) => ({ ...nicFilter(nic, networkOfNic(state, nic)), blocked: isBlocked(nic) })),
  );
  return enforcersOfChange(state, [before], filters);
}

export function networkEnforcers(state: StateView, before: Network, after: Network): Enforcers {
  const filters = [before, after].map((network) => [nicFilter({ nicparams: {} }, network)]);
  return enforcersOfChange(state, state.find('instances', `network ${before.uuid}`), filters);
}

/**
 * Waits until the hosts enforce the change. Call it after the commit. The change is not rolled back, so a
 * host that fails to apply it only causes a warning.
 */
export async function awaitEnforcement(ctx: RunContext, { enforcers }: Enforcers): Promise<void> {
  if (enforcers === undefined) return;
  ctx.pointOfNoReturn();
  const problems = await ctx.learn('enforced', async () =>
    some((await Promise.all(enforcers.map(ctx.filterProblems))).flat()),
  );
  if (problems === '') return;
  // A job of a project (a tenant) gets no details, because they describe nodes and the guests of other
  // projects.
  const details = projectOfJob(ctx) ? '' : `: ${problems}; see skein firewall status`;
  await ctx.log(`the change is saved, but may not be in force yet${details}`, 'warning');
}
