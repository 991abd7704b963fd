/**
 * The second half of the start of a member (the part of the agent that runs while its host is in a cluster).
 * It starts the work on this host, the leader's duties, and the handlers of peer calls.
 */

import type { Member } from '../base/member-types.ts';
import { serveLeaderMethods } from '../cluster/leader/methods.ts';
import { countLifetimes } from '../cluster/lifetimes/count-lifetimes.ts';
import type { JoinHooksDeps } from '../cluster/membership/join-hooks.ts';
import { serveMembership } from '../cluster/membership/methods.ts';
import { createHostShutdown } from '../cluster/shutdown/host-shutdown.ts';
import { serveShutdown } from '../cluster/shutdown/peer-methods.ts';
import { createLeftovers } from '../local/disks/leftovers.ts';
import { createEventHooks, type EventHooksDeps } from '../local/hooks/event-hooks.ts';
import { checkStandbys } from '../local/sites/checks/check-standbys.ts';
import { serveInspections } from '../local/sites/checks/inspect.ts';
import { site_handlers } from '../local/sites/handlers.ts';
import { startSiteServer } from '../local/sites/link/server.ts';
import { sharedFacts } from '../services/health/shared-facts.ts';
import { type Leadership, startLeadership } from './leadership.ts';
import type { MemberCore } from './member-core.ts';
import { startNodeServices } from './node-services.ts';
import { serveNodeMethods } from './peer-methods.ts';

const hooks_catch_up_timeout_ms = 8_000;

type SharedParts = Pick<Member, 'env' | 'state' | 'drivers' | 'leader' | 'replica' | 'node_uuid'>;

function hookDeps(parts: SharedParts, onApplied: Member['onApplied']): EventHooksDeps & JoinHooksDeps {
  const { env, state, drivers, leader, replica, node_uuid } = parts;
  return {
    env,
    state,
    driver: drivers.hooks,
    leader,
    node_uuid,
    leaderName: () =>
      state.list('nodes').find(({ member }) => member === replica.status().leader)?.name ?? '',
    async catchUp() {
      const options = { timeout_ms: hooks_catch_up_timeout_ms, repeat: true };
      const { index } = await leader.call('lead.read', { with_live: false }, options);
      await replica.waitApplied(index, hooks_catch_up_timeout_ms);
    },
    onApplied,
  };
}

export type MemberParts = ReturnType<typeof startParts>;

export function startParts(core: MemberCore) {
  const {
    env,
    machine,
    state,
    replica,
    mesh,
    leader,
    directory,
    addresses,
    journal,
    reads,
    placement,
    onApplied,
  } = core;
  const node = startNodeServices({
    ...core,
    peers: () => directory.peers().map((peer) => peer.member),
    masterIpProblem: () => leadership.masterIpProblem(),
    addressProblems: addresses.problems,
    disconnect: directory.disconnect,
    async flush() {
      await machine.flush();
      const { fault } = core.data_directory;
      if (fault !== null) throw new Error(`this node cannot save the cluster's state: ${fault}`);
    },
    prepareHash: () => machine.prepareHash(),
  });
  const leftovers = createLeftovers({
    ...node.world,
    journal,
    isCurrent: () => node.lease.mayStart() === null,
  });
  const inspectStandbys = serveInspections({ ...node.world, mesh }, (index, timeout_ms) =>
    replica.waitApplied(index, timeout_ms),
  );
  const site_world = {
    ...node.world,
    ...reads,
    leader,
    placement,
    seal: node.secrets.seal,
    inspectStandbys,
    requests: core.requests,
  };
  const site_server = startSiteServer(site_world, site_handlers);
  onApplied(site_server.wake);
  const hook_deps = hookDeps(core, onApplied);
  const event_hooks = createEventHooks(hook_deps);
  const leadership: Leadership = startLeadership({
    ...core,
    unseal: node.secrets.unseal,
    askSite: node.world.sites.ask,
    checkStandbys: (questions, max_age_ms) => checkStandbys(site_world, questions, max_age_ms),
    sharedFacts: () => sharedFacts(site_world),
    event_hooks,
  });

  const lifetimes = countLifetimes({
    env,
    state,
    leads: () => replica.status().role === 'leader',
    propose: node.world.propose,
  });
  replica.on('role', lifetimes.wake);

  return {
    ...core,
    node,
    leftovers,
    inspectStandbys,
    site_server,
    hook_deps,
    event_hooks,
    leadership,
    lifetimes,
  };
}

export function servePeers(parts: MemberParts): Pick<Member, 'shutdown' | 'liveNodes'> {
  const { options, host, file, replica, mesh, leader, reads, node } = parts;
  const { duties, takingOver } = parts.leadership;
  serveLeaderMethods({ ...parts, secrets: node.secrets, name: options.name, duties, takingOver });
  serveNodeMethods({
    ...node,
    mesh,
    host,
    remote_commands: options.remote_commands,
    catchUp: reads.catchUp,
    isVerified: () => parts.restore.isVerified(),
    waitApplied: (index, timeout_ms) => replica.waitApplied(index, timeout_ms),
  });
  serveMembership({
    ...parts,
    removed: () => parts.left(`removed from cluster ${file.cluster_name}`),
  });
  const liveNodes = () => duties()?.live() ?? reads.liveNodes();
  const shutdown = createHostShutdown({
    ...node,
    leader,
    replica,
    readBarrier: reads.readBarrier,
    liveNodes,
  });
  serveShutdown({ ...node, mesh }, shutdown);
  return { shutdown, liveNodes };
}
