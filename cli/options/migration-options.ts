/** The options that `instance migrate` and `node migrate` share. */
import type { Command } from 'commander';
import { usageError } from '../runtime/exit-status.ts';
import { addSubmitOptions, type SubmitOptions } from '../runtime/submit.ts';

export interface MigrationOptions extends SubmitOptions {
  readonly force?: boolean;
  readonly targetNode?: string;
  readonly nonLive?: boolean;
  readonly migrationMode?: string;
  readonly ignoreIpolicy?: boolean;
}

export function addMigrationOptions(command: Command): Command {
  return addSubmitOptions(command)
    .option('-f, --force', 'do not ask for confirmation')
    .option('-n, --target-node <node>', 'node to move to (default: chosen automatically)')
    .option('--non-live', 'pause the guest during the whole migration; same as --migration-mode non-live')
    .option('--migration-mode <mode>', 'live or non-live (default: the hypervisor parameter migration_mode)')
    .option('--ignore-ipolicy', 'ignore the limits of the instance policy');
}

/** Converts the options into opcode parameters. */
export function migrationParams(options: MigrationOptions): Readonly<Record<string, unknown>> {
  const { targetNode, nonLive, migrationMode, ignoreIpolicy } = options;
  if (nonLive && migrationMode !== undefined)
    throw usageError('--non-live and --migration-mode cannot be used together', 'only one of them');
  const mode = nonLive ? 'non-live' : migrationMode;
  return {
    ...(targetNode === undefined ? {} : { target_node: targetNode }),
    ...(mode === undefined ? {} : { mode }),
    ...(ignoreIpolicy ? { ignore_ipolicy: true } : {}),
  };
}
