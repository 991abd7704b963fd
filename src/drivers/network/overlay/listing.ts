/** Runs iproute2 commands and parses their JSON output. */
import type { NetworkCommands } from '../namespace.ts';

export const max_output_bytes = 64 * 2 ** 20;

/** The words of `command` are separated by spaces. */
export async function list<T>(
  where: NetworkCommands,
  program: 'ip' | 'bridge' | 'tc',
  command: string,
): Promise<readonly T[]> {
  return JSON.parse((await where.run([program, '-j', ...command.split(' ')], { max_output_bytes })) || '[]');
}

export interface LocalRoute {
  readonly dst: string;
  readonly dev: string;
}

/**
 * The host's own and broadcast addresses. Unlike `ip address`, this does not print every guest's interface.
 */
export const localRoutes = (host: NetworkCommands, family: 4 | 6): Promise<readonly LocalRoute[]> =>
  list(host, 'ip', `-${family} route show table local`);
