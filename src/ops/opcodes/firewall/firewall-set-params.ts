/** Changes the rules or the description of a security group. */

import { max_rules } from '../../../config/firewall/group-rules.ts';
import { memberInstances } from '../../../config/firewall/members.ts';
import type { SecurityGroup } from '../../../config/model.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { name, parser, shorten, wrongInput } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { description } from '../common/description.ts';
import { refuseEarly } from '../common/refusals.ts';
import { awaitEnforcement, enforcersOf } from './enforcement.ts';
import { peerWarnings } from './filter-warnings.ts';
import { checkGroupSize, firewallHooks, firewallLocks, readRules, rules } from './firewall-spec.ts';

const parse = parser({
  firewall_name: name,
  description,
  allow: rules,
  drop: rules,
  add_allow: rules,
  add_drop: rules,
  remove_allow: rules,
  remove_drop: rules,
});

type Action = 'allow' | 'drop';

/** A change to a list of rules. `replace`, `remove` and `add` are applied in this order. */
interface ListChange {
  readonly replace: readonly string[] | null;
  readonly remove: readonly string[];
  readonly add: readonly string[];
}

interface SetGroup extends Readonly<Record<Action, ListChange>> {
  readonly name: string;
  readonly description: string | null;
}

function changedRules(
  group: SecurityGroup,
  action: Action,
  { replace, remove, add }: ListChange,
): readonly string[] {
  const before = replace ?? group[action];
  // A mistyped rule must not leave a port open while the job reports success.
  const missing = remove.find((rule) => !before.includes(rule));
  if (missing !== undefined)
    throw wrongInput(
      `security group ${group.name} has no ${action} rule ${shorten(missing)}; see skein firewall info ${group.name}`,
    );
  const after = [...new Set([...before.filter((rule) => !remove.includes(rule)), ...add])];
  if (after.length > max_rules)
    throw wrongInput(
      `security group ${group.name} would have ${after.length} ${action} rules; the maximum is ${max_rules}`,
    );
  return after;
}

export const firewallSetParams: Opcode<SetGroup> = {
  id: 'OP_FIREWALL_SET_PARAMS',
  version: 1,
  hooks: firewallHooks('firewall-modify'),
  rights: 'cluster',
  parse(input) {
    const { firewall_name, ...given } = parse(input);
    if (Object.values(given).every((value) => value === null))
      throw wrongInput(`nothing to change: expected at least one of ${Object.keys(given).join(', ')}`);
    const change = (action: Action): ListChange => ({
      replace: given[action] && readRules(given[action]),
      remove: readRules(given[`remove_${action}`]),
      add: readRules(given[`add_${action}`]),
    });
    return {
      name: firewall_name,
      description: given.description,
      allow: change('allow'),
      drop: change('drop'),
    };
  },
  summary: (given) => summary('OP_FIREWALL_SET_PARAMS', given.name),
  locks: firewallLocks,
  async run(ctx: RunContext, given) {
    const set = { type: 'security-group-set', name: given.name } as const;
    const plan = await ctx.learn('plan', () => {
      const group = ctx.state.get('security_groups', given.name);
      if (group === undefined)
        throw new OpError(
          'OpPrereqError',
          `there is no security group ${shorten(given.name)}`,
          'unknown_entity',
        );
      const allow = changedRules(group, 'allow', given.allow);
      const drop = changedRules(group, 'drop', given.drop);
      const changes = { description: given.description ?? group.description, allow, drop };
      checkGroupSize({ ...group, ...changes }, group);
      refuseEarly(ctx, { ...set, time: ctx.wall(), changes });
      const added = new Set([...allow, ...drop]).difference(new Set([...group.allow, ...group.drop]));
      return {
        changes,
        warnings: peerWarnings(ctx.state, [...added]),
        ...enforcersOf(ctx.state, memberInstances(ctx.state, group.name)),
      };
    });
    for (const warning of plan.warnings) await ctx.log(warning, 'warning');
    await ctx.commit('set', [{ ...set, time: ctx.wall(), changes: plan.changes }]);
    await awaitEnforcement(ctx, plan);
    return null;
  },
};
