/**
 * `skein filter`: manages the rules of the job queue, which pause jobs, reject them, or limit how many run at
 * a time.
 */
import type { Command } from 'commander';
import type { JobFilter } from '../../../src/config/model.ts';
import { parseJson } from '../../../src/text/decode.ts';
import { parseWhole } from '../../options/key-values.ts';
import { addListFields, addListOptions, type ListOptions, printList } from '../../output/list.ts';
import { tellRemoval } from '../../output/removal.ts';
import { addExamples } from '../../runtime/examples.ts';
import { CliError, usageError } from '../../runtime/exit-status.ts';
import type { Register } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';

interface RuleOptions {
  readonly priority?: string;
  readonly predicates?: string;
  readonly action?: string;
  readonly reason?: string;
}

const actions = 'ACCEPT, PAUSE, REJECT, CONTINUE or "RATE_LIMIT 3"';

/** Parses the value of `--action`, such as `PAUSE` or `RATE_LIMIT 3`. */
function parseAction(text: string): JobFilter['action'] {
  const word = text.trim().toUpperCase();
  if (word === 'ACCEPT' || word === 'PAUSE' || word === 'REJECT' || word === 'CONTINUE') return word;
  const [, most] = /^RATE_LIMIT (\d+)$/.exec(word) ?? [];
  if (most === undefined) throw usageError(`--action: invalid value "${text}"`, actions);
  return ['RATE_LIMIT', parseWhole(most, '--action RATE_LIMIT', 1)];
}

function parsePredicates(text: string): readonly unknown[] {
  const example = `--predicates '[["opcode", ["==", "OP_ID", "OP_INSTANCE_CREATE"]]]'`;
  let value: unknown;
  try {
    value = parseJson(text);
  } catch (error) {
    throw usageError(`--predicates: ${(error as Error).message}`, example);
  }
  if (!Array.isArray(value))
    throw usageError(`--predicates: expected a JSON list, but got "${text}"`, example);
  return value;
}

async function set(
  session: Session,
  uuid: string | null,
  options: RuleOptions,
  old?: JobFilter,
): Promise<void> {
  const { priority, predicates, action, reason } = options;
  const rule = {
    ...(old && { priority: old.priority, predicates: old.predicates, action: old.action }),
    ...(uuid === null ? {} : { uuid }),
    ...(priority === undefined ? {} : { priority: parseWhole(priority, '--priority') }),
    ...(predicates === undefined ? {} : { predicates: parsePredicates(predicates) }),
    ...(action === undefined ? {} : { action: parseAction(action) }),
    reason:
      old && reason === undefined
        ? old.reason_trail
        : [['gnt:user', reason ?? '', session.terminal.now_ms() * 1_000_000]],
  };
  const answer = await session.call('filter.set', rule);
  if (session.globals.json) session.printJson(answer);
  else session.print(answer.uuid);
}

async function rulesOf(session: Session, uuids: readonly string[]): Promise<readonly JobFilter[]> {
  const { filters } = await session.call('filter.list', {});
  const missing = uuids.find((uuid) => !filters.some((filter) => filter.uuid === uuid));
  if (missing !== undefined)
    throw new CliError(`job filter "${missing}" does not exist`, 'skein filter list');
  return uuids.length === 0 ? filters : filters.filter(({ uuid }) => uuids.includes(uuid));
}

function addRuleOptions(command: Command): Command {
  return command
    .option('--priority <n>', 'rules with lower numbers are evaluated first (default: 0)')
    .option('--predicates <json>', 'conditions that a job must all meet (default: every job matches)')
    .option('--action <action>', `${actions} (default: CONTINUE)`)
    .option('--reason <text>', 'a note to record with the rule');
}

export const register: Register = (program, wrap) => {
  const filter = program.command('filter').description('pause, reject or rate-limit jobs by rule');
  addRuleOptions(
    addExamples(filter.command('add').alias('create'), {
      note: 'Pause all jobs that are submitted from now on',
      line: 'skein filter add --action PAUSE --predicates \'[["jobid", [">", "id", "watermark"]]]\'',
    }),
  )
    .description('create a rule and print its UUID')
    .action(wrap((session, options: RuleOptions) => set(session, null, options)));
  addRuleOptions(addExamples(filter.command('replace'), "skein filter replace --action 'RATE_LIMIT 3' UUID"))
    .description('replace a rule, and move its watermark to the latest job')
    .argument('<uuid>')
    .action(wrap((session, uuid: string, options: RuleOptions) => set(session, uuid, options)));
  addExamples(filter.command('modify'), 'skein filter modify --priority 5 UUID')
    .description('change some settings of a rule, and move its watermark to the latest job')
    .argument('<uuid>')
    .option('--priority <n>', 'rules with lower numbers are evaluated first')
    .option('--predicates <json>', 'conditions that a job must all meet')
    .option('--action <action>', actions)
    .option('--reason <text>', 'a note to record with the rule')
    .action(
      wrap(async (session, uuid: string, options: RuleOptions) => {
        if (Object.keys(options).length === 0)
          throw usageError('nothing to change', 'skein filter modify --help');
        await set(session, uuid, options, (await rulesOf(session, [uuid]))[0]);
      }),
    );
  addExamples(filter.command('delete').alias('remove'), 'skein filter delete UUID')
    .description('remove a rule')
    .argument('<uuid>')
    .action(
      wrap(async (session, uuid: string) => {
        await session.call('filter.delete', { uuid });
        tellRemoval(session, `Removed job filter ${uuid}`);
      }),
    );
  addListOptions(addExamples(filter.command('list'), 'skein filter list'))
    .description('list the rules in the order of evaluation')
    .argument('[uuids...]')
    .action(
      wrap((session, uuids: string[], options: ListOptions) => printList(session, 'filter', uuids, options)),
    );
  addListFields(filter, wrap, 'filter');
  addExamples(filter.command('info'), 'skein filter info UUID')
    .alias('show')
    .description('show the details of rules')
    .argument('[uuids...]')
    .action(
      wrap(async (session, uuids: string[]) => {
        for (const rule of await rulesOf(session, uuids)) session.printJson(rule);
      }),
    );
};
