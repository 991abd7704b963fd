/**
 * Decides which commands restore a saved configuration in a new cluster. The commands only add things, so a
 * restore can be repeated.
 */

import type { State } from '../../../../../config/api.ts';
import type { Command } from '../../../../../config/commands.ts';
import { projects, realms, tokens, users } from './access.ts';
import { schedules, targets } from './backups.ts';
import { alertTargets, clusterTags, filters, nodeGroups, privateParameters } from './cluster.ts';
import type { Context } from './item.ts';
import { forwards, networks, projectSecurityGroups, sharedSecurityGroups } from './networks.ts';
import { parameters } from './parameters.ts';
import { storagePools } from './storage-pools.ts';

export interface Outcome {
  readonly kind: string;
  readonly name: string;
  readonly result: 'restored' | 'present' | 'skipped';
  /** Why the object was skipped, or how it differs from the saved object. */
  readonly note: string;
}

/** The parts of a restore, in order. The objects of each part refer only to objects of earlier parts. */
const parts = [
  parameters,
  clusterTags,
  nodeGroups,
  storagePools,
  sharedSecurityGroups,
  networks,
  targets,
  users,
  realms,
  projects,
  projectSecurityGroups,
  tokens,
  schedules,
  alertTargets,
  filters,
  privateParameters,
  forwards,
];

/**
 * Yields the outcome for each saved object, with the command that restores it, or null if there is nothing to
 * apply.
 * @param context Its `state` must be a copy, because each command is applied to it as a trial before the
 * command is yielded.
 */
export function* rebuild(
  context: Context & { readonly state: State },
): Iterable<{ outcome: Outcome; command: Command | null }> {
  const { state, time } = context;
  for (const part of parts)
    for (const [kind, name, { commands, note = '' }] of part(context)) {
      if (commands === undefined) {
        yield { outcome: { kind, name, result: note ? 'skipped' : 'present', note }, command: null };
        continue;
      }
      const command: Command = { type: 'batch', time, commands };
      const tried = state.apply(state.index + 1, command);
      yield tried.ok
        ? { outcome: { kind, name, result: 'restored', note }, command }
        : { outcome: { kind, name, result: 'skipped', note: tried.error.message }, command: null };
    }
}
