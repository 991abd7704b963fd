/** Parameters, hooks, locks and checks that the security group opcodes share. */

import { entryCount, max_entries, max_rules, storedRules } from '../../../config/firewall/group-rules.ts';
import type { LockRequest, SecurityGroup } from '../../../config/model.ts';
import { clusterHooks, paramEnv } from '../../hooks/declare-hooks.ts';
import type { HookSpec } from '../../hooks/hook-spec.ts';
import { listOf, nullable, type Param, text, wrongInput } from '../../params.ts';
import { cluster_shared } from '../common/lookup.ts';
import { asOpError } from '../common/refusals.ts';

export const rules: Param<readonly string[] | null> = nullable(listOf(text, max_rules));

/**
 * Returns the firewall rules in the canonical spelling in which they are stored.
 * @throws OpError if a rule is invalid.
 */
export const readRules = (given: readonly string[] | null): readonly string[] =>
  asOpError(() => storedRules(given ?? []));

export const firewallHooks = (hook: string): HookSpec =>
  clusterHooks(hook, { env: paramEnv({ FIREWALL_NAME: 'firewall_name' }) });

export function firewallLocks({ name }: { readonly name: string }): readonly LockRequest[] {
  return [cluster_shared, { name: `firewall/${name}`, exclusive: true }];
}

/**
 * Checks the number of peers and ports in a group's rules. A group that is already too large may be changed,
 * as long as it does not grow.
 * @throws OpError if the group would be too large.
 */
export function checkGroupSize(
  group: Pick<SecurityGroup, 'name' | 'allow' | 'drop'>,
  before?: SecurityGroup,
): void {
  const count = entryCount(group);
  if (count <= max_entries || (before && count <= entryCount(before))) return;
  throw wrongInput(
    `the rules of security group ${group.name} would have ${count} peers and ports, but the maximum is ${max_entries}; use prefixes and port ranges, or a second group`,
  );
}
