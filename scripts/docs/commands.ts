/** The command reference, from the same definitions as `--help`. */
import type { Command } from 'commander';
import { createProgram, registerGroups } from '../../cli/command-line.ts';
import { examplesOf } from '../../cli/runtime/examples.ts';
import { processTerminal } from '../../cli/runtime/terminal.ts';
import { code, page, prose, sentence, table } from './markdown.ts';

/** The `skein` program with all of its commands, none of which does anything. */
export async function wholeProgram(): Promise<Command> {
  const program = createProgram(processTerminal());
  await registerGroups(program, () => async () => undefined, 'all');
  return program;
}

export function subcommands(command: Command): readonly Command[] {
  const visible = command.createHelp().visibleCommands(command);
  return command.commands.filter((child) => !child.name().startsWith('__') && visible.includes(child));
}

/** The arguments and options of a command, each with its description. Required options come first. */
export function parameters(command: Command): readonly (readonly [string, string])[] {
  const help = command.createHelp();
  return [
    ...help.visibleArguments(command).map((each) => [each.name(), help.argumentDescription(each)] as const),
    ...help
      .visibleOptions(command)
      .filter(({ long }) => long !== '--help')
      .toSorted((a, b) => Number(b.mandatory) - Number(a.mandatory))
      .map((each) => {
        const description = `${help.optionDescription(each)}${each.mandatory ? ' (required)' : ''}`;
        return [help.optionTerm(each), description] as const;
      }),
  ];
}

type Parameter = ReturnType<typeof parameters>[number];

/** An option is described only once if at least this many commands have it with the same text. */
const min_commands_of_common_option = 10;

/** The last flag of an option, such as `--output` for `-o, --output <fields>`. An argument has none. */
const flagOf = ([term]: Parameter): string | undefined => /(?<=^|, )-[\w-]+(?= |$)/.exec(term)?.[0];

const keyOf = (parameter: Parameter): string => parameter.join('\n');

const commandsBelow = (command: Command): readonly Command[] =>
  subcommands(command).flatMap((child) => [child, ...commandsBelow(child)]);

/**
 * The options that many commands share, sorted by their flags. Commands name them only by the flag, so a flag
 * that has several texts is common only with the most frequent one.
 */
function commonOptions(program: Command): readonly Parameter[] {
  const options = commandsBelow(program).flatMap(parameters).filter(flagOf);
  const frequent = [...Map.groupBy(options, keyOf).values()]
    .filter((uses) => uses.length >= min_commands_of_common_option)
    .toSorted((a, b) => b.length - a.length)
    .map((uses) => uses[0]!);
  return [...Map.groupBy(frequent, flagOf).values()]
    .map((texts) => texts[0]!)
    .toSorted((a, b) => flagOf(a)!.localeCompare(flagOf(b)!, 'en'));
}

function parameterTable(list: readonly Parameter[]): string {
  const rows = list.map(([term, description]) => [code(term), prose(description)]);
  return rows.length === 0 ? '' : table(['Argument or option', 'Meaning'], rows);
}

/** The heading of the section that describes each option, by the option's key. */
type Homes = ReadonlyMap<string, string>;

const common_heading = 'Common options';
const job_heading = 'Job options';
const job_flags: readonly string[] = ['--submit', '--print-jobid', '--priority', '--reason', '--dry-run'];

const isForJobs = (option: Parameter): boolean => job_flags.includes(flagOf(option)!);
const isShared = (heading: string): boolean => heading === common_heading || heading === job_heading;

const headingOf = (command: Command): string =>
  command.parent ? `${headingOf(command.parent)} ${command.name()}` : command.name();

/** An option that is not common is described at the command with the most options that has it. */
function homesOf(program: Command, common: readonly Parameter[]): Homes {
  const largest_last = commandsBelow(program)
    .toSorted((a, b) => b.options.length - a.options.length)
    .toReversed();
  const homesAt = (heading: string, list: readonly Parameter[]): (readonly [string, string])[] =>
    list.filter(flagOf).map((option) => [keyOf(option), heading]);
  return new Map([
    ...largest_last.flatMap((command) => homesAt(headingOf(command), parameters(command))),
    ...homesAt(common_heading, common),
    ...homesAt(job_heading, common.filter(isForJobs)),
  ]);
}

/** A link for a single option would be no shorter than its description. */
const isWorthLink = (heading: string, options: readonly Parameter[]): boolean =>
  isShared(heading) || options.length > 1;

function linkLine(heading: string, options: readonly Parameter[]): string {
  const link = `[${heading}](#${heading.toLowerCase().replaceAll(' ', '-')})`;
  if (heading === job_heading && options.length === job_flags.length) return link;
  const flags = options.map((option) => code(flagOf(option)!)).join(', ');
  return `${isShared(heading) ? link : `As for ${link}`}: ${flags}`;
}

function sections(command: Command, homes: Homes): readonly string[] {
  const below = subcommands(command);
  const heading = headingOf(command);
  const all = parameters(command).filter(([, description]) => description !== '');
  const elsewhere = [...Map.groupBy(all, (each) => homes.get(keyOf(each)) ?? heading)].filter(
    ([home, options]) => home !== heading && isWorthLink(home, options),
  );
  // An example without a note shows little more than the usage line.
  const examples = examplesOf(command).flatMap(({ line, note }) => (note ? [`# ${note}`, line] : []));
  const usage = command.createHelp().commandUsage(command);
  const has_usage = below.length === 0 && usage.replace(' [options]', '') !== heading;
  return [
    `${'#'.repeat(heading.split(' ').length)} ${heading}`,
    sentence(command.description()),
    has_usage ? `Usage: ${code(usage)}` : '',
    parameterTable(all.filter((each) => !elsewhere.some(([, options]) => options.includes(each)))),
    ...elsewhere.map(([home, options]) => linkLine(home, options)),
    examples.length === 0 ? '' : ['```sh', ...examples, '```'].join('\n'),
    ...below.flatMap((child) => sections(child, homes)),
  ];
}

export async function commandsPage(): Promise<string> {
  const program = await wholeProgram();
  const groups = subcommands(program);
  const common = commonOptions(program);
  const homes = homesOf(program, common);
  return page('Commands', [
    groups.map((group) => `[${group.name()}](#skein-${group.name()})`).join(', '),
    'Every command takes these options, and shows further examples with `--help`. See also the [exit codes](exit-codes.md).',
    parameterTable(parameters(program)),
    `## ${common_heading}`,
    'Many commands share these options. Each command below names those that it takes.',
    parameterTable(common.filter((option) => !isForJobs(option))),
    `## ${job_heading}`,
    'A command that links to this section takes all of these options, unless it names some of them.',
    parameterTable(common.filter(isForJobs)),
    ...groups.flatMap((group) => sections(group, homes)),
  ]);
}
