/**
 * Builds the status that an agent reports about itself, which needs no quorum: the `status` method, the
 * status page, and the notice that accompanies API answers.
 */

import { disarmedLeft_s, timeOnlyReason } from '../../../config/ha/fencing.ts';
import { isDisarmedForShutdown } from '../../../config/ha/planned-shutdown.ts';
import { tooFewHosts } from '../../../config/ha/protected.ts';
import { meta_key } from '../../../config/keys.ts';
import type { Node } from '../../../config/model.ts';
import { wildcardAddress } from '../../../drivers/network/ipv6.ts';
import { type Remark, reasonsOf, remarkText } from '../../../errors/error-info.ts';
import type { KeeperClient } from '../../../keeper/keeper-client.ts';
import type { Env } from '../../../runtime/env.ts';
import { within } from '../../../runtime/within.ts';
import type { AgentOptions } from '../../base/agent-options.ts';
import type { AgentStatus } from '../../base/api/api-data.ts';
import { manualUrl } from '../../base/api/manual-url.ts';
import { knownLeader } from '../../base/api/member-calls.ts';
import type { Host } from '../../base/host/host.ts';
import { nodeVersionWarning } from '../../base/host/node-version.ts';
import { who_port } from '../../base/host/ports.ts';
import type { Member } from '../../base/member-types.ts';
import { faultWarnings } from '../../base/store/storage-fault.ts';
import { checkRelease } from '../../cluster/lease/release-check.ts';
import { startWhoServer, type WhoServer } from '../../cluster/lease/who-server.ts';
import type { MemberFile } from '../../cluster/membership/member-file.ts';
import { ownAddresses } from '../../cluster/membership/own-address.ts';
import { superseded_next, supersededText, unseenWarnings } from '../../cluster/recovery/recover-api.ts';
import type { HostDrivers } from '../../start/make-drivers.ts';

/**
 * How long `status` waits for a hypervisor. It is short, because the user wants to learn that the hypervisor
 * hangs.
 */
const status_list_timeout_ms = 2_000;

export interface StatusDeps {
  readonly options: Pick<AgentOptions, 'name'>;
  readonly env: Pick<Env, 'after'>;
  readonly host: Pick<Host, 'peer_id'>;
  readonly keeper: Pick<KeeperClient, 'boot'>;
  readonly drivers: Pick<HostDrivers, 'hypervisors'>;
  readonly version: string;
  readonly runtime: Pick<AgentStatus, 'node_version' | 'pid' | 'keeper_pid'>;
  member(): Member | null;
  /**
   * Returns the former membership of this host if its cluster was rebuilt without it by `cluster recover`,
   * and otherwise null.
   */
  stood(): MemberFile | null;
}

/**
 * Returns whether a peer is up. If this node keeps no permanent link to the peer, only the replicated state
 * can tell. That state is current as long as the leader is connected.
 */
function isPeerUp(mesh: Member['mesh'], { member, health }: Node, leader: number): boolean {
  if (mesh.isUp(member)) return true;
  return !mesh.isStanding(member) && mesh.isUp(leader) && (health === 'member' || health === 'returning');
}

function networksOf(mesh: Member['mesh'], { member }: Node): Pick<AgentStatus['peers'][number], 'networks'> {
  const { primary, secondary, in_use } = mesh.networksTo(member);
  return secondary === null ? {} : { networks: { primary, secondary, in_use } };
}

