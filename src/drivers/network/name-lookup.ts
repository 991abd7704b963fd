/**
 * Resolves a name with this host's resolver, and tests by a TCP connection whether another machine is using
 * its address.
 */
import { connect } from 'node:net';
import { runCommand } from '../process/run-command.ts';
import { DriverError } from '../types.ts';
import type { FoundName } from './types.ts';

const lookup_timeout_ms = 30_000;
/** The probe's timeout. The kernel gives up on an unused address of the local network after three seconds. */
const probe_timeout_ms = 5_000;
/**
 * The port that Ganeti probes. Any port would do, because a refused connection also shows that the address is
 * in use.
 */
const probe_port = 1811;
/** The exit status of `getent` for an unknown name. */
const no_such_name = 2;

/**
 * Resolves a name. Returns null if it has no address.
 * @param probe Whether to test if the address is in use.
 */
export async function lookUpName(name: string, probe: boolean): Promise<FoundName | null> {
  // Use `getent`, because a process can be killed. A lookup in this process would occupy one of the threads
  // that write the Raft log.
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
