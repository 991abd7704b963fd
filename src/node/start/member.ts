/**
 * Starts a member: the part of the agent that runs while its host is in a cluster. This file and the other
 * `member-*` files only wire the parts together, and fix the order in which they start, wake and stop. The
 * rules of each part are in its own file.
 */

import { opcodes } from '../../ops/opcodes/registry.ts';
import { stepDownWhenOverloaded } from '../base/host/event-loop-watch.ts';
import type { Member } from '../base/member-types.ts';
import { feedArchive } from '../base/store/archived-jobs.ts';
import { isDestroyed } from '../base/store/destroyed.ts';
import type { JobArchive } from '../base/store/job-archive.ts';
import { lagsOf } from '../cluster/leader/lags.ts';
import { createPeerDirectory } from '../cluster/membership/peer-directory.ts';
import { checkArrival } from '../local/guests/dry-start.ts';
import { shareArchive } from '../services/api/shared-archive.ts';
import { reportedStorageProblems } from '../services/problems/kinds/storage/failing.ts';
import { type MemberCore, type MemberDeps, openMember, openRaft, startCore } from './member-core.ts';
import { type MemberParts, servePeers, startParts } from './member-parts.ts';
import { close, retire } from './member-stop.ts';
import { createWaker } from './member-waker.ts';

/**
 * Builds the part of the `Member` interface that simply exposes the member's parts to the agent's services.
 */
function viewOf(
  parts: MemberParts,
): Omit<Member, 'shutdown' | 'liveNodes' | 'archive' | 'requests' | 'retire' | 'close'> {
  const { options, env, host, drivers, file, machine, state, replica, mesh, leader, events, placement } =
    parts;
  const { node, reads, addresses, nodeName, onApplied, inspectStandbys, surveyRecovery } = parts;
  const { master, duties } = parts.leadership;
  return {
    options,
    env,
    drivers,
    mesh,
    replica,
    leader,
    state,
    events,
    master,
    flush: () => machine.flush(),
    sites: node.world.sites,
    inspectStandbys,
    lease: node.lease,
    releases: node.releases,
    get file() {
      // The names may have changed since this host joined.
      return {
        ...file,
        cluster_name: state.get('cluster', 'cluster')?.cluster_name ?? file.cluster_name,
        node_name: state.get('nodes', file.node_uuid)?.name ?? file.node_name,
      };
    },
    node_uuid: file.node_uuid,
    placement,
    measures: host.measures,
    opcodeNames: [...opcodes.keys()],
    crash: parts.crash,
    storageWarnings: () => [
      ...node.storageProblems(),
      ...[...(duties()?.live() ?? [])].flatMap(([uuid, report]) =>
        uuid === file.node_uuid
          ? []
          : reportedStorageProblems(report).map(({ text, reason }) => ({
              text: `node ${nodeName(uuid)}: ${text}`,
              reason,
            })),
      ),
    ],
    addressProblems: addresses.problems,
    copies: parts.admission.copies,
    hasRival: parts.admission.hasRival,
    probeNow: node.probeNow,
    checkArrival: (instance) => checkArrival(node.world, instance),
    repairHeld: () => duties()?.held() ?? reads.repairHeld(),
    lags: () => (duties() ? lagsOf(replica.status().commit, replica.progress()) : reads.lags()),
    pendingRepair: reads.pendingRepair,
    readBarrier: reads.readBarrier,
    appliedAt: reads.appliedAt,
    onChanges: (handler) => machine.onChanges(handler),
    onApplied,
    seal: node.secrets.seal,
    stateEntries: () => state.entries(),
    unseal: node.secrets.unseal,
    deriveSecret: node.secrets.deriveSecret,
    surveyRecovery,
    prepareHash: () => parts.machine.prepareHash(),
    stateHash: node.world.hash,
  };
}

function runMember(parts: MemberParts, archive: JobArchive | null): Member {
  const { env, file, machine, state, replica, mesh, requests } = parts;
  let closing = false;
  let ended = false;
  function endWithCluster(): void {
    if (ended || closing || !isDestroyed(state)) return;
    ended = true;
    env.after(0, () => parts.left(`cluster ${file.cluster_name} was destroyed`));
  }

  const wake = createWaker(parts, () => closing);
  machine.onChanges((index, changes) => {
    parts.reads.applied();
    parts.restore.checkBoot();
    wake(index, changes);
    parts.lifetimes.changed(changes);
    parts.tellApplied();
    endWithCluster();
  });
  const served = servePeers(parts);
  parts.leadership.reconcile();
  // The previous agent may have died before it had left the destroyed cluster.
  endWithCluster();
  const unwatch = stepDownWhenOverloaded(env, replica);

  // `Object.assign` keeps the getter `file`. A spread would evaluate it only once.
  return Object.assign(viewOf(parts), served, {
    requests,
    archive: archive && shareArchive(archive, { state, mesh, env, member: file.member, requests }),
    retire: (reason: string) => retire(parts, reason),
    async close(hand_over: boolean): Promise<void> {
      await close(parts, hand_over, () => {
        closing = true;
        unwatch();
      });
      if (archive) await archive.close();
    },
  });
}

export async function startMember(deps: MemberDeps): Promise<Member> {
  const opened = await openMember(deps);
  const { env, host, file, machine, state, mesh } = opened;
  // The mesh (the network between agents) must know the peers before Raft sends its first messages.
  const directory = createPeerDirectory({
    env,
    mesh,
    state,
    remembered: file.peers,
    listen: opened.options.listen,
    member: file.member,
    status: () => replica.status(),
    ownNumber: (member) => core.own_number.take(member),
  });
  // Connect the archive before Raft starts. Replaying the Raft log may remove jobs from the state that the
  // previous agent had not archived yet.
  const archive = host.openJobArchive?.() ?? null;
  if (archive) {
    const feed = feedArchive(state, archive);
    machine.onChanges((...entry) => opened.services.run('job archive', () => feed(...entry)));
  }

  const replica = await openRaft(opened);
  // Nothing is awaited from here on, because entries would be applied before the parts listen for them.
  const core: MemberCore = startCore(opened, directory, replica);
  return runMember(startParts(core), archive);
}
