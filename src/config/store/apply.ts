/**
 * Applies a command to a draft of the replicated state.
 *
 * The outcome depends only on the draft and the command. A command that is refused throws `Refused`, and the
 * caller then discards the draft. Thus a command never takes effect partially, however deeply batches are
 * nested.
 *
 * Nodes with different releases must compute the same state from the same Raft log entry. A text that is
 * written into the state must therefore stay the same, byte for byte. The message of a refusal is only
 * returned to the proposer, and may be reworded.
 */

import { type Command, checkCommand, declarations } from '../commands.ts';
import { enforceDevices } from '../devices/enforce.ts';
import { attachMissingGroups } from '../firewall/missing-groups.ts';
import { keepMachines } from '../instances/machine/apply-machine.ts';
import { requireLevel } from '../levels.ts';
import { limits } from '../limits.ts';
import { enforceProjects, hasSeparateParts } from '../projects/enforce.ts';
import { enforceSites } from '../sites/enforce.ts';
import { enforcePools } from '../storage/enforce.ts';
import { downgrade } from './downgrade.ts';
import type { Draft } from './draft.ts';
import { refuse } from './refused.ts';

/**
 * Applies a command, and returns its result. The command must be plain data and must have passed
 * {@link checkCommand}. Nested commands are checked here, each just before it is applied.
 */
export function applyCommand(draft: Draft, command: Command, depth = 0): unknown {
  checkCommandLevel(draft, command);
  if (draft.count('projects') > 0 && hasSeparateParts(command))
    return applyWith(applyCommand, draft, command, depth);
  const before = draft.copy();
  const value = applyWith(applyPart, draft, command, depth);
  attachMissingGroups({ before, after: draft }, command.time);
  enforcePools({ before, after: draft });
  enforceDevices({ before, after: draft });
  enforceProjects({ before, after: draft }, command);
  enforceSites({ before, after: draft }, command.time);
  keepMachines({ before, after: draft });
  return value;
}

/**
 * Applies a nested command. The rules of projects and of replication between clusters are not checked here,
 * but once for the whole outer command.
 */
function applyPart(draft: Draft, command: Command, depth: number): unknown {
  checkCommandLevel(draft, command);
  return applyWith(applyPart, draft, command, depth);
}

function checkCommandLevel(draft: Draft, command: Command): void {
  const { level, without_cluster } = declarations[command.type];
  if (!without_cluster) requireLevel(command.type, level, draft.cluster().feature_level);
}

function applyWith(applyInner: typeof applyPart, draft: Draft, command: Command, depth: number): unknown {
  const applyAll = (commands: readonly object[], to: Draft = draft): readonly unknown[] =>
    commands.map((inner) => {
      if (depth + 1 >= limits.command_depth)
        refuse('invalid', `commands are nested deeper than ${limits.command_depth} levels`);
      return applyInner(to, checkCommand(inner), depth + 1);
    });
  return declarations[command.type].apply(draft, command, { applyAll, downgrade }) ?? null;
}
