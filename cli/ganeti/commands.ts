/** Adds the commands and options that the `gnt-*` programs have in addition to those of `skein`. */
import { Command } from 'commander';
import { registerTags } from '../commands/cluster/tag.ts';
import { CliError } from '../runtime/exit-status.ts';
import type { Wrap } from '../runtime/register.ts';
import { addClusterCommands } from './cluster.ts';
import { addDebugCommands } from './debug.ts';
import { addGroupCommands } from './group.ts';
import { speakGaneti } from './info.ts';
import { lookUpAddresses } from './init.ts';
import { missing } from './missing.ts';
import { addNodeCommands } from './node.ts';
import type { GanetiNoun } from './nouns.ts';
import { addGanetiOptions } from './options.ts';
import { addOsCommands } from './os.ts';

const additions: Partial<Record<GanetiNoun, (noun: Command, wrap: Wrap) => void>> = {
  cluster: addClusterCommands,
  debug: addDebugCommands,
  group: addGroupCommands,
  node: addNodeCommands,
  os: addOsCommands,
};

const has = (program: Command, name: string): boolean =>
  program.commands.some((command) => command.name() === name || command.aliases().includes(name));

/**
 * Adds the commands that `make` creates, except those that the program already has. Skein's own commands take
 * precedence.
 */
function addLacking(program: Command, make: (noun: Command) => void): void {
  const made = new Command().copyInheritedSettings(program);
  made.createCommand = program.createCommand;
  make(made);
  if (program.description() === '') program.description(made.description());
  for (const command of made.commands) if (!has(program, command.name())) program.addCommand(command);
}

export function addGanetiCommands(program: Command, noun: GanetiNoun, wrap: Wrap): void {
  addLacking(program, (made) => {
    additions[noun]?.(made, wrap);
    if (noun === 'cluster' || noun === 'group' || noun === 'instance' || noun === 'node')
      registerTags(made, wrap, noun);
    for (const [name, [why, next]] of Object.entries(missing[noun]))
      made
        .command(name)
        .description(`not supported: ${why}`)
        .argument('[words...]')
        .allowUnknownOption()
        .action(() => {
          throw new CliError(`${program.name()} ${name}: ${why}`, next);
        });
  });
  speakGaneti(program, noun, wrap);
  if (noun === 'cluster') lookUpAddresses(program.commands.find((command) => command.name() === 'init'));
  for (const command of program.commands) addGanetiOptions(command, noun);
}
