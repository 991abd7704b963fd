/** `skein import ganeti`: what a Ganeti cluster would be here, and its entering, job by job. */
import { resolve } from 'node:path';
import { DocumentError, type GanetiDocument, parseDocument, releaseOf } from '../../src/ganeti/document.ts';
import { type ImportPlan, planImport, shownPlan } from '../../src/ganeti/import-plan.ts';
import type { WaitingGuest } from '../../src/ganeti/planning.ts';
import { takeoverSteps } from '../../src/ganeti/takeover-steps.ts';
import { oneLine } from '../../src/text/escape.ts';
import { input_limits } from '../../src/text/input-limits.ts';
import { readTextFileSync } from '../../src/text/read-file.ts';
import { formatTable } from '../output/table.ts';
import { addExamples } from '../runtime/examples.ts';
import { CliError, type ExitStatus, exit_status, usageError } from '../runtime/exit-status.ts';
import type { Register } from '../runtime/register.ts';
import type { Session } from '../runtime/session.ts';
import { submitJobs } from '../runtime/submit.ts';
import { checkGuests } from './import-check.ts';

interface ImportOptions {
  readonly yes?: boolean;
  readonly dryRun?: boolean;
  readonly filters?: boolean;
  readonly steps?: boolean;
  readonly node?: string;
  readonly extentSize?: string;
}

const last_step = '# When all guests are here, its job filters: skein import ganeti --yes --filters FILE';
/** Of names behind one note. */
const most_names = 4;
const columns = [
  { title: '', align: 'left' },
  ...['to import', 'already present', 'skipped'].map((title) => ({ title, align: 'right' }) as const),
] as const;

function readDocument(path: string, cwd: string): GanetiDocument {
  let text: string;
  try {
    text = readTextFileSync(path === '-' ? 0 : resolve(cwd, path), input_limits.cluster_file);
  } catch (error) {
    throw new CliError(`${path} cannot be read: ${(error as Error).message}`, "Ganeti's config.data");
  }
  try {
    return parseDocument(text);
  } catch (error) {
    if (!(error instanceof DocumentError)) throw error;
    const problems = error.problems.map((problem) => `\n  ${oneLine(problem)}`).join('');
    throw usageError(
      `${path} is not a valid Ganeti configuration:${problems}`,
      '/var/lib/ganeti/config.data from the Ganeti master node; run cfgverify there for details',
    );
  }
}

function reportLines(document: GanetiDocument, plan: ImportPlan): readonly string[] {
  const missing = plan.nodes.filter(([, ours]) => ours === null).map(([theirs]) => theirs);
  const kinds = Object.entries(plan.fates).map(([kind, { taken, there, left_out }]) => [
    kind,
    ...[taken, there, left_out].map(String),
  ]);
  return [
    `Cluster ${document.cluster.cluster_name} of Ganeti ${releaseOf(document)}, ${plan.nodes.length} node${plan.nodes.length === 1 ? '' : 's'}, ${plan.nodes.length - missing.length} of them members here`,
    ...(missing.length === 0 ? [] : [`  not members yet: ${some(missing)} (skein node add)`]),
    '',
    ...formatTable(columns, kinds, { headers: true, separator: null }),
    '',
    ...(plan.notes.length === 0 ? [] : ['Differences after the import:']),
    ...plan.notes.map(({ about, text }) => `  ${some(about)}: ${text}`),
    ...(plan.notes.length === 0 ? [] : ['']),
    plan.steps.length === 0
      ? `There is nothing to import${plan.filters.length === 0 ? '' : ' except job filters'}.`
      : `Jobs (${plan.steps.length}):`,
    ...plan.steps.map(({ title }) => `  ${title}`),
  ];
}

function some(names: readonly string[]): string {
  const shown = names.slice(0, most_names).join(', ');
  return names.length > most_names ? `${shown} and ${names.length - most_names} more` : shown;
}

function readExtent(text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  if (/^[1-9]\d{0,4}$/.test(text)) return Number(text);
  throw usageError(
    `--extent-size: invalid size "${text}": expected a whole number of MiB`,
    '--extent-size 4 (see `vgs -o vg_extent_size`)',
  );
}

function planOrRefuse(...given: Parameters<typeof planImport>): ImportPlan {
  try {
    return planImport(...given);
  } catch (error) {
    if (!(error instanceof DocumentError)) throw error;
    throw new CliError(
      `nothing was imported: ${error.problems.map(oneLine).join('; ')}`,
      'change or remove what is named (for a network: take the instance’s NIC out of it), then import again',
    );
  }
}

