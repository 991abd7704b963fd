/**
 * Enforces the isolation and the quotas of projects. This happens in one place for all commands, after a
 * command has been applied to a draft of the state and before that draft is committed.
 */

import type { Command } from '../commands.ts';
import { checkBoundaries } from './boundaries.ts';
import type { Transition } from './changes.ts';
import { checkQuotas } from './quota.ts';
import { dropRemovedReferences } from './references.ts';

/**
 * Whether a command is exempt from quotas. Exempt commands restore an instance of a lost cluster, or record
 * disks that were converted, repaired or measured, whose size the storage may have rounded up.
 */
function isExempt(command: Command): boolean {
  if (command.type === 'batch' || command.type === 'step-end') return command.commands.some(isExempt);
  if (command.type === 'instance-add') return command.beyond_quota === true;
  return command.type === 'instance-disks' || (command.type === 'disk-grow' && command.measured === true);
}

/**
 * Checks the isolation and the quotas of projects after a command.
 * @throws Refused if the command breaks a rule
 */
export function enforceProjects(change: Transition, command: Command): void {
  const has_projects = change.after.count('projects') > 0;
  if (has_projects) dropRemovedReferences(change, command.time);
  const step = command.type === 'step-end' ? command : null;
  if (step?.status === 'undone') return;
  checkBoundaries(change);
  if (has_projects && !isExempt(command)) checkQuotas(change, step);
}

/**
 * Whether the parts of a batch must be checked separately. Changes of different jobs may share a batch, and
 * none may use another's reserved quota or exemption.
 */
export function hasSeparateParts(command: Command): boolean {
  return (
    command.type === 'batch' && command.commands.some(({ type }) => type === 'step-end' || type === 'batch')
  );
}
