/** `skein status`: shows the state of this host’s agent. It also works without a quorum. */

import { releasedReasons } from '../../../src/errors/released-messages.ts';
import type { AgentStatus } from '../../../src/node/base/api/api-data.ts';
import type { ApiMethods } from '../../../src/node/services/api/api-types.ts';
import { counted } from '../../../src/text/quantities.ts';
import { addExamples } from '../../runtime/examples.ts';
import { type ExitStatus, exit_status } from '../../runtime/exit-status.ts';
import type { Register } from '../../runtime/register.ts';

type Health = ApiMethods['health']['result'];

/** Formats the agent's status as human-readable lines. */
export function statusLines(status: AgentStatus): readonly string[] {
  const head = `${status.name}: skein ${status.version}, Node ${status.node_version}`;
  const ids = `agent ${status.pid}, keeper ${status.keeper ? status.keeper_pid : 'NONE'}`;
  if (!status.in_cluster)
    return [head, ids, 'not in a cluster', ...status.warnings.map((text) => `WARNING: ${text}`)];
  const lease = status.lease_valid ? `valid for ${(status.lease_left_ms / 1000).toFixed(1)} s` : 'NONE';
  const up = status.peers.filter((peer) => peer.up);
  const down = status.peers.filter((peer) => !peer.up);
  const onlyOn = (network: 'primary' | 'secondary'): string => {
    const peers = up.filter(({ networks }) => networks?.[network] && networks.primary !== networks.secondary);
    return peers.length === 0
      ? ''
      : `; only on the ${network} network: ${peers.map(({ name }) => name).join(', ')}`;
  };
  return [
    head,
    ids,
    `role:    ${status.role}${status.role === 'leader' && !status.established ? ' (not yet established)' : ''}, member ${status.member}, boot ${status.boot}`,
    `leader:  ${status.leader === '' ? 'NONE KNOWN' : status.leader}, term ${status.term}${status.master_ip_held ? ', master IP held here' : ''}`,
    `log:     applied ${status.applied} of ${status.commit} committed`,
    `lease:   ${lease}`,
    `peers:   ${up.length} of ${status.peers.length} up${down.length === 0 ? '' : `; DOWN: ${down.map((peer) => peer.name).join(', ')}`}${onlyOn('primary')}${onlyOn('secondary')}`,
    ...(status.guests.length === 0 ? ['guests:  none'] : []),
    ...status.guests.map(
      (guest, at) =>
        `${at === 0 ? 'guests:  ' : '         '}${guest.name} ${guest.state}, epoch ${guest.epoch}`,
    ),
    ...status.warnings.map((text) => `WARNING: ${text}`),
  ];
}

const max_problems = 5;

/** @param health Null if the cluster could not be asked. */
function problemLines(health: Health | null): readonly string[] {
  if (health === null) return ['cluster: its problems are unknown'];
  const problems = health.failures ?? health.problems;
  if (problems.length === 0) return ['cluster: no problems'];
  return [
    `cluster: ${counted(problems.length + (health.failures_omitted ?? 0), 'problem')}; see skein alert list`,
    ...problems
      .slice(0, max_problems)
      .map(({ severity, kind, subject }) => `         ${severity} ${kind}: ${subject.name}`),
  ];
}

export const register: Register = (program, wrap) => {
  addExamples(program.command('status'), 'skein status')
    .description('show this host’s role, leader, lease and guests, and the cluster’s problems')
    .action(
      wrap(async (session): Promise<ExitStatus> => {
        const status = await session.call('status', {});
        // The status of the host must not depend on the cluster, nor on the right to read all of it.
        const health = status.leader === '' ? null : await session.call('health', {}).catch(() => null);
        if (session.globals.json) session.printJson({ ...status, problems: health?.problems ?? null });
        else {
          session.printLines([...statusLines(status), ...(status.in_cluster ? problemLines(health) : [])]);
          if (status.in_cluster && status.leader === '') session.troubles.push({ reason: 'no-quorum' });
          session.troubles.push(
            ...(status.reasons ?? releasedReasons(status.warnings)).map((reason) => ({ reason })),
          );
        }
        return status.in_cluster ? exit_status.ok : exit_status.no_cluster;
      }),
    );
};
