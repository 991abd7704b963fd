/**
 * The common entry point of the htools, which are Ganeti's placement tools. The first argument selects the
 * tool, as in `node main.ts hbal …`. As in Ganeti, the name of a link to this file or the variable HTOOLS can
 * select it instead. The tools are also available as `skein htools` (cli/commands/ganeti/htools.ts).
 */
import { basename } from 'node:path';
import { programs } from './programs.ts';
import { real_world } from './world.ts';

function chosen(argv: readonly string[]): { readonly name: string; readonly args: readonly string[] } {
  const [, script = '', ...args] = argv;
  const own = basename(script);
  const named = process.env['HTOOLS'] ?? (Object.hasOwn(programs, own) ? own : undefined);
  return named === undefined ? { name: args[0] ?? '', args: args.slice(1) } : { name: named, args };
}

const { name, args } = chosen(process.argv);
if (Object.hasOwn(programs, name)) {
  // Top-level await is not available, because this file is bundled as CommonJS, which starts faster.
  void programs[name]!(args, real_world).then((status) => {
    process.exitCode = status;
  });
} else {
  const known = Object.keys(programs).join(', ');
  real_world.err(`Unrecognised personality '${name}'\nThis program must be run as one of: ${known}\n`);
  process.exitCode = 1;
}
