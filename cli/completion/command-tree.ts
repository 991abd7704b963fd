/** Converts commander's tree of commands into plain data, from which the completion scripts are generated. */
import type { Command } from 'commander';

export interface CommandWords {
  /** The words of the command, such as `instance list`, or '' for the program itself. */
  readonly path: string;
  readonly subcommands: readonly string[];
  readonly options: readonly string[];
  /**
   * The kind of name that completes the positional argument, such as `instance`, `node` or `labnode` (a node
   * of a `skein lab` test cluster). See `name_kinds`. It is '' if there is no completion.
   */
  readonly argument: string;
  /** The options that take a value, each with the kind of name that completes the value. */
  readonly values: readonly { readonly option: string; readonly kind: string }[];
}

/** Kinds of names that `skein __complete` knows. */
export const name_kinds = [
  'instance',
  'node',
  'group',
  'network',
  'firewall',
  'project',
  'pool',
  'job',
  'os',
  'labnode',
] as const;
export type NameKind = (typeof name_kinds)[number];

function kindOf(name: string): string {
  const stem = name.replace(/\.\.\.$/, '').replace(/s$/, '');
  return (name_kinds as readonly string[]).includes(stem) ? stem : name === 'os' ? 'os' : '';
}

const value_kinds: Readonly<Record<string, string>> = {
  node: 'node',
  'target-node': 'node',
  'new-secondary': 'node',
  to: 'node',
  'node-group': 'group',
  firewall: 'firewall',
  project: 'project',
  pool: 'pool',
  pools: 'pool',
  'revoke-pools': 'pool',
  'os-type': 'os',
  on: 'labnode',
  socket: 'file',
  dir: 'file',
};

function describe(command: Command, path: string): CommandWords[] {
  const visible = command.commands.filter((child) => child.name() !== '__complete');
  const shown = command.options.filter(({ hidden }) => !hidden);
  const options = shown.flatMap((option) => [option.short, option.long].filter((flag) => flag !== undefined));
  const values = shown
    .filter((option) => option.required || option.optional)
    .flatMap((option) => {
      const kind = value_kinds[(option.long ?? '').replace(/^--/, '')] ?? 'value';
      return [option.short, option.long]
        .filter((flag) => flag !== undefined)
        .map((flag) => ({ option: flag, kind }));
    });
  const argument = command.registeredArguments[0]?.name() ?? '';
  const own: CommandWords = {
    path,
    subcommands: visible.flatMap((child) => [child.name(), ...child.aliases()]),
    options: [...options, '--help'],
    argument: path === 'firewall check' ? 'instance' : kindOf(argument),
    values,
  };
  const join = (name: string): string => (path === '' ? name : `${path} ${name}`);
  return [
    own,
    ...visible.flatMap((child) =>
      [child.name(), ...child.aliases()].flatMap((name) => describe(child, join(name))),
    ),
  ];
}

/**
 * Returns every command of the programs. Each alias is listed as a command of its own. The paths of Ganeti's
 * commands include the program's name, as in `gnt-instance list`.
 */
export function commandTree(programs: readonly Command[]): readonly CommandWords[] {
  return programs.flatMap((program) => describe(program, program.name() === 'skein' ? '' : program.name()));
}
