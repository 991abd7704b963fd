/**
 * A fake `World`, the object through which the placement tools (htools) do all I/O, for tests. It does no
 * real I/O, and records what is printed and written.
 */
import { type Agent, AgentError } from '../agent.ts';
import { type Program, runProgram, type World } from '../program.ts';

export interface TestWorld extends World {
  readonly printed: { out: string; err: string };
  readonly written: Map<string, string>;
  /** Calls the handlers as if the process had received the signal. */
  raise(signal: 'SIGINT' | 'SIGTERM'): void;
}

export interface TestWorldParts {
  /** Returns a file's content, and throws if there is no such file. */
  readonly read?: (path: string) => string;
  /** Returns the response body for a URL. */
  readonly answer?: (url: string) => string;
  readonly agent?: (socket: string | null) => Agent;
}

export function testWorld({ read, answer, agent }: TestWorldParts): TestWorld {
  const printed = { out: '', err: '' };
  const written = new Map<string, string>();
  const handlers = new Set<{ readonly signal: string; readonly handler: () => void }>();
  let now_ms = 0;
  return {
    printed,
    written,
    out: (text) => {
      printed.out += text;
    },
    err: (text) => {
      printed.err += text;
    },
    readFile: (path) => {
      const own = written.get(path);
      if (own !== undefined) return own;
      if (read !== undefined) return read(path);
      throw Object.assign(new Error(`no such file: ${path}`), { code: 'ENOENT' });
    },
    writeFile: (path, text) => {
      written.set(path, text);
    },
    get: async (url) => {
      if (answer === undefined) throw new Error('connection refused');
      return answer(url);
    },
    openAgent: async (socket) => {
      if (agent === undefined) throw new AgentError('no agent answers');
      return agent(socket);
    },
    onSignal: (signal, handler) => {
      const entry = { signal, handler };
      handlers.add(entry);
      return () => handlers.delete(entry);
    },
    raise: (signal) => {
      for (const entry of handlers) if (entry.signal === signal) entry.handler();
    },
    // The clock advances by 1 ms each time it is read, so time-limited work is deterministic.
    now_ms: () => ++now_ms,
  };
}

/** The output and the exit status of a program. */
export interface Said {
  readonly out: string;
  readonly err: string;
  readonly status: number;
}

/**
 * Runs an htool in this process, and returns its output.
 * @param readFile must throw for files that do not exist
 * @param writeFile is called for each file that the tool writes
 */
export async function runHtool<O>(
  program: Program<O>,
  argv: readonly string[],
  readFile: (path: string) => string,
  writeFile: (path: string, text: string) => void = () => undefined,
): Promise<Said> {
  const world = { ...testWorld({ read: readFile }), writeFile };
  const status = await runProgram(program, argv, world);
  return { ...world.printed, status };
}
