/**
 * `skein site compare`: a site is a paired cluster that keeps stopped copies (standbys) of instances. The
 * command shows how the objects that these copies need, such as networks and projects, differ between the
 * sites, and can copy them to this site. `--copy` submits exactly what was shown, so the other site cannot
 * change it after the confirmation.
 */

import type { Command } from 'commander';
import type { ApiMethods } from '../../../src/node/services/api/api-types.ts';
import { oneLine } from '../../../src/text/escape.ts';
import { counted } from '../../../src/text/quantities.ts';
import { confirm } from '../../runtime/confirm.ts';
import { addExamples } from '../../runtime/examples.ts';
import { type ExitStatus, exit_status, usageError } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { submitJobs } from '../../runtime/submit.ts';

type Comparison = ApiMethods['site.compare']['result'][number];
type Difference = Comparison['here'][number];

interface Options {
  readonly copy?: true;
  readonly only?: string;
  readonly dryRun?: true;
  readonly force?: true;
}

const indented = (depth: number, text: string): string => `${'  '.repeat(depth)}${oneLine(text)}`;
const isSet = (value: unknown): boolean => Boolean(value) && !['[]', '{}'].includes(JSON.stringify(value));

function headline({ kind, name, state, fields }: Comparison['there'][number]): string {
  return indented(
    1,
    `${kind} ${name} ${state === 'missing' ? 'is missing' : `differs in ${fields.join(', ')}`}`,
  );
}

function* details(difference: Difference): Iterable<string> {
  yield headline(difference);
  for (const { field, here, there } of difference.values) {
    if (difference.state === 'different')
      yield indented(2, `${field}: ${JSON.stringify(here)} here, ${JSON.stringify(there)} wanted`);
    else if (isSet(there)) yield indented(2, `${field}: ${JSON.stringify(there)}`);
  }
  if (difference.note !== null) yield indented(2, `Note: ${difference.note}`);
}

function* linesOf({ name, error, here, there }: Comparison): Iterable<string> {
  if (error !== null) yield `Site ${name} was not compared: ${error}`;
  else if (here.length + there.length === 0)
    yield `Nothing that the standbys need differs from site ${name}.`;
  if (here.length > 0) yield `At this site, for the instances of site ${name}:`;
  for (const difference of here) yield* details(difference);
  if (there.length > 0) yield `At site ${name}, where skein site compare shows the values and can copy them:`;
  yield* there.map(headline);
}

function show(session: Session, sites: readonly Comparison[]): ExitStatus {
  if (session.globals.json) session.printJson(sites);
  else if (sites.length === 0) session.print('There is no other site. Pair one with skein site add.');
  else session.printLines(sites.flatMap((site) => [...linesOf(site)]));
  return sites.some(({ error }) => error !== null) ? exit_status.failure : exit_status.ok;
}

function chosen({ name, here, there }: Comparison, { only }: Options): readonly Difference[] {
  if (here.length === 0 && there.length > 0)
    throw usageError(
      `only site ${name} lacks something, and one site cannot change another`,
      'skein site compare --copy at that site',
    );
  const names = only?.split(',');
  const unknown = names?.find((each) => !here.some((difference) => difference.name === each));
  if (unknown !== undefined)
    throw usageError(`--only: nothing named "${unknown}" differs`, `skein site compare ${name}`);
  return here.filter(
    (difference) => difference.copy.length > 0 && (names?.includes(difference.name) ?? true),
  );
}

/**
 * Submits the copy jobs in order. It stops at the first failure, because later objects may depend on earlier
 * ones.
 */
async function submitAll(
  session: Session,
  site: string,
  differences: readonly Difference[],
): Promise<ExitStatus> {
  const options = { quiet: session.globals.json === true, reason: `a copy from site ${site}` };
  for (const { op } of differences.flatMap((each) => each.copy).sort((a, b) => a.stage - b.stage)) {
    const status = await submitJobs(session, [[op]], options);
    if (status !== exit_status.ok) return status;
  }
  return exit_status.ok;
}

async function copy(session: Session, site: Comparison, options: Options): Promise<ExitStatus> {
  const { name } = site;
  const differences = chosen(site, options);
  const { json } = session.globals;
  if (differences.length === 0) return show(session, [site]);
  const objects = counted(differences.length, 'object');
  if (options.dryRun || !json) show(session, [{ ...site, here: differences, there: [] }]);
  if (options.dryRun) {
    if (!json) session.print(`This would copy ${objects}. Nothing was changed.`);
    return exit_status.ok;
  }
  await confirm(
    session,
    `This copies ${objects} from site ${name}. The changes also apply to this site's own instances.`,
    options.force === true,
  );
  const status = await submitAll(session, name, differences);
  if (status === exit_status.ok) return show(session, await session.call('site.compare', { name }));
  session.terminal.err(
    'The copy has stopped. Remove the cause and repeat it, or choose objects with --only.\n',
  );
  return status;
}

async function compare(session: Session, name: string | undefined, options: Options): Promise<ExitStatus> {
  if (!options.copy && (options.dryRun || options.force || options.only !== undefined))
    throw usageError('--only, --dry-run and --force need --copy', 'skein site compare --help');
  const sites = await session.call('site.compare', name === undefined ? {} : { name });
  if (options.copy && sites.length > 1)
    throw usageError('--copy needs the name of a site', 'skein site list');
  return options.copy && sites[0]?.error === null ? copy(session, sites[0], options) : show(session, sites);
}

export function addCompareCommand(site: Command, wrap: Wrap): void {
  addExamples(site.command('compare'), 'skein site compare', 'skein site compare prod --copy --dry-run')
    .description('compare the networks, security groups, projects and backup schedules that standbys need')
    .argument('[site]')
    .option('--copy', 'copy them to this site, without grants or tokens')
    .option('--only <names>', 'copy only the objects with these names (comma-separated)')
    .option('--dry-run', 'show what would be copied, but change nothing')
    .option('-f, --force', 'do not ask for confirmation')
    .action(wrap(compare));
}
