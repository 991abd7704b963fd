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

function parameterTable(command: Command): string {
  const rows = parameters(command).map(([term, description]) => [code(term), prose(description)]);
  return rows.length === 0 ? '' : table(['Argument or option', 'Meaning'], rows);
}

function sections(command: Command, path: readonly string[]): readonly string[] {
  const below = subcommands(command);
  const examples = examplesOf(command).flatMap(({ line, note }) => (note ? [`# ${note}`, line] : [line]));
  return [
    `${'#'.repeat(path.length)} ${path.join(' ')}`,
    sentence(command.description()),
    below.length === 0 ? `Usage: ${code(command.createHelp().commandUsage(command))}` : '',
    parameterTable(command),
    examples.length === 0 ? '' : ['```sh', ...examples, '```'].join('\n'),
    ...below.flatMap((child) => sections(child, [...path, child.name()])),
  ];
}

export async function commandsPage(): Promise<string> {
  const program = await wholeProgram();
  const groups = subcommands(program);
  return page('Commands', [
    groups.map((group) => `[${group.name()}](#skein-${group.name()})`).join(', '),
    'Every command takes these options. See also the [exit codes](exit-codes.md).',
    parameterTable(program),
    ...groups.flatMap((group) => sections(group, ['skein', group.name()])),
  ]);
}
