/**
 * Builds Ganeti's programs `gnt-instance`, `gnt-node` and so on, which are links to `bin/skein`. Each program
 * has the commands of the matching group, such as `skein instance`, plus the Ganeti commands that Skein lacks
 * or names differently.
 */
import { type Command, Option } from 'commander';
import { ganeti_version } from '../../src/node/base/api/api-data.ts';
import { expectCommand } from '../runtime/asked-command.ts';
import { usageError } from '../runtime/exit-status.ts';
import type { Group, Wrap } from '../runtime/register.ts';
import { ganeti_nouns } from './nouns.ts';

export { expandOptionPrefixes } from './option-prefixes.ts';

interface Called {
  /** The root program, which has no commands yet. */
  readonly program: Command;
  readonly groups: readonly Group[];
  readonly wrap: Wrap;
  /** The command that was typed, or null to load all commands. */
  readonly asked: string | null;
}

/**
 * Makes every command accept Ganeti's common options, because scripts pass them to any command. They have no
 * effect on commands that submit no job.
 */
function addCommonOptions(command: Command): void {
  for (const flags of ['-d, --debug', '--reason <text>', '--priority <priority>']) {
    const option = new Option(flags).hideHelp();
    if (!command.options.some(({ long }) => long === option.long)) command.addOption(option);
  }
  for (const below of command.commands) addCommonOptions(below);
}

/**
 * Builds one of Ganeti's programs.
 * @param name the program's name, such as `gnt-instance`
 * @throws CliError if Ganeti has no program of that name
 */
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
  // Scripts call `list` most often, so it skips loading Ganeti's additional commands and options, which it
  // does not need. The exception is `gnt-job`, whose `list` is always loaded with them.
  if (asked !== 'list' || noun === 'job' || !group) {
    const { addGanetiCommands } = await import('./commands.ts');
    addGanetiCommands(own, noun, wrap);
  }
  for (const command of own.commands) addCommonOptions(command);
  return own;
}
