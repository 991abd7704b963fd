/** `skein audit`: who did what, when, from where and with what result. */
import type { ApiMethods } from '../../../src/node/services/api/api-types.ts';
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
  readonly limit: string;
  readonly details?: boolean;
}

/** Returns seconds since 1970. */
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

function cellsOf(record: Method['result']['records'][number]): readonly string[] {
  const { time, user, address, node, action, objects, job, result, count, details } = record;
  return [
    new Date(time * 1000).toISOString().slice(0, 19).replace('T', ' '),
    user,
    address,
    node,
    action,
    objects.join(','),
    String(job ?? ''),
    count > 1 ? `${result} (${count} times)` : result,
    Object.entries(details)
      .map(([name, value]) => `${name}=${JSON.stringify(value)}`)
      .join(' '),
  ].map((cell) => cell || '-');
}

async function list(session: Session, { details, ...options }: AuditOptions): Promise<void> {
  const now_ms = session.terminal.now_ms();
  const page = await session.call('audit.list', {
    ...options,
    job: options.job === undefined ? undefined : parseWhole(options.job, '--job', 1),
    since: parseTime(options.since, '--since', now_ms),
    until: parseTime(options.until, '--until', now_ms),
    limit: parseWhole(options.limit, '--limit', 1),
  });
  if (session.globals.json) return session.printJson(page);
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
    .option('-n, --limit <count>', 'how many records to show, up to 1000', '50')
    .option('--cursor <cursor>', 'continue after an earlier page')
    .option('--details', 'also show the recorded parameters')
    .action(wrap(list));
};
