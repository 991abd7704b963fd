/**
 * `skein import ganeti`: previews the import of a Ganeti cluster's configuration, or imports it with a
 * sequence of jobs.
 */

import type { Command } from 'commander';
import { isTakenInPlace } from '../../../src/config/disk-templates.ts';
import { isLeftOutNote } from '../../../src/errors/released-messages.ts';
import { DocumentError, type GanetiDocument, releaseOf } from '../../../src/ganeti/document.ts';
import { type ImportPlan, planImport, shownPlan } from '../../../src/ganeti/import-plan.ts';
import type { InPlace, PendingGuest } from '../../../src/ganeti/planning.ts';
import { inPlaceSteps, markOffline, takeoverSteps } from '../../../src/ganeti/takeover-steps.ts';
import { oneLine } from '../../../src/text/escape.ts';
import { formatTable } from '../../output/table.ts';
import { addExamples } from '../../runtime/examples.ts';
import { CliError, type ExitStatus, exit_status, usageError } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { submitJobs } from '../../runtime/submit.ts';
import { readDocument } from './ganeti-file.ts';
import { checkGuests } from './import-check.ts';
import { registerUndo } from './import-undo.ts';

interface ImportOptions {
  readonly yes?: boolean;
  readonly dryRun?: boolean;
  readonly filters?: boolean;
  readonly steps?: boolean;
  readonly node?: string;
  readonly inPlace?: boolean;
  readonly check?: boolean;
  readonly instance?: string;
  readonly extentSize?: string;
}

const lastStep = ({ inPlace }: ImportOptions): string =>
  `# When all guests are here, its job filters: skein import ganeti ${inPlace ? '--in-place ' : ''}--yes --filters FILE`;
/** The maximum number of names that the report shows in one list. */
const max_names = 4;
const columns = [
  { title: '', align: 'left' },
  ...['to import', 'already present', 'skipped'].map((title) => ({ title, align: 'right' }) as const),
] as const;

function reportLines(document: GanetiDocument, plan: ImportPlan): readonly string[] {
  const missing = plan.nodes.filter(([, ours]) => ours === null).map(([theirs]) => theirs);
  const pending = plan.takeovers?.pending.map(({ name }) => name) ?? [];
  const kinds = Object.entries(plan.fates).map(([kind, { taken, there, left_out }]) => [
    kind,
    ...[taken, there, left_out].map(String),
  ]);
  return [
    `Cluster ${document.cluster.cluster_name} of Ganeti ${releaseOf(document)}, ${plan.nodes.length} node${plan.nodes.length === 1 ? '' : 's'}, ${plan.nodes.length - missing.length} of them members here`,
    ...(missing.length === 0 ? [] : [`  not members yet: ${listNames(missing)} (skein node add)`]),
    '',
    ...formatTable(columns, kinds, { headers: true, separator: null }),
    '',
    ...(pending.length === 0 ? [] : [`To be taken over in place later: ${listNames(pending)}`, '']),
    ...(plan.notes.length === 0 ? [] : ['Differences after the import:']),
    ...plan.notes.map(({ about, text }) => `  ${listNames(about)}: ${text}`),
    ...(plan.notes.length === 0 ? [] : ['']),
    plan.steps.length === 0
      ? `There is nothing to import${plan.filters.length === 0 ? '' : ' except job filters'}.`
      : `Jobs (${plan.steps.length}):`,
    ...plan.steps.map(({ title }) => `  ${title}`),
  ];
}

function listNames(names: readonly string[]): string {
  const shown = names.slice(0, max_names).join(', ');
  return names.length > max_names ? `${shown} and ${names.length - max_names} more` : shown;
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
  guests: readonly PendingGuest[],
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
    `some instances would not start here (${listNames([...names])}); ${consequence}`,
    'set up the directories that are named above, or correct parameters with skein instance modify -H; then run this command again',
  );

function readInPlace(
  { instances }: GanetiDocument,
  { inPlace, instance }: ImportOptions,
): InPlace | undefined {
  if (instance === undefined) return inPlace ? {} : undefined;
  if (!inPlace)
    throw usageError('--instance needs --in-place', 'skein import ganeti --in-place --instance NAME FILE');
  if (Object.values(instances).some(({ name }) => name === instance)) return { only: [instance] };
  throw new CliError(
    `Ganeti has no instance ${oneLine(instance)}`,
    'its full name, as gnt-instance list shows it',
  );
}

/**
 * Throws unless the instance is already imported, or this plan takes it over from Ganeti. Otherwise a script
 * would go on to start an instance that still belongs to Ganeti.
 */
function needTakenOver(plan: ImportPlan, name: string, is_here: boolean): void {
  if (is_here || plan.takeovers?.taken.some((guest) => guest.name === name)) return;
  const state = plan.takeovers?.pending.find((guest) => guest.name === name)?.admin_state;
  if (state !== undefined)
    throw new CliError(
      `instance ${name} is ${state} in Ganeti, and must be offline`,
      `gnt-instance shutdown ${name} && ${markOffline(name)}`,
    );
  throw notInPlace(plan, name);
}

function notInPlace(plan: ImportPlan, name: string): CliError {
  const why = plan.notes.find(({ about, text }) => about.includes(`instance ${name}`) && isLeftOutNote(text));
  return new CliError(
    `instance ${name} is ${oneLine(why?.text ?? 'not waiting to be taken over in place')}`,
    'skein import ganeti --in-place --steps FILE',
  );
}

