/**
 * Ganeti's placement tools (htools), by name. Each is loaded only when it is run, because the allocator
 * `hail` is started many times a minute and must start quickly.
 */
import { runProgram, type World } from './program.ts';

/** Runs a program with its arguments, and resolves with its exit status. */
export type Start = (argv: readonly string[], world: World) => Promise<number>;

export const programs: { readonly [name: string]: Start } = {
  hail: async (argv, world) => runProgram((await import('./hail.ts')).hail, argv, world),
  hbal: async (argv, world) => runProgram((await import('./hbal.ts')).hbal, argv, world),
  hcheck: async (argv, world) => runProgram((await import('./hcheck.ts')).hcheck, argv, world),
  hspace: async (argv, world) => runProgram((await import('./hspace.ts')).hspace, argv, world),
  hinfo: async (argv, world) => runProgram((await import('./hinfo.ts')).hinfo, argv, world),
  hroller: async (argv, world) => runProgram((await import('./hroller.ts')).hroller, argv, world),
};
