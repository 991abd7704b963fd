/**
 * `skein htools hbal ARGS…`: offers Ganeti's placement tools (htools) as subcommands of `skein`. All
 * arguments after the tool's name are passed to the tool unchanged, and so are its output and exit status on
 * the way back. This file only looks up the tool, and chooses the agent from which the tools' option `-L`
 * reads the live cluster.
 */
import type { Command } from 'commander';
import type { World } from '../../htools/program.ts';
import { programs } from '../../htools/programs.ts';
import { real_world } from '../../htools/world.ts';
import { addExamples } from '../../runtime/examples.ts';
import { agentOf } from '../../runtime/htools-agent.ts';
import type { Register } from '../../runtime/register.ts';
import { Session } from '../../runtime/session.ts';

const summaries: Readonly<Record<string, string>> = {
  hbal: 'plan the moves that balance a node group; -L -X executes them',
  hail: 'answer an allocator request from a file',
  hspace: 'compute how many more instances fit',
  hroller: 'compute which nodes can be rebooted together',
  hcheck: 'check the balance and N+1 redundancy of a cluster',
  hinfo: 'show the cluster as the other htools see it',
};

function worldOf({ terminal, globals }: Session): World {
  return {
    ...real_world,
    out: (text) => terminal.out(text),
    err: (text) => terminal.err(text),
    openAgent: async (socket) => agentOf(new Session(terminal, socket === null ? globals : { socket })),
  };
}

/** Returns the arguments after the tool's name. It restores a leading `--`, which commander removes. */
function typed(command: Command, program: Command): readonly string[] {
  const { args } = command;
  // The cast is needed because commander's type definitions leave out `rawArgs`.
  const { rawArgs: line } = program as Command & { readonly rawArgs: readonly string[] };
  return line[line.length - args.length - 1] === '--' ? ['--', ...args] : args;
}

export const register: Register = (program, wrap) => {
  // Options after the tool's name belong to the tool, even if `skein` has an option of the same name.
  program.enablePositionalOptions();
  const htools = program
    .command('htools')
    .description('run Ganeti’s placement tools; each has its own --help')
    .helpCommand(false)
    .enablePositionalOptions();
  for (const [name, start] of Object.entries(programs)) {
    const tool = htools
      .command(name)
      .description(summaries[name]!)
      .argument('[args...]')
      .allowUnknownOption()
      .helpOption(false)
      .passThroughOptions();
    addExamples(tool, `skein htools ${name} ${name === 'hail' ? 'request.json' : '-L'}`);
    tool.action(wrap((session) => start(typed(tool, program), worldOf(session))));
  }
};
