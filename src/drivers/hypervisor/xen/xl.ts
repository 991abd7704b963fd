/**
 * Runs Xen's `xl` and parses what it prints. The agent, the host's supervisor process (the keeper) and each
 * guest's monitor process share this module.
 */
import { requireProgram } from '../../process/program-path.ts';
import { runCommand } from '../../process/run-command.ts';
import { DriverError } from '../../types.ts';
import type { HostResources } from '../types.ts';

export interface Domain {
  /** The domain's ID, which changes with each reboot and migration. */
  readonly id: number;
  readonly uuid: string;
  readonly memory_mib: number;
  readonly paused: boolean;
  /**
   * True if the domain was destroyed, but something still uses its memory, such as a write that has not
   * completed.
   */
  readonly dying: boolean;
  readonly shutdown: ShutdownReason | null;
}

/** In the order of Xen's codes. */
const shutdown_reasons = ['poweroff', 'reboot', 'suspend', 'crash', 'watchdog', 'soft_reset'] as const;
type ShutdownReason = (typeof shutdown_reasons)[number];

/** Runs `xl` with these arguments, and resolves with its output. */
export type Xl = (args: readonly string[], timeout_ms?: number) => Promise<string>;

export const command_timeout_ms = 60_000;

export async function runTool(argv: readonly string[], timeout_ms = command_timeout_ms): Promise<string> {
  const [program = '', ...args] = argv;
  return (await runCommand([await requireProgram(program), ...args], { timeout_ms })).stdout;
}

export const xl: Xl = (args, timeout_ms) => runTool(['xl', ...args], timeout_ms);

/**
 * Matched from the right, because a name may contain spaces. The fifth letter of the state depends on the
 * reason of a shutdown.
 */
const domain_line = /(\d+) +(\d+) +\d+ +([r-][b-][p-][s-]\S[d-]) +[\d.]+ ([0-9a-f-]{36}) +(\S+) +\S+ *$/;

/**
 * Parses `xl list -v`. A line that cannot be parsed is an error, because callers take a missing domain for a
 * destroyed one.
 */
export function parseDomains(text: string): readonly Domain[] {
  const lines = text.trimEnd().split('\n').slice(1);
  if (lines.length === 0) throw new DriverError('failed', '"xl list" did not even list dom0');
  return lines.map((line) => {
    const [, id, memory_mib, state, uuid = '', reason = ''] = domain_line.exec(line) ?? [];
    if (state === undefined) throw new DriverError('failed', `cannot read this line of "xl list": ${line}`);
    return {
      id: Number(id),
      uuid,
      memory_mib: Number(memory_mib),
      paused: state[2] === 'p',
      dying: state[5] === 'd',
      shutdown: reason === '-' ? null : (shutdown_reasons[Number.parseInt(reason, 16)] ?? 'crash'),
    };
  });
}

/** Reads the CPU time of each domain from `xl list -v`, by UUID. */
export function parseDomainTimes(
  text: string,
): ReadonlyMap<string, { readonly id: number; readonly cpu_s: number }> {
  const lines = text.matchAll(/(\d+) +\d+ +\d+ +\S{6} +([\d.]+) ([0-9a-f-]{36}) +\S+ +\S+ *$/gm);
  return new Map(
    [...lines].map(([, id, cpu_s, uuid = '']) => [uuid, { id: Number(id), cpu_s: Number(cpu_s) }]),
  );
}

/**
 * Returns the domains with this UUID. The UUID is the only identifier that a domain keeps for its whole life.
 */
export async function domainsOf(uuid: string, run: Xl = xl): Promise<readonly Domain[]> {
  return parseDomains(await run(['list', '-v'])).filter((domain) => domain.uuid === uuid);
}

/** Reads `xl info`. */
export function parseInfo(text: string): HostResources & { readonly version: string } {
  const field = (name: string): string => {
    const value = new RegExp(`^${name} *: (\\S+)`, 'm').exec(text)?.[1];
    if (value === undefined) throw new DriverError('failed', `"xl info" did not print ${name}`);
    return value;
  };
  const number = (name: string): number => Number(field(name));
  const [cpus, threads_per_core] = [number('nr_cpus'), number('threads_per_core')];
  return {
    version: field('xen_version'),
    total_memory_mib: number('total_memory'),
    // Claimed memory belongs to a domain that is being built.
    free_memory_mib: number('free_memory') - number('outstanding_claims'),
    cpus,
    topology: {
      threads_per_core,
      numa_nodes: number('nr_nodes'),
      sockets: Math.ceil(cpus / (number('cores_per_socket') * threads_per_core)),
    },
  };
}