async function refusedByQemu(
  session: Session,
  guests: readonly WaitingGuest[],
): Promise<ReadonlySet<string>> {
  if (guests.length > 0)
    session.terminal.err(
      `Checking ${guests.length} instance${guests.length === 1 ? ' with QEMU on its node' : 's with QEMU on their nodes'}\n`,
    );
  const { refused, lines } = await checkGuests(session, guests);
  for (const line of lines) session.terminal.err(`${oneLine(line)}\n`);
  return refused;
}

const notStartable = (names: ReadonlySet<string>, consequence: string): CliError =>
  new CliError(
    `some instances would not start here (${some([...names])}); ${consequence}`,
    'correct their parameters with skein instance modify -H, then run this command again',
  );

async function importGaneti(session: Session, path: string, options: ImportOptions): Promise<ExitStatus> {
  const extent_mib = readExtent(options.extentSize);
  const document = readDocument(path, session.terminal.cwd);
  const plan = planOrRefuse(document, await session.call('config.get', {}), extent_mib);
  if (options.steps === true) {
    const wanted = plan.guests.filter(({ node }) => node === (options.node ?? node));
    const refused = await refusedByQemu(session, wanted);
    const guests = wanted.filter(({ name }) => !refused.has(name));
    if (session.globals.json) session.printJson(guests);
    else session.printLines([...takeoverSteps(guests), ...(plan.filters.length === 0 ? [] : [last_step])]);
    if (refused.size > 0) throw notStartable(refused, 'their steps are left out');
    return exit_status.ok;
  }
  const real = options.yes === true && options.dryRun !== true;
  if (session.globals.json && !real) {
    session.printJson(shownPlan(plan));
    return exit_status.ok;
  }
  if (!session.globals.json) session.printLines(reportLines(document, plan).map(oneLine));
  if (!real) {
    session.terminal.err('Nothing was changed. To import, run the same command with --yes.\n');
    return exit_status.ok;
  }
  for (const [at, { title, ops }] of plan.steps.entries()) {
    session.terminal.err(`${at + 1}/${plan.steps.length} ${title}\n`);
    const status = await submitJobs(session, [ops], { reason: `import of ${document.cluster.cluster_name}` });
    if (status === exit_status.ok) continue;
    throw new CliError(
      `the import stopped at job ${at + 1} of ${plan.steps.length}, "${title}": the earlier jobs are not rolled back`,
      'fix the error above and run the same command again; it continues where it stopped',
      status,
    );
  }
  const refused = await refusedByQemu(session, plan.guests);
  if (refused.size > 0) throw notStartable(refused, 'they are imported, but leave them running under Ganeti');
  for (const { reason_trail, ...rule } of options.filters ? plan.filters : []) {
    await session.call('filter.set', { ...rule, reason: reason_trail });
    session.terminal.err(`job filter ${oneLine(rule.uuid)} is active\n`);
  }
  const but = options.filters || plan.filters.length === 0 ? '' : ' except job filters';
  session.terminal.err(
    `Everything${but} was imported. Guests still under Ganeti: ${plan.guests.length}. To take them over, run the same command with --steps.\n`,
  );
  return exit_status.ok;
}

export const register: Register = (program, wrap) => {
  const parent = program.command('import').description('import the configuration of a Ganeti cluster');
  addExamples(
    parent.command('ganeti'),
    { note: 'Preview the import', line: 'skein import ganeti config.data' },
    { note: 'Import the configuration', line: 'skein import ganeti --yes config.data' },
    {
      note: 'Print the commands that take over the guests of n2',
      line: 'skein import ganeti --steps --node n2 config.data',
    },
  )
    .description(
      'preview the import of a Ganeti cluster (2.16 to 3.1), or import it with --yes; disks and guests are not touched',
    )
    .argument('<file>', 'Ganeti’s config.data; - is standard input')
    .option('--yes', 'import the configuration; objects that already exist are not changed')
    .option('--filters', 'with --yes: also import the job filters; do this last, after all guests have moved')
    .option('--dry-run', 'only preview the import (the default without --yes)')
    .option('--steps', 'print the commands that take over the guests, node by node')
    .option('--node <node>', 'with --steps: only the guests of this node')
    .option('--extent-size <mib>', 'extent size of Ganeti’s LVM volume groups, in MiB (default: 4)')
    .action(wrap(importGaneti));
};