export async function agentStatus(deps: StatusDeps): Promise<AgentStatus> {
  const { options, env, host, keeper, runtime } = deps;
  const [member, stood] = [deps.member(), deps.stood()];
  const raft = member?.replica.status();
  const nodes = member?.state.list('nodes') ?? [];
  const guests = [];
  const warnings: Remark[] = [
    member?.master.trouble() ?? '',
    nodeVersionWarning(runtime.node_version) ?? '',
  ].filter((text) => text !== '');
  const nameOf = (id: number) => nodes.find((node) => node.member === id)?.name ?? `member ${id}`;
  if (stood) warnings.push(`${supersededText(stood)}; ${superseded_next}`);
  if (member) warnings.push(...unseenWarnings(member.state), ...member.storageWarnings());
  for (const { text, fix, reason = 'other' } of (await member?.addressProblems()) ?? [])
    warnings.push({ text: `${text}; run ${fix}`, reason });
  if (nodes.some((node) => node.uuid === member?.node_uuid && isDisarmedForShutdown(node)))
    warnings.push(
      'this host is disarmed, because planned shutdowns ended the quorum: its guests keep running without a lease, and are not failed over; start the other hosts to end this',
    );
  const leader = member ? knownLeader(member) : 0;
  const relay = member?.mesh.relayTo(leader) ?? null;
  if (relay !== null)
    warnings.push(
      `this host reaches the leader ${nameOf(leader)} only through ${nameOf(relay)}; check the network between this host and ${nameOf(leader)}`,
    );
  const too_few = member ? tooFewHosts(nodes) : '';
  if (too_few !== '') warnings.push(too_few);
  if (raft) warnings.push(...faultWarnings(raft, nameOf));
  for (const driver of deps.drivers.hypervisors.values()) {
    try {
      guests.push(...(await within(env.after, driver.list(), status_list_timeout_ms, 'listing guests')));
    } catch (error) {
      warnings.push(`${driver.name}: ${(error as Error).message}`);
    }
  }
  const time_only = timeOnlyReason(member?.state.get('nodes', member.node_uuid) ?? {});
  if (time_only !== '')
    warnings.push(`this host has no working watchdog, so fencing relies on lease expiry only: ${time_only}`);
  await member?.prepareHash();
  return {
    version: deps.version,
    node_version: runtime.node_version,
    name: (member?.file ?? stood)?.node_name ?? options.name,
    member: (member?.file ?? stood)?.member ?? 0,
    peer_id: host.peer_id,
    in_cluster: member !== null || stood !== null,
    manual_url:
      member && manualUrl(member.options.rapi, member.state.get('nodes', member.node_uuid)?.primary_ip),
    role: raft?.role ?? 'none',
    term: raft?.term ?? 0,
    leader: nodes.find((node) => node.member === leader)?.name ?? '',
    established: raft?.established ?? false,
    raft_members: raft ? [...raft.configuration.voters, ...raft.configuration.learners] : [],
    commit: raft?.commit ?? 0,
    applied: raft?.applied ?? 0,
    boot: keeper.boot,
    lease_left_ms: Math.round(member?.lease.left_ms() ?? 0),
    lease_valid: member?.lease.mayStart() === null,
    master_ip_held: member?.master.held() ?? false,
    keeper: true,
    peers: nodes
      .filter((node) => node.member !== member?.file.member)
      .map((node) => ({
        name: node.name,
        member: node.member,
        up: member !== null && isPeerUp(member.mesh, node, raft?.leader ?? 0),
        ...(member && networksOf(member.mesh, node)),
      })),
    connections: member?.mesh.connectionCount() ?? 0,
    guests: guests.map((guest) => ({ name: guest.name, state: guest.state, epoch: guest.epoch })),
    warnings: warnings.map(remarkText),
    reasons: reasonsOf(warnings),
    pid: runtime.pid,
    keeper_pid: runtime.keeper_pid,
    state_hash: member ? `${member.stateHash().index}:${member.stateHash().hash}` : '',
  };
}

/**
 * Starts the status page. Returns null if that fails, for example because the port is in use. The agent works
 * without the page.
 */
export async function startStatusPage(
  {
    options,
    env,
  }: { readonly options: Pick<AgentOptions, 'name' | 'listen'>; readonly env: Pick<Env, 'log'> },
  current: () => Member | null,
): Promise<WhoServer | null> {
  const loopback = ownAddresses(options.listen).find((address) => address.startsWith('/ip4/127.'));
  try {
    return await startWhoServer(
      who_port,
      loopback?.split('/')[2] ?? wildcardAddress(),
      () => {
        const member = current();
        const raft = member?.replica.status();
        const nodes = member?.state.list('nodes') ?? [];
        return {
          name: member?.file.node_name ?? options.name,
          cluster: member?.file.cluster_name ?? '',
          role: raft?.role ?? 'none',
          term: raft?.term ?? 0,
          leader: nodes.find((node) => node.member === raft?.leader)?.name ?? '',
          master: raft?.role === 'leader' && raft.established,
        };
      },
      async (signed) => {
        const member = current();
        const release = member && (await checkRelease(member.state, signed));
        if (release) await current()?.releases.take(release);
        return Boolean(release);
      },
    );
  } catch (error) {
    env.log('warn', 'cannot start the status page', { port: who_port, error: (error as Error).message });
    return null;
  }
}

/** Why failover is suspended in the whole cluster; '' if it is not. */
export function haNotice(member: Member): string {
  const disarmed = member.state.get('meta', meta_key)?.disarmed;
  if (disarmed === undefined) return member.repairHeld();
  const minutes = Math.ceil(disarmedLeft_s(member.state, disarmed, member.env.wall_s()) / 60);
  return `high availability is disarmed for another ${minutes} min: instances on a failed node do not fail over (to re-enable it: skein ha arm)`;
}
