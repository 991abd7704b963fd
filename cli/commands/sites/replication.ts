/**
 * `skein replication`: manages the rules that choose which instances are replicated to a paired cluster (a
 * site). That cluster keeps a stopped copy of each, called a standby.
 */

import type { Command } from 'commander';
import { parseWhole } from '../../options/key-values.ts';
import { parseDuration } from '../../options/sizes.ts';
import { addInfo } from '../../output/info-command.ts';
import { addListFields, addListOptions, type ListOptions, printList } from '../../output/list.ts';
import { addExamples } from '../../runtime/examples.ts';
import { usageError } from '../../runtime/exit-status.ts';
import type { Register, Wrap } from '../../runtime/register.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';
import { addChoice, type ChoiceOptions, choiceOf } from './site-roles.ts';

interface Options extends ChoiceOptions {
  readonly to?: string;
  readonly all?: true;
  readonly every?: string;
  readonly keep?: string;
}

function addSettings(command: Command): Command {
  return addSubmitOptions(command)
    .option('--tags <tags>', 'replicate the instances that have one of these tags (comma-separated)')
    .option('--all', 'replicate all instances')
    .option('--every <duration>', 'time between two transfers, from 10s to 1w (default: 15m)')
    .option('--keep <count>', 'number of recovery points that the other site keeps, up to 100 (default: 12)');
}

function parseInterval(text: string): number {
  const every_s = parseDuration(text, '--every');
  if (every_s >= 10 && every_s <= 604_800) return every_s;
  throw usageError(`--every: invalid interval "${text}"`, 'an interval from 10s to 1w, such as 5m');
}

function settingsOf({ all, tags, every, keep }: Options): Record<string, unknown> {
  return {
    ...(all && { all }),
    ...(tags !== undefined && { tags: tags.split(',') }),
    ...(every !== undefined && { every_s: parseInterval(every) }),
    ...(keep !== undefined && { keep: parseWhole(keep, '--keep', 1) }),
  };
}

function registerEditing(parent: Command, wrap: Wrap): void {
  const add_example = 'skein replication add --to dr --tags production --every 5m --keep 12';
  addSettings(addExamples(parent.command('add').alias('create'), add_example))
    .description('keep standby copies of instances at another site')
    .argument('[new-name]', "the rule's name (default: the site's name)")
    .option('--to <site>', 'the site that gets the copies')
    .action(
      wrap((session, name: string | undefined, options: Options) => {
        const { to, all, tags } = options;
        if (!to || !(all || tags)) throw usageError('a rule needs --to, and --tags or --all', add_example);
        const op = { OP_ID: 'OP_REPLICATION_ADD', rule_name: name ?? to, site_name: to };
        return submitJobs(session, [[{ ...op, ...settingsOf(options) }]], options);
      }),
    );
  const modify_example = 'skein replication modify dr --every 1m';
  addSettings(addExamples(parent.command('modify'), modify_example))
    .description('change a rule; --tags and --all replace its choice of instances')
    .argument('<rule>')
    .action(
      wrap((session, rule_name: string, options: Options) => {
        const settings = settingsOf(options);
        if (Object.keys(settings).length === 0) throw usageError('no change was given', modify_example);
        return submitJobs(
          session,
          [[{ OP_ID: 'OP_REPLICATION_SET_PARAMS', rule_name, ...settings }]],
          options,
        );
      }),
    );
}

const simple_commands = [
  ['pause', 'stop starting the transfers of a rule', { OP_ID: 'OP_REPLICATION_SET_PARAMS', paused: true }],
  ['resume', 'start the transfers of a rule again', { OP_ID: 'OP_REPLICATION_SET_PARAMS', paused: false }],
  [
    'remove',
    'remove a rule; the standbys and their recovery points are kept',
    { OP_ID: 'OP_REPLICATION_REMOVE' },
  ],
] as const;

export const register: Register = (program, wrap) => {
  const parent = program
    .command('replication')
    .description('choose the instances that are copied to a second site');
  registerEditing(parent, wrap);
  addListOptions(addExamples(parent.command('list'), 'skein replication list'))
    .description('list rules')
    .argument('[rules...]')
    .action(
      wrap((session, names: string[], options: ListOptions) =>
        printList(session, 'replication', names, options),
      ),
    );
  addInfo(parent, wrap, { noun: 'rule', example: 'dr', from: 'replication' });
  addListFields(parent, wrap, 'replication');
  addChoice(addExamples(parent.command('run'), 'skein replication run web1'))
    .description('send a recovery point now, and wait until the standby has it')
    .option('--to <site>', 'only the instances that are replicated to this site')
    .action(
      wrap((session, instances: string[], options: Options) => {
        const op = {
          OP_ID: 'OP_REPLICATION_RUN',
          ...(options.to !== undefined && { site_name: options.to }),
        };
        return submitJobs(session, [[{ ...op, ...choiceOf(instances, options) }]], options);
      }),
    );
  for (const [verb, description, op] of simple_commands)
    addSubmitOptions(addExamples(parent.command(verb), `skein replication ${verb} dr`))
      .aliases(verb === 'remove' ? ['delete'] : [])
      .description(description)
      .argument('<rule>')
      .action(
        wrap((session, rule_name: string, options: SubmitOptions) =>
          submitJobs(session, [[{ ...op, rule_name }]], options),
        ),
      );
};
