/** Runs the programs that configure the host's network. */
import { requireProgram } from '../process/program-path.ts';
import { runCommand } from '../process/run-command.ts';

const timeout_ms = 5_000;
/** The default limit on a command's output is too small for the detailed list of a thousand interfaces. */
const max_output_bytes = 64 * 2 ** 20;

/** Runs a network program on the host, and returns its standard output. */
export async function run(program: string, ...args: readonly string[]): Promise<string> {
  return (await runCommand([await requireProgram(program), ...args], { timeout_ms, max_output_bytes }))
    .stdout;
}

/** Runs an iproute2 program with `-j`, and returns the parsed list. */
export async function listed<T>(program: string, ...args: readonly string[]): Promise<readonly T[]> {
  return JSON.parse((await run(program, '-j', ...args)) || '[]') as T[];
}

export async function interfaceExists(name: string): Promise<boolean> {
  return (await listed<{ ifname: string }>('ip', 'link', 'show')).some(({ ifname }) => ifname === name);
}

/** Undefined if there is no such interface. */
export async function mtuOf(name: string): Promise<number | undefined> {
  const all = await listed<{ ifname: string; mtu: number }>('ip', 'link', 'show');
  return all.find(({ ifname }) => ifname === name)?.mtu;
}

/** Does nothing if there is no such interface. */
export async function removeInterface(name: string): Promise<void> {
  if (!(await interfaceExists(name))) return;
  try {
    await run('ip', 'link', 'del', 'dev', name);
  } catch (error) {
    // Somebody else may have removed it in the meantime.
    if (await interfaceExists(name)) throw error;
  }
}
