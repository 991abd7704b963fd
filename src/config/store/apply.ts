/**
 * Applying a command to a draft.
 *
 * Pure: the outcome depends on the draft and the command alone. Throws `Refused`; the caller drops the draft
 * then, so a command never takes effect in part, however deeply batches are nested.
 *
 * Replicas of different versions must compute the same state from the same entry. A text that is written into
 * the state must therefore stay the same, byte for byte. The message of a refusal is only returned to the
 * proposer, and may be reworded.
 */

import { type Command, checkCommand, declarations } from '../commands.ts';
import { attachMissingGroups } from '../firewall/missing-groups.ts';
import { requireLevel } from '../levels.ts';
import { limits } from '../limits.ts';
import { enforceProjects, hasSeparateParts } from '../projects/enforce.ts';
import { enforceSites } from '../sites/enforce.ts';
import { downgrade } from './downgrade.ts';
import type { Draft } from './draft.ts';
import { refuse } from './refused.ts';

/**
 * Applies a command that is plain data and was checked ({@link checkCommand}); those inside it are checked
 * here, each when its turn comes. Returns the command's value.
 */
export function applyCommand(draft: Draft, command: Command, depth = 0): unknown {
  checkCommandLevel(draft, command);
  if (draft.count('projects') > 0 && hasSeparateParts(command))
    return applyWith(applyCommand, draft, command, depth);
  const before = draft.copy();
  const value = applyWith(applyPart, draft, command, depth);
  attachMissingGroups({ before, after: draft }, command.time);
  enforceProjects({ before, after: draft }, command);
  enforceSites({ before, after: draft });
  return value;
}

/** A part of a larger change, which is judged as a whole. */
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
