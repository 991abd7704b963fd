/** `skein firewall`: security groups, which filter the traffic of instances. */

import type { Command } from 'commander';
import type { OpInput } from '../../../src/config/model.ts';
import { totalTexts } from '../../../src/text/firewall-text.ts';
import { collect } from '../../options/collect.ts';
import type { Row } from '../../output/fields.ts';
import { printInfo } from '../../output/info.ts';
import { addListFields, addListOptions, type ListOptions, printList } from '../../output/list.ts';
import { addExamples } from '../../runtime/examples.ts';
import { usageError } from '../../runtime/exit-status.ts';
import type { Register, Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';
import { registerCheck } from './firewall-check.ts';
import { printWarnings, registerReports } from './firewall-reports.ts';
import { registerStatus } from './firewall-status.ts';

interface GroupOptions extends SubmitOptions {
  readonly allow?: readonly string[];
  readonly drop?: readonly string[];
  readonly removeAllow?: readonly string[];
  readonly removeDrop?: readonly string[];
  readonly description?: string;
  readonly project?: string;
}

const onlyGiven = (params: object): object =>
  Object.fromEntries(Object.entries(params).filter(([, value]) => value !== undefined));

function addOp(firewall_name: string, { allow, drop, description, project }: GroupOptions): OpInput {
  return { OP_ID: 'OP_FIREWALL_ADD', firewall_name, ...onlyGiven({ allow, drop, description, project }) };
}

function modifyOp(firewall_name: string, options: GroupOptions): OpInput {
  const changes = onlyGiven({
    add_allow: options.allow,
    add_drop: options.drop,
    remove_allow: options.removeAllow,
    remove_drop: options.removeDrop,
    description: options.description,
  });
  if (Object.keys(changes).length === 0)
    throw usageError(
      `nothing to change on ${firewall_name}: no option was given`,
      "--allow 'in tcp 22' or --help",
    );
  return { OP_ID: 'OP_FIREWALL_SET_PARAMS', firewall_name, ...changes };
}

function infoLines(row: Row, totalOf: ReturnType<typeof totalTexts> | null): readonly string[] {
  const list = (field: string): readonly string[] => row[field] as readonly string[];
  const rules = ['drop', 'allow'].flatMap((action) =>
    list(action).map((rule) => {
      const total = totalOf ? `  (${totalOf(String(row.name), action, rule)})` : '';
      return `    ${action.padEnd(5)} ${rule}${total}`;
    }),
  );
  return [
    `Security group ${row.name}`,
    ...(row.description ? [`  Description: ${row.description}`] : []),
    rules.length === 0 ? '  Rules: none' : '  Rules:',
    ...rules,
    `  Instances: ${list('inst_list').join(', ') || 'none'}`,
    `  Networks: ${list('network_list').join(', ') || 'none'}`,
    `  Named in the rules of: ${list('referenced_by').join(', ') || 'none'}`,
  ];
}

/**
 * Prints security groups with the match counts of their rules. The rules are shown even if the counts cannot
 * be read.
 */
async function showInfo(session: Session, groups: readonly string[], stale: boolean): Promise<void> {
  const totals =
    stale || session.globals.json
      ? null
      : await session
          .call('firewall.totals', { groups })
          .catch(({ message }: Error) => ({ counters: null, warnings: [message] }));
  const totalOf = totals?.counters ? totalTexts(totals.counters) : null;
  await printInfo(session, 'firewall', groups, true, stale, (row) => infoLines(row, totalOf));
  printWarnings(session, totals?.warnings.map((warning) => `the counters are incomplete: ${warning}`) ?? []);
}

function addRuleOptions(command: Command): Command {
  return addSubmitOptions(command)
    .option(
      '--allow <rule>',
      'add a rule that allows connections: `in PROTOCOL [PORTS] [from PEERS]` or `out PROTOCOL [PORTS] [to PEERS]`, where icmp takes types in place of ports, and a peer is an address, a prefix or group:NAME; can be repeated',
      collect,
    )
    .option(
      '--drop <rule>',
      'add a rule that drops connections, even if another rule allows them; can be repeated',
      collect,
    )
    .option('--description <text>', 'what the group is for');
}

function registerChanges(firewall: Command, wrap: Wrap): void {
  addRuleOptions(
    addExamples(
      firewall.command('add').alias('create').option('--project <name>', 'the project that will own it'),
      "skein firewall add web --allow 'in tcp 80,443' --allow 'in icmp'",
    ),
  )
    .description('create a security group')
    .argument('<new-name>')
    .action(
      wrap((session, name: string, options: GroupOptions) =>
        submitJobs(session, [[addOp(name, options)]], options),
      ),
    );
  addRuleOptions(
    addExamples(firewall.command('modify'), "skein firewall modify web --allow 'in tcp 22 from group:admin'"),
  )
    .description('add or remove rules, also for running instances')
    .argument('<firewall>')
    .option('--remove-allow <rule>', 'remove a rule that allows connections; can be repeated', collect)
    .option('--remove-drop <rule>', 'remove a rule that drops connections; can be repeated', collect)
    .action(
      wrap((session, name: string, options: GroupOptions) =>
        submitJobs(session, [[modifyOp(name, options)]], options),
      ),
    );
  addSubmitOptions(addExamples(firewall.command('remove').alias('delete'), 'skein firewall remove web'))
    .description('remove a security group that is not in use')
    .argument('<firewall>')
    .action(
      wrap((session, firewall_name: string, options: SubmitOptions) =>
        submitJobs(session, [[{ OP_ID: 'OP_FIREWALL_REMOVE', firewall_name }]], options),
      ),
    );
}

export const register: Register = (program, wrap) => {
  const firewall = program.command('firewall').description('manage the security groups of instances');
  registerChanges(firewall, wrap);
  registerCheck(firewall, wrap);
  registerReports(firewall, wrap);
  registerStatus(firewall, wrap);
  addListOptions(addExamples(firewall.command('list'), 'skein firewall list'))
    .description('list security groups')
    .argument('[firewalls...]')
    .action(
      wrap((session, names: string[], options: ListOptions) =>
        printList(session, 'firewall', names, options),
      ),
    );
  addListFields(firewall, wrap, 'firewall');
  addExamples(firewall.command('info').alias('show'), 'skein firewall info web')
    .description('show the rules, counters and members of security groups')
    .argument('[firewalls...]')
    .option('--stale', 'use this node’s local data, which may be out of date')
    .action(
      wrap((session, names: string[], options: { readonly stale?: boolean }) =>
        showInfo(session, names, options.stale === true),
      ),
    );
};
