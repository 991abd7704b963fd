/** What this host's resolver makes of a name, and whether somebody has that address. */
import { connect } from 'node:net';
import { runCommand } from '../process/run-command.ts';
import { DriverError } from '../types.ts';
import type { FoundName } from './types.ts';

const lookup_timeout_ms = 30_000;
/** An address of the own network that nobody has is given up by the kernel after three seconds. */
const probe_timeout_ms = 5_000;
/** Ganeti's choice. Any will do, since a refusal is an answer, too. */
const probe_port = 1811;
/** Exit status of `getent`. */
const no_such_name = 2;

/** null: it has no address. @param probe false: nobody is asked whether it is in use */
export async function lookUpName(name: string, probe: boolean): Promise<FoundName | null> {
  // A program can be ended; a lookup in this process would keep one of the threads that write the log.
  const { code, stdout } = await runCommand(['getent', 'ahosts', '--', name], {
    timeout_ms: lookup_timeout_ms,
    allow_failure: true,
  });
  if (code === no_such_name) return null;
  const [address, , full_name = name] = stdout.split('\n')[0]!.trim().split(/\s+/);
  if (code !== 0 || !address)
    throw new DriverError('failed', `getent ahosts ${name} failed with status ${code}`);
  return { full_name, address, in_use: probe && (await answers(address)) };
}

function answers(host: string): Promise<boolean> {
  const socket = connect({ host, port: probe_port, timeout: probe_timeout_ms });
  return new Promise<boolean>((resolve, reject) => {
    socket.on('connect', () => resolve(true));
    socket.on('timeout', () => resolve(false));
    socket.on('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'ECONNREFUSED') resolve(true);
      else if (error.code === 'EHOSTUNREACH' || error.code === 'ENETUNREACH') resolve(false);
      else reject(error);
    });
  }).finally(() => socket.destroy());
}