async function printSteps(session: Session, plan: ImportPlan, options: ImportOptions): Promise<ExitStatus> {
  const isWanted = ({ name, node }: PendingGuest): boolean =>
    node === (options.node ?? node) && name === (options.instance ?? name);
  const wanted = plan.guests.filter(isWanted);
  const refused = await refusedByQemu(session, wanted);
  const guests = wanted.filter(({ name }) => !refused.has(name));
  const { taken = [], pending = [] } = plan.takeovers ?? {};
  const staying = [...taken, ...pending].filter(isWanted);
  if (session.globals.json)
    session.printJson([...guests, ...staying.map((guest) => ({ ...guest, in_place: true }))]);
  else
    session.printLines([
      ...takeoverSteps(guests),
      ...inPlaceSteps(staying),
      ...(plan.filters.length === 0 ? [] : [lastStep(options)]),
    ]);
  if (refused.size > 0) throw notStartable(refused, 'their steps are left out');
  return exit_status.ok;
}

async function checkPending(
  session: Session,
  plan: ImportPlan,
  { instance }: ImportOptions,
): Promise<ExitStatus> {
  if (plan.takeovers === undefined)
    throw usageError('--check needs --in-place', 'skein import ganeti --in-place --check FILE');
  const { checks } = plan.takeovers;
  if (instance !== undefined && checks.length === 0) throw notInPlace(plan, instance);
  let worst: ExitStatus = exit_status.ok;
  for (const { title, ops } of checks) {
    session.terminal.err(`${oneLine(title)}\n`);
    const status = await submitJobs(session, [ops], {});
    if (status !== exit_status.ok) worst = status;
  }
  if (worst === exit_status.ok) return worst;
  throw new CliError(
    'not every instance would start here; leave those running under Ganeti',
    'import the configuration first (--in-place --yes), and correct parameters with gnt-instance modify -H',
    worst,
  );
}

async function importGaneti(session: Session, path: string, options: ImportOptions): Promise<ExitStatus> {
  const extent_mib = readExtent(options.extentSize);
  const document = readDocument(path, session.terminal.cwd);
  const in_place = readInPlace(document, options);
  const present = await session.call('config.get', {});
  const plan = planOrRefuse(document, present, extent_mib, in_place);
  if (options.steps === true) return await printSteps(session, plan, options);
  if (options.check === true) return await checkPending(session, plan, options);
  const real = options.yes === true && options.dryRun !== true;
  const { instance: only } = options;
  if (real && only !== undefined)
    needTakenOver(
      plan,
      only,
      present.instances.some(
        ({ uuid, disk_template }) => document.instances[uuid]?.name === only && isTakenInPlace(disk_template),
      ),
    );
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
  const refused = await refusedByQemu(session, only === undefined ? plan.guests : []);
  if (refused.size > 0) throw notStartable(refused, 'they are imported, but leave them running under Ganeti');
  for (const { reason_trail, ...rule } of options.filters ? plan.filters : []) {
    await session.call('filter.set', { ...rule, reason: reason_trail });
    session.terminal.err(`job filter ${oneLine(rule.uuid)} is active\n`);
  }
  const but = options.filters || plan.filters.length === 0 ? '' : ' except job filters';
  const left = plan.guests.length + (plan.takeovers?.pending.length ?? 0);
  const done =
    plan.takeovers === undefined
      ? `Everything${but} was imported`
      : `Taken over in place: ${plan.takeovers.taken.length}`;
  session.terminal.err(
    `${done}. Guests still under Ganeti: ${left}. To take them over, run the same command with --steps.\n`,
  );
  return exit_status.ok;
}

export function registerImportGaneti(parent: Command, wrap: Wrap): void {
  addExamples(
    parent.command('ganeti'),
    { note: 'Preview the import', line: 'skein import ganeti config.data' },
    { note: 'Import the configuration', line: 'skein import ganeti --yes config.data' },
    {
      note: 'Print the commands that take over the guests of n2',
      line: 'skein import ganeti --steps --node n2 config.data',
    },
    {
      note: 'Take over a guest that is offline in Ganeti, without copying its disks',
      line: 'skein import ganeti --in-place --yes --instance web1.example.com config.data',
    },
  )
    .description(
      'preview the import of a Ganeti cluster (2.16 to 3.1), or import it with --yes; without --in-place, disks and guests are not touched',
    )
    .argument('<file>', 'Ganeti’s config.data; - is standard input')
    .option('--yes', 'import the configuration; objects that already exist are not changed')
    .option(
      '--in-place',
      'keep plain, drbd, rbd, ext, blockdev and gluster disks where they are, and take over those of their instances that are offline in Ganeti',
    )
    .option(
      '--check',
      'with --in-place: only check that the instances would start here; their guests keep running',
    )
    .option('--instance <name>', 'with --in-place: check or take over only this instance')
    .option('--filters', 'with --yes: also import the job filters; do this last, after all guests have moved')
    .option('--dry-run', 'only preview the import (the default without --yes)')
    .option('--steps', 'print the commands that take over the guests, node by node')
    .option('--node <node>', 'with --steps: only the guests of this node')
    .option('--extent-size <mib>', 'extent size of Ganeti’s LVM volume groups, in MiB (default: 4)')
    .action(wrap(importGaneti));
  registerUndo(parent, wrap);
}
