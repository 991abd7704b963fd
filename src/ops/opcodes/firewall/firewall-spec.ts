/** What the opcodes on security groups share. */

import { max_rules, storedRules } from '../../../config/firewall/group-rules.ts';
import type { LockRequest } from '../../../config/model.ts';
import { clusterHooks, paramEnv } from '../../hooks/declare-hooks.ts';
import type { HookSpec } from '../../hooks/hook-spec.ts';
import { listOf, nullable, type Param, text } from '../../params.ts';
import { cluster_shared } from '../common/lookup.ts';
import { asOpError } from '../common/refusals.ts';

export const rules: Param<readonly string[] | null> = nullable(listOf(text, max_rules));

/** Returns the rules in their stored spelling. @throws OpError */
export const readRules = (given: readonly string[] | null): readonly string[] =>
  asOpError(() => storedRules(given ?? []));

export const firewallHooks = (hook: string): HookSpec =>
  clusterHooks(hook, { env: paramEnv({ FIREWALL_NAME: 'firewall_name' }) });

export function firewallLocks({ name }: { readonly name: string }): readonly LockRequest[] {
  return [cluster_shared, { name: `firewall/${name}`, exclusive: true }];
}
