/**
 * Ganeti's checks of a new instance name: the name must resolve to an address, and no host may be using that
 * address yet.
 */
import type { RunContext } from '../../engine/op-context.ts';
import { flag, optional, wrongInput } from '../../params.ts';
import { OpError } from '../../types.ts';

/** Both checks are off by default, as in Ganeti 3.1 and later. */
export const name_checks = { name_check: optional(flag, false), ip_check: optional(flag, false) };

/** `ip_check` implies `name_check`. */
export interface NameChecks {
  readonly name_check: boolean;
  readonly ip_check: boolean;
}

/**
 * Returns whether `name` is the resolved name or its leading labels, and therefore not an alias of another
 * host.
 */
export const isOwnName = (name: string, full_name: string): boolean =>
  `${full_name.toLowerCase()}.`.startsWith(`${name}.`);

/**
 * @param node The node that resolves the name. It is the instance's node, which the job needs anyway,
 * whichever node is the leader.
 * @throws OpError if a check fails.
 */
export async function checkName(
  ctx: RunContext,
  node: string,
  name: string,
  { name_check, ip_check }: NameChecks,
): Promise<void> {
  if (!name_check && !ip_check) return;
  const found = await ctx.step('look-up', node, 'node.look-up', { name, probe: ip_check });
  if (found === null)
    throw new OpError(
      'OpPrereqError',
      `cannot resolve the name ${name}; add it to DNS, or turn off the name check and the IP check`,
      'resolver_error',
    );
  const { full_name, address, in_use } = found;
  if (!isOwnName(name, full_name))
    throw wrongInput(`the name ${name} resolves to a different host, ${full_name}`);
  if (in_use)
    throw new OpError(
      'OpPrereqError',
      `address ${address} of ${name} is already in use: another host answers on it`,
      'resource_not_unique',
    );
}
