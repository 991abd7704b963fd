/** Removes a security group that nothing uses. */

import type { RunContext } from '../../engine/op-context.ts';
import { name, parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { refuseEarly } from '../common/refusals.ts';
import { firewallHooks, firewallLocks } from './firewall-spec.ts';

const parse = parser({ firewall_name: name });

export const firewallRemove: Opcode<{ readonly name: string }> = {
  id: 'OP_FIREWALL_REMOVE',
  version: 1,
  hooks: firewallHooks('firewall-remove'),
  rights: 'cluster',
  parse: (input) => ({ name: parse(input).firewall_name }),
  summary: (given) => summary('OP_FIREWALL_REMOVE', given.name),
  locks: firewallLocks,
  async run(ctx: RunContext, given) {
    const remove = { type: 'security-group-remove', time: ctx.wall(), name: given.name } as const;
    await ctx.learn('check', () => {
      refuseEarly(ctx, remove);
      return null;
    });
    await ctx.commit('remove', [remove]);
    return null;
  },
};
