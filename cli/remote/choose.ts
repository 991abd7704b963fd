/**
 * Decides whether a command goes to the local agent or to a remote, which is a cluster that is reached
 * through its HTTPS API with a saved login. Every command loads this file, so it imports no network code.
 */
import { existsSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { usageError } from '../runtime/exit-status.ts';
import { default_socket, type Whereabouts } from '../runtime/locate-agent.ts';
import { defaultRemote } from './store.ts';

/** The chosen remote. If `name` is undefined, its settings come from environment variables. */
export interface RemoteChoice {
  readonly name: string | undefined;
}

/**
 * If one of these paths exists, this machine is a cluster host, even while its agent is down. Its commands
 * must not fall back to another cluster then.
 */
const host_paths = [dirname(default_socket), '/var/lib/skein'];

/**
 * Returns the remote to use, or null for the local agent.
 * @throws CliError if the options conflict or the file of remotes cannot be read
 */
export function chooseRemote(
  remote: string | undefined,
  { socket, on, env, cwd }: Whereabouts,
  exists: (path: string) => boolean = existsSync,
): RemoteChoice | null {
  if (socket !== undefined || on !== undefined) {
    if (remote === undefined) return null;
    throw usageError('--remote cannot be used with --socket or --on', 'only one of them');
  }
  if (remote !== undefined || env['SKEIN_REMOTE']) return { name: remote ?? env['SKEIN_REMOTE'] };
  if (
    env['SKEIN_SOCKET'] ||
    env['SKEIN_LAB'] ||
    [...host_paths, resolve(cwd, '.lab')].some((path) => exists(path))
  )
    return null;
  if (env['SKEIN_ENDPOINTS']) return { name: undefined };
  const name = defaultRemote(env);
  return name === undefined ? null : { name };
}
