/**
 * The exit statuses of the CLI, and the mapping from API error codes to statuses and advice. The statuses
 * match Ganeti's: 1 failure, 2 usage error, 5 no cluster, 11 no leader (master), 13 declined, 14 unknown
 * field.
 */
import type { ApiError } from '../../src/node/base/api/api-data.ts';

export const exit_status = {
  ok: 0,
  failure: 1,
  usage: 2,
  no_cluster: 5,
  no_master: 11,
  declined: 13,
  unknown_field: 14,
} as const;

export type ExitStatus = (typeof exit_status)[keyof typeof exit_status];

/**
 * An error that ends a command. It has a line that says what was wrong, a line that says what to try
 * (`next`), and the exit status.
 */
export class CliError extends Error {
  readonly next: string;
  readonly exit: ExitStatus;
  constructor(message: string, next: string, exit: ExitStatus = exit_status.failure) {
    super(message);
    this.name = 'CliError';
    this.next = next;
    this.exit = exit;
  }
}

/**
 * Formats an error for printing.
 * @param next what to try, or '' if there is no advice
 */
export function errorText(message: string, next: string): string {
  return `skein: ${message}\n${next === '' ? '' : `Try: ${next}\n`}`;
}

/** Creates the error for an invalid command line. */
export function usageError(message: string, next: string): CliError {
  return new CliError(message, next, exit_status.usage);
}

/** Exit status of an API error's code. */
export function exitOfCode(code: ApiError['code']): ExitStatus {
  switch (code) {
    case 'invalid':
      return exit_status.usage;
    case 'no-cluster':
      return exit_status.no_cluster;
    case 'no-quorum':
      return exit_status.no_master;
    case 'not-found':
    case 'exists':
    case 'refused':
    case 'timeout':
    case 'unavailable':
    case 'internal':
    case 'unknown-outcome':
      return exit_status.failure;
  }
}

/**
 * Returns what to try if the agent gave no advice of its own, or '' if there is no general advice for the
 * code.
 */
export function adviceOfCode(code: ApiError['code']): string {
  switch (code) {
    case 'no-cluster':
      return 'skein cluster init NAME, or skein join TOKEN';
    case 'no-quorum':
      return 'skein status to see which nodes are unreachable; list and info commands still work with --stale';
    case 'invalid':
      return '';
    case 'not-found':
      return 'the matching list command, such as skein instance list';
    case 'exists':
    case 'refused':
      return 'skein status, or the matching info command';
    case 'timeout':
    case 'unavailable':
    case 'unknown-outcome':
    case 'internal':
      return 'skein status, and skein logs';
  }
}
