/**
 * Proposes a node's join, with extra checks if a reinstalled host replaces an existing node. That Raft entry
 * lets the node's guests start again, so it needs the same proof that they have stopped as a failover does
 * (docs/internals/fencing.md, rule 4 for the leader).
 */

import type { StateView } from '../../../config/api.ts';
import type { Command } from '../../../config/commands.ts';
import { haParams } from '../../../config/ha/ha-settings.ts';
import { replicaPartners } from '../../../config/nodes/apply-reinstall.ts';
import type { LeaderDuties } from '../../start/leader-duties.ts';
import { type ProposeWithBarDeps, proposeWithBar } from '../ha/await-outcome.ts';
import { suspect_at } from '../lease/node-lease.ts';
import { CommandRefused } from './command-refused.ts';

export function proposeJoin(
  duties: Pick<LeaderDuties, 'evidence' | 'granter' | 'propose'>,
  state: StateView,
  command: Extract<Command, { type: 'node-join' }>,
  term: Omit<ProposeWithBarDeps, 'propose'>,
): ReturnType<LeaderDuties['propose']> {
  const token = state.get('tokens', command.token);
  const node = state.get('nodes', token?.replaces ?? '');
  // With a wrong secret, skip the checks. The state machine then refuses the command without revealing
  // anything about the token.
  if (node === undefined || token?.secret_hash !== command.secret_hash) return duties.propose(command);
  const kind = duties.evidence(node.uuid)?.kind;
  if (kind !== 'word' && kind !== 'power')
    throw new CommandRefused(
      'in-use',
      node.word?.boot === node.boot
        ? `the confirmation that node ${node.name} is powered off takes effect after the failover timeout; try again then`
        : `node ${node.name} has sent a heartbeat since it was confirmed to be powered off; switch its old system off, and run skein node confirm-off ${node.name} again`,
    );
  // A dead host looks healthy until the failover timeout, and must not be left with the only replica that is
  // in sync.
  const silent = replicaPartners(state, node).find(
    ({ uuid }) => (duties.granter.liveOf(uuid)?.age_ms ?? Infinity) > suspect_at * haParams(state).lease_ms,
  );
  if (silent !== undefined)
    throw new CommandRefused(
      'in-use',
      `node ${silent.name} shares mirrored disks with ${node.name} and is unreachable; try again when it is back or known to be down`,
    );
  const release = duties.granter.bar(node.uuid);
  return proposeWithBar({ ...term, propose: duties.propose }, command, release);
}
