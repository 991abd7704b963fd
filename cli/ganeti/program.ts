/**
 * `gnt-instance`, `gnt-node` and so on: Ganeti's programs, by links of these names to `bin/skein`. Each is
 * the commands of `skein instance`, `skein node`, … under its own name, and beside them what Ganeti has and
 * Skein calls otherwise.
 */
import { type Command, Option } from 'commander';
import { ganeti_version } from '../../src/node/base/api/api-data.ts';
import { expectCommand } from '../runtime/asked-command.ts';
import { usageError } from '../runtime/exit-status.ts';
import type { Group, Wrap } from '../runtime/register.ts';
import { ganeti_nouns } from './nouns.ts';

export { expandOptionPrefixes } from './option-prefixes.ts';

interface Called {
  /** Without commands yet. */
  readonly program: Command;
  readonly groups: readonly Group[];
  readonly wrap: Wrap;
  /** The command that was typed; null: all are wanted. */
  readonly asked: string | null;
}

/** Scripts give these to any command, also to those that make no job here, where they change nothing. */
function addCommonOptions(command: Command): void {
  for (const flags of ['-d, --debug', '--reason <text>', '--priority <priority>']) {
    const option = new Option(flags).hideHelp();
    if (!command.options.some(({ long }) => long === option.long)) command.addOption(option);
  }
  for (const below of command.commands) addCommonOptions(below);
}

/** @param name `gnt-instance`. @throws CliError for a name that is none of Ganeti's */
export async function ganetiProgram(name: string, called: Called): Promise<Command> {
  const { program, groups, wrap, asked } = called;
  const noun = ganeti_nouns.find((known) => name === `gnt-${known}`);
  if (noun === undefined)
    throw usageError(
      `${name} is not a Ganeti program`,
      ganeti_nouns.map((known) => `gnt-${known}`).join(', '),
    );
  expectCommand(program, asked);
  const group = groups.find((known) => known.name === noun);
  if (group) (await group.load(asked))(program, wrap, asked);
  const own = program.commands.find((command) => command.name() === noun) ?? program.command(noun);
  own.name(name).helpCommand(false);
  own.parent = null;
  own.setOptionValue('ganeti', true);
  own
    .option('--socket <path>', 'the agent’s socket')
    .option('--json', 'print JSON')
    .option('-d, --debug', 'accepted for compatibility with Ganeti; has no effect')
    .version(
      `${name} (ganeti v${ganeti_version}) ${ganeti_version}`,
      '--version',
      'print the compatible Ganeti version',
    );
  // What every script calls most has nothing beside it, but for an option of gnt-job's.
  if (asked !== 'list' || noun === 'job' || !group) {
    const { addGanetiCommands } = await import('./commands.ts');
    addGanetiCommands(own, noun, wrap);
  }
  for (const command of own.commands) addCommonOptions(command);
  return own;
}
