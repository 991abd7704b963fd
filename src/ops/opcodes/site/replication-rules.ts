/**
 * Adds, changes and removes the rules that choose which instances are replicated to a paired cluster (site).
 */

import type { StateView } from '../../../config/api.ts';
import { checkTargetName } from '../../../config/backups/backups.ts';
import { ruleCovers } from '../../../config/sites/coverage.ts';
import type { ReplicationRule } from '../../../config/sites/site.ts';
import { checkTag } from '../../../config/validate.ts';
import { invalidParameter } from '../../../errors/error-info.ts';
import { counted } from '../../../text/quantities.ts';
import type { LockWish } from '../../engine/locks.ts';
import type { RunContext } from '../../engine/op-context.ts';
import {
  flag,
  integer,
  listOf,
  name,
  nullable,
  optional,
  parser,
  shorten,
  wrongInput,
} from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { cluster_shared } from '../common/lookup.ts';
import { toEnroll } from './chosen.ts';

/** A setting that is null or empty keeps its current value, or gets its default in a new rule. */
const settings = {
  rule_name: name,
  all: optional(flag, false),
  tags: optional(listOf(name, 64), []),
  every_s: nullable(integer(10, 604_800)),
  keep: nullable(integer(1, 100)),
  paused: nullable(flag),
};
const parseChange = parser(settings);
const parseNew = parser({ ...settings, site_name: name });

type Given = ReturnType<typeof parseChange>;

function checked<T extends Given>(given: T): T {
  const wrong = given.tags.map(checkTag).find((problem) => problem !== null);
  if (wrong) throw wrongInput(wrong, invalidParameter('tags'));
  if (given.all && given.tags.length > 0) throw wrongInput('all cannot be combined with tags');
  return given;
}

const locks = ({ rule_name }: Pick<Given, 'rule_name'>): readonly LockWish[] => [
  cluster_shared,
  { name: `replication-rule/${rule_name}`, exclusive: true },
];

function needRule(state: StateView, rule_name: string): ReplicationRule {
  const found = state.get('replication_rules', rule_name);
  if (found !== undefined) return found;
  throw new OpError('OpPrereqError', `there is no replication rule ${shorten(rule_name)}`, 'unknown_entity');
}

/**
 * Updates the instances' replication records to match the rules. The leader would do this within a second,
 * but the administrator's next command may come sooner.
 */
async function enroll(ctx: RunContext): Promise<void> {
  ctx.pointOfNoReturn();
  await ctx.commitNow('enroll', () => [
    { type: 'replicas-enroll', time: ctx.wall(), instances: toEnroll(ctx.state) },
  ]);
}

async function store(ctx: RunContext, base: ReplicationRule, given: Given): Promise<null> {
  const rule: ReplicationRule = {
    ...base,
    tags: given.all || given.tags.length > 0 ? given.tags : base.tags,
    every_s: given.every_s ?? base.every_s,
    keep: given.keep ?? base.keep,
    paused: given.paused ?? base.paused,
  };
  await ctx.commit('put', [{ type: 'replication-rule-put', time: ctx.wall(), rule }]);
  await enroll(ctx);
  let covered = 0;
  for (const instance of ctx.state.list('instances').filter((one) => ruleCovers(rule, one))) {
    const site = ctx.state.get('site_replicas', instance.uuid)?.site ?? rule.site;
    if (site === rule.site) covered += 1;
    else
      await ctx.log(
        `instance ${instance.name} is left out, because it also exists at site ${site}`,
        'warning',
      );
  }
  await ctx.log(
    `rule ${rule.name} covers ${counted(covered, 'instance')} now${rule.paused ? '; it is paused' : ''}`,
  );
  return null;
}

export const replicationAdd: Opcode<ReturnType<typeof parseNew>> = {
  id: 'OP_REPLICATION_ADD',
  version: 1,
  rights: 'cluster',
  parse(input) {
    const given = checked(parseNew(input));
    const wrong = checkTargetName(given.rule_name);
    if (wrong !== null) throw wrongInput(wrong.replace('target', 'rule'), invalidParameter('rule_name'));
    if (!given.all && given.tags.length === 0)
      throw wrongInput('a rule needs tags that choose its instances, or all');
    return given;
  },
  summary: ({ rule_name }) => summary('OP_REPLICATION_ADD', rule_name),
  locks,
  async run(ctx: RunContext, given) {
    const { rule_name, site_name } = given;
    if (await ctx.learn('exists', () => ctx.state.get('replication_rules', rule_name) !== undefined))
      throw new OpError(
        'OpPrereqError',
        `replication rule ${rule_name} already exists; modify it, or choose another name`,
        'already_exists',
      );
    return store(
      ctx,
      { name: rule_name, site: site_name, tags: [], every_s: 900, keep: 12, paused: false },
      given,
    );
  },
};

export const replicationSet: Opcode<Given> = {
  id: 'OP_REPLICATION_SET_PARAMS',
  version: 1,
  rights: 'cluster',
  parse: (input) => checked(parseChange(input)),
  summary: ({ rule_name }) => summary('OP_REPLICATION_SET_PARAMS', rule_name),
  locks,
  run: async (ctx: RunContext, given) =>
    store(ctx, await ctx.learn('rule', () => needRule(ctx.state, given.rule_name)), given),
};

export const replicationRemove: Opcode<Pick<Given, 'rule_name'>> = {
  id: 'OP_REPLICATION_REMOVE',
  version: 1,
  rights: 'cluster',
  parse: parser({ rule_name: name }),
  summary: ({ rule_name }) => summary('OP_REPLICATION_REMOVE', rule_name),
  locks,
  async run(ctx: RunContext, { rule_name }) {
    const { site } = await ctx.learn('rule', () => needRule(ctx.state, rule_name));
    await ctx.commit('remove', [{ type: 'replication-rule-remove', time: ctx.wall(), name: rule_name }]);
    await enroll(ctx);
    await ctx.log(`site ${site} keeps its standby instances and their recovery points`);
    return null;
  },
};
