/**
 * Runs one of Ganeti's placement tools (an htool): parses its command line and returns its exit status, which
 * is 0 for success, 1 for a failure and 2 for a usage error. All I/O goes through a `World` object, which
 * tests can replace.
 */
import { version } from '../../src/node/base/host/version.ts';
import type { Agent } from './agent.ts';
import { type Program as CommandLine, parseCommandLine } from './getopt.ts';

export interface World {
  /** `out` writes to standard output, and `err` to standard error. Neither adds a newline. */
  out(text: string): void;
  err(text: string): void;
  /** Returns the text of a file. It throws the errors of `node:fs`. */
  readFile(path: string): string;
  writeFile(path: string, text: string): void;
  /** Fetches a URL and resolves with the response body. Rejects with the reason if the request fails. */
  get(url: string): Promise<string>;
  /**
   * Connects to the agent at `socket`, or to this host's agent if it is null. This and all calls to the agent
   * reject with an `AgentError` on failure.
   */
  openAgent(socket: string | null): Promise<Agent>;
  /**
   * Calls `handler` on the signal, instead of ending the process. Returns a function that removes the
   * handler.
   */
  onSignal(signal: 'SIGINT' | 'SIGTERM', handler: () => void): () => void;
  /** A monotonic clock in milliseconds, with an arbitrary origin. */
  now_ms(): number;
}

export interface Program<O> extends Omit<CommandLine<O>, 'version'> {
  /** The maximum number of positional arguments. */
  readonly arguments: number;
  /** Resolves with the exit status. Throws {@link Failure} to exit with a message. */
  run(options: O, world: World, args: readonly string[]): Promise<number>;
}

/** An error that ends the program. It is printed as `Error: …` on standard error. */
export class Failure extends Error {
  readonly status: number;
  constructor(message: string, status = 1) {
    super(message);
    this.name = 'Failure';
    this.status = status;
  }
}

/** Returns the reason why a file could not be read, worded as in Ganeti's htools. */
export function fileReason(error: unknown): string {
  if (error instanceof Error && 'code' in error && error.code === 'ENOENT') {
    return 'openFile: does not exist (No such file or directory)';
  }
  return error instanceof Error ? error.message : String(error);
}

export { version };

/** The version text that is printed after a program's name. */
export const skein_version = `(skein) version ${version}`;

/** Runs a program and resolves with its exit status. */
export async function runProgram<O>(
  program: Program<O>,
  argv: readonly string[],
  world: World,
): Promise<number> {
  const version_text = `${skein_version}\nrunning on ${process.platform} ${process.arch} with node ${process.versions.node}`;
  const parsed = parseCommandLine({ ...program, version: version_text }, argv);
  if (parsed.done) {
    world.out(parsed.output);
    world.err(parsed.error);
    return parsed.exit;
  }
  try {
    if (parsed.arguments.length > program.arguments) {
      throw new Failure(
        program.arguments === 0 ? "This program doesn't take any arguments." : 'Too many arguments.',
      );
    }
    return await program.run(parsed.settings, world, parsed.arguments);
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    world.err(`Error: ${error.message}\n`);
    return error.status;
  }
}
