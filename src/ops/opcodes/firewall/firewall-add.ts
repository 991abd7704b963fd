/** Creates a security group. */

import { checkGroupName } from '../../../config/firewall/rule.ts';
import type { SecurityGroup } from '../../../config/model.ts';
import { invalidParameter } from '../../../errors/error-info.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { name, nullable, parser, wrongInput } from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { description } from '../common/description.ts';
import { refuseEarly } from '../common/refusals.ts';
import { needCatalogRoom } from '../project/catalog-share.ts';
import { peerWarnings } from './filter-warnings.ts';
import { checkGroupSize, firewallHooks, firewallLocks, readRules, rules } from './firewall-spec.ts';

const parse = parser({
  firewall_name: name,
  description,
  allow: rules,
  drop: rules,
  project: nullable(name),
});

export const firewallAdd: Opcode<Pick<SecurityGroup, 'name' | 'description' | 'allow' | 'drop' | 'project'>> =
  {
    id: 'OP_FIREWALL_ADD',
    version: 1,
    hooks: firewallHooks('firewall-add'),
    rights: 'cluster',
    parse(input) {
      const given = parse(input);
      const problem = checkGroupName(given.firewall_name);
      if (problem !== null) throw wrongInput(problem, invalidParameter('firewall_name'));
      return {
        name: given.firewall_name,
        description: given.description ?? '',
        allow: readRules(given.allow),
        drop: readRules(given.drop),
        ...(given.project !== null && { project: given.project }),
      };
    },
    summary: (group) => summary('OP_FIREWALL_ADD', group.name),
    locks: firewallLocks,
    async run(ctx: RunContext, group) {
      const add = (uuid: string) =>
        ({ type: 'security-group-add', time: ctx.wall(), group: { ...group, uuid } }) as const;
      const plan = await ctx.learn('plan', () => {
        const uuid = ctx.draw.uuid();
        refuseEarly(ctx, add(uuid));
        checkGroupSize(group);
        needCatalogRoom(ctx.state, 'security_groups', group.project);
        return { uuid, warnings: peerWarnings(ctx.state, [...group.allow, ...group.drop]) };
      });
      for (const warning of plan.warnings) await ctx.log(warning, 'warning');
      await ctx.commit('add', [add(plan.uuid)]);
      return null;
    },
  };
