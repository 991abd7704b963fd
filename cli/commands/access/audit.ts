/**
 * `skein audit`: lists the audit trail, which records who did what, when, from where and with what result.
 */
import type { ApiMethods } from '../../../src/node/services/api/api-types.ts';
import { type Action, actionsOf } from '../../../src/text/audit/actions.ts';
import { csvLines, readTrail, type TrailPage } from '../../../src/text/audit/export.ts';
import { changeText, sentenceOf } from '../../../src/text/audit/sentences.ts';
import { parseWhole } from '../../options/key-values.ts';
import { parseDuration } from '../../options/sizes.ts';
import { formatTable } from '../../output/table.ts';
import { addExamples } from '../../runtime/examples.ts';
import { usageError } from '../../runtime/exit-status.ts';
import type { Register } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';

type Method = ApiMethods['audit.list'];

interface AuditOptions extends Pick<Method['params'], 'object' | 'user' | 'project' | 'kind' | 'cursor'> {
  readonly job?: string;
  readonly since?: string;
  readonly until?: string;
  readonly limit?: string;
  readonly csv?: boolean;
  readonly sentences?: boolean;
  readonly details?: boolean;
}

/** Parses an age such as `7d` or a UTC time, and returns the time in seconds since 1970. */
function parseTime(text: string | undefined, flag: string, now_ms: number): number | undefined {
  if (text === undefined) return undefined;
  if (/^\d+[smhdw]$/.test(text)) return now_ms / 1000 - parseDuration(text, flag);
  const [, day, clock = '00:00'] = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d)?)Z?)?$/.exec(text) ?? [];
  const time_ms = day ? Date.parse(`${day}T${clock}Z`) : Number.NaN;
  if (!Number.isNaN(time_ms)) return time_ms / 1000;
  throw usageError(
    `${flag}: invalid time "${text}"`,
    'an age such as 7d, or a time in UTC such as 2026-01-31T12:00',
  );
}

const timeText = (time: number): string => new Date(time * 1000).toISOString().slice(0, 19).replace('T', ' ');

function cellsOf(record: Action): readonly string[] {
  const { time, user, address, node, action, objects, job, result, count, details } = record;
  return [
    timeText(time),
    user,
    address,
    node,
    action,
    objects.join(','),
    String(job ?? ''),
    count > 1 ? `${result} (${count} times)` : result,
    Object.entries({
      ...details,
      ...(record.changes && { changes: record.changes.map(changeText).join('; ') }),
    })
      .map(([name, value]) => `${name}=${JSON.stringify(value)}`)
      .join(' '),
  ].map((cell) => cell || '-');
}

function sentenceLines(action: Action): readonly string[] {
  const changes = action.changes?.map((change) => `    ${changeText(change)}`) ?? [];
  return [`${timeText(action.time)} ${sentenceOf(action)}`, ...changes];
}

function printTable(session: Session, page: TrailPage, details: boolean): void {
  const titles = [
    'Time',
    'User',
    'From',
    'Node',
    'Action',
    'Objects',
    'Job',
    'Result',
    ...(details ? ['Details'] : []),
  ];
  const columns = titles.map((title) => ({ title, align: 'left' as const }));
  const rows = page.records.map((record) => cellsOf(record).slice(0, titles.length));
  for (const line of formatTable(columns, rows, { headers: true, separator: null })) session.print(line);
}

async function list(
  session: Session,
  { details = false, csv, sentences, ...options }: AuditOptions,
): Promise<void> {
  if ([csv, sentences, session.globals.json].filter(Boolean).length > 1)
    throw usageError('more than one output format was given', 'one of --csv, --sentences and --json');
  const now_ms = session.terminal.now_ms();
  const filter = {
    ...options,
    job: options.job === undefined ? undefined : parseWhole(options.job, '--job', 1),
    since: parseTime(options.since, '--since', now_ms),
    until: parseTime(options.until, '--until', now_ms),
  };
  const page = await readTrail(
    (limit, cursor = options.cursor) => session.call('audit.list', { ...filter, limit, cursor }),
    csv && options.limit === undefined ? Infinity : parseWhole(options.limit ?? '50', '--limit', 1),
  );
  if (session.globals.json) return session.printJson(page);
  if (csv) for (const line of csvLines(page.records)) session.terminal.out(line);
  else if (sentences) session.printLines(actionsOf(page.records).flatMap(sentenceLines));
  else printTable(session, page, details);
  for (const warning of page.warnings) session.terminal.err(`Warning: ${warning}\n`);
  if (page.cursor) session.terminal.err(`For older records, add --cursor ${page.cursor}\n`);
}

export const register: Register = (program, wrap) => {
  addExamples(program.command('audit'), 'skein audit', {
    note: 'Show what was done to web1 in the last week',
    line: 'skein audit --object web1 --since 7d',
  })
    .description('show who did what, newest first')
    .option('--object <name>', 'only records about this instance, node, user or other object')
    .option('--user <name>', 'only what this user or token did')
    .option('--project <name>', 'only records about this project and its objects')
    .option('--kind <kind>', 'job, change, login, console or refusal')
    .option('--job <id>', 'only records about this job')
    .option('--since <time>', 'an age such as 7d, or a time in UTC such as 2026-01-31T12:00')
    .option('--until <time>', 'only records before this age or time')
    .option('-n, --limit <count>', 'how many records to read (default: 50, or all with --csv)')
    .option('--cursor <cursor>', 'continue after an earlier page')
    .option('--details', 'also show the recorded parameters, and old and new values')
    .option('--sentences', 'show one sentence for each action, with its old and new values')
    .option('--csv', 'export one line for each action, for a spreadsheet')
    .action(wrap(list));
};
