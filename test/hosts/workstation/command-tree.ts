import type { Command } from 'commander';
import { wholeProgram } from '../../../scripts/docs/commands.ts';

function leavesOf(parent: Command, prefix: string): readonly (readonly [string, Command])[] {
  return parent.commands.flatMap((command) => {
    const words = prefix + command.name();
    return command.commands.length === 0 ? [[words, command] as const] : leavesOf(command, `${words} `);
  });
}

/** Every command of `skein` by its words, such as `backup target add`. */
export const all_commands: ReadonlyMap<string, Command> = new Map(leavesOf(await wholeProgram(), ''));
