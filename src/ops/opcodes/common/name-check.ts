/**
 * Ganeti's checks of a name that an instance is to get: that it has an address, and that nobody has that yet.
 */
import type { RunContext } from '../../engine/op-context.ts';
import { flag, optional, wrongInput } from '../../params.ts';
import { OpError } from '../../types.ts';

/** Off unless asked for, as from Ganeti 3.1 on. */
export const name_checks = { name_check: optional(flag, false), ip_check: optional(flag, false) };

/** The second one includes the first. */
export interface NameChecks {
  readonly name_check: boolean;
  readonly ip_check: boolean;
}

/** Whether it is the name that was found, or its first parts: no alias. */
export const isOwnName = (name: string, full_name: string): boolean =>
  `${full_name.toLowerCase()}.`.startsWith(`${name}.`);

/** @param node that asks: the instance's, which the job needs anyway, whoever leads. @throws OpError */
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
