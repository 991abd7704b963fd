/**
 * Parses the conditions that scenarios are written with, and evaluates them in a simulated cluster. In this
 * list, `web` is an instance, `n1` to `n3` are hosts, and `make` is a request ID.
 *
 *     a node leads | n1 leads | n2|n3 leads
 *         The leader has applied an entry of its own term, and is not frozen.
 *     web runs on n1 | web runs on n2|n3 | web runs nowhere
 *         Where the guest's virtual CPUs really run.
 *     web belongs to n1 | web is gone | web is up | web is down
 *     web migrates | web has template file
 *         What the configuration says about the instance.
 *     web lacks memory
 *         The guest runs after a post-copy migration, and part of its memory is still to come.
 *     web has 1024 to 2048 MiB
 *         The guest's current size on its host.
 *     web has a balloon that is working
 *         This or another state of the balloon, as its node reports it to the leader.
 *     web is in sync
 *         All replicas of its mirrored disks are in sync.
 *     web is switched
 *         Only its secondary replicas are in sync.
 *     web has a copy on n3
 *         The node has a replica of its mirrored disks, whether or not that is in sync.
 *     web has a replica kept on n3
 *         The node has a replaced replica that is not deleted yet.
 *     web has a volume on n3 | web has a recorded difference
 *         The host really has a volume of a present or former disk, or a comparison has found a difference.
 *     web has device n2:0000:41:00.0 | web has lost a device
 *         A process of the guest really has that device, or it runs with one that does not work.
 *     step copy-0 has begun
 *         A job that has not ended has recorded a step with this name.
 *     web writes | web has frozen writes | web has two primaries
 *         The real state of its first DRBD disk on the hosts.
 *     node n2 is member | lost | fenced | returning | drained | ailing | gone | vouched | disarmed
 *         The node's state in the configuration. `ailing` means degraded, and `vouched` means
 *         that an operator has confirmed that it is off.
 *     node n2 is proven
 *         Its fencing label is `watchdog`, not `time only`.
 *     n2 votes | n2 holds the address | n2 has power
 *         The host is a voter, has the master IP, or is powered on.
 *     n2 is in | n2 stands down
 *         Its agent runs as a member, or is inactive because the cluster was recovered without it.
 *     n2 has rejoined
 *         Its member ID is higher than those of the initial hosts.
 *     n2 has a lease
 *         Its own agent considers itself allowed to start guests.
 *     n2-copy has a lease | n2-copy knows the leader
 *         The conditions of a host also apply to its clone.
 *     n2 is heard in an old boot
 *         The leader's last report from the host is from an earlier boot than the configuration's.
 *     n2 relays | n1 is connected to n2 | connections are bounded
 *         The host relays Raft entries, two hosts have a connection, or no non-voter has too many.
 *     job make is running | ended | success | error | canceled | held
 *         The state of the request's job.
 *     request make is taken
 *         A client was told which job belongs to the request.
 *     a copy is reported: TEXT
 *         The leader's health check finds a clone of a node, and its message contains TEXT.
 *     all addresses are known
 *         No host's state has an outdated address of a host.
 *     all is well
 *         The cluster has converged.
 *
 * A leading `not` negates a condition. Conditions on the configuration use the leader's state. Without a
 * leader they are false, even if they are negated. Evaluating a condition changes nothing.
 */

import type { StateView } from '../../src/config/api.ts';
import { recordedDifference } from '../../src/config/disks/comparisons.ts';
import { keptReplicas } from '../../src/config/disks/kept-replicas.ts';
import { switchedTo } from '../../src/config/disks/switched.ts';
import { timeOnlyReason } from '../../src/config/ha/fencing.ts';
import { jobKey } from '../../src/config/keys.ts';
import type { Job } from '../../src/config/model.ts';
import { createFactCollector } from '../../src/node/services/health/collect-facts.ts';
import { findProblems } from '../../src/node/services/problems/find-problems.ts';
import type { SimCluster } from '../cluster/cluster.ts';
import { hasOldAddress } from '../cluster/faults/host-changes.ts';
import { sizeOf } from '../cluster/host/balloon.ts';
import type { SimHost } from '../cluster/host/sim-host.ts';
import { tooManyConnections } from '../cluster/oracles/connections.ts';
import { notConverged } from '../cluster/oracles/convergence.ts';

export type Condition = () => boolean;

/** Evaluates a condition. Returns null if that is not possible at the moment. */
type Look = () => boolean | null;

/** @throws Error if the text is not a valid condition. */
export function condition(cluster: SimCluster, words: string): Condition {
  const negated = words.startsWith('not ');
  const look = meaning(cluster, negated ? words.slice(4) : words);
  if (look === null) throw new Error(`"${words}" is no condition: see sim/scenarios/conditions.ts`);
  return () => {
    const held = look();
    return held !== null && held !== negated;
  };
}

function meaning(cluster: SimCluster, words: string): Look | null {
  const rules: readonly (readonly [RegExp, (...parts: string[]) => Look])[] = [
    [/^a copy is reported: (.+)$/, (text) => reportsCopy(cluster, text)],
    [/^all is well$/, () => () => notConverged(cluster) === null],
    [/^connections are bounded$/, () => () => tooManyConnections(cluster) === null],
    [
      /^(\S+) is connected to (\S+)$/,
      (a, b) => () => {
        const [from, to] = [a, b].map(
          (name) => cluster.hosts.find((host) => host.name === name)?.peer_id ?? name,
        );
        return cluster.links.network.connections(from!, to!) > 0;
      },
    ],
    [
      /^(\S+) relays$/,
      (name) => () => {
        const id = cluster.hosts.find((host) => host.name === name)?.member?.file.member;
        return (
          id !== undefined &&
          (cluster.leader()?.member.replica.progress() ?? []).some(({ via }) => via === id)
        );
      },
    ],
    [
      /^all addresses are known$/,
      () => () => cluster.hosts.every((a) => cluster.hosts.every((b) => !hasOldAddress(a, b))),
    ],
    [/^a node leads$/, () => () => cluster.leader() !== null],
    [/^(\S+) leads$/, (names) => () => names.split('|').includes(cluster.leader()?.host.name ?? '')],
    [/^(\S+) runs (nowhere)$/, (name) => runsOn(cluster, name, [])],
    [/^(\S+) runs on (\S+)$/, (name, where) => runsOn(cluster, name, where.split('|'))],
    [
      /^(\S+) belongs to (\S+)$/,
      (name, where) => ofInstance(cluster, name, (_, owner) => where.split('|').includes(owner)),
    ],
    [/^(\S+) is (up|down)$/, (name, up) => ofInstance(cluster, name, (state) => state === up)],
    [
      /^(\S+) is switched$/,
      (name) =>
        inState(cluster, (state) => {
          const instance = instanceOf(state, name);
          return instance !== undefined && switchedTo(state, instance) !== null;
        }),
    ],
    [
      /^(\S+) is in sync$/,
      (name) =>
        inState(cluster, (state) => {
          const disks = instanceOf(state, name)?.disks.map((uuid) => state.get('disks', uuid)?.mirror) ?? [];
          return disks.length > 0 && disks.every((mirror) => mirror?.in_sync.length === mirror?.nodes.length);
        }),
    ],
    [
      /^(\S+) has a copy on (\S+)$/,
      (name, where) =>
        inState(cluster, (state) => {
          const mirror = state.get('disks', instanceOf(state, name)?.disks[0] ?? '')?.mirror;
          const names = mirror?.nodes.map((uuid) => state.get('nodes', uuid)?.name ?? '') ?? [];
          return names.some((one) => where.split('|').includes(one));
        }),
    ],
    [
      /^(\S+) has a replica kept on (\S+)$/,
      (name, where) =>
        inState(cluster, (state) =>
          keptReplicas(state, instanceOf(state, name) ?? { disks: [] }).some(
            ({ node }) => state.get('nodes', node)?.name === where,
          ),
        ),
    ],
    [
      /^(\S+) has a volume on (\S+)$/,
      (name, where) =>
        inState(cluster, (state) =>
          cluster.data
            .relativesOf(instanceOf(state, name)?.disks[0] ?? '')
            .some(({ host }) => host === where),
        ),
    ],
    [
      /^(\S+) has a recorded difference$/,
      (name) =>
        inState(cluster, (state) => {
          const instance = instanceOf(state, name);
          return instance !== undefined && recordedDifference(state, instance) !== null;
        }),
    ],
    [
      /^step (\S+) has begun$/,
      (name) =>
        inState(cluster, (state) =>
          state
            .list('steps')
            .some(
              (step) => step.name === name && state.get('jobs', jobKey(step.job))?.end_timestamp === null,
            ),
        ),
    ],
    [
      /^(\S+) has template (\S+)$/,
      (name, template) => inState(cluster, (state) => instanceOf(state, name)?.disk_template === template),
    ],
    [
      /^(\S+) migrates$/,
      (name) => inState(cluster, (state) => instanceOf(state, name)?.migration !== undefined),
    ],
    [
      /^(\S+) lacks memory$/,
      (name) => inState(cluster, (state) => instanceOf(state, name)?.memory_from !== undefined),
    ],
    [
      /^node (\S+) is (member|lost|fenced|returning|drained|ailing|gone|vouched|disarmed|proven)$/,
      (name, what) => ofNode(cluster, name, what),
    ],
    [
      /^(\S+) has (\d+) to (\d+) MiB$/,
      (name, least, most) => hasSize(cluster, name, Number(least), Number(most)),
    ],
    [
      /^(\S+) has a balloon that is (\S+)$/,
      (name, state) => () =>
        [...(cluster.leader()?.member.liveNodes().values() ?? [])].some(({ guests }) =>
          guests.some((guest) => guest.name === name && guest.balloon?.state === state),
        ),
    ],
    [
      /^(\S+) has device (\w+):(\S+)$/,
      (name, host, address) => () => cluster.devices.holderOf(host, address)?.guest.name === name,
    ],
    [
      /^(\S+) has lost a device$/,
      (name) => () =>
        cluster.hosts.some((host) => {
          const guest = host.kernel?.guests.get(`guest/${name}`);
          return guest !== undefined && cluster.devices.hasLost(host.name, guest);
        }),
    ],
    [/^(\S+) is gone$/, (name) => inState(cluster, (state) => instanceOf(state, name) === undefined)],
    [/^(\S+) (writes|has frozen writes|has two primaries)$/, (name, what) => ofDrbd(cluster, name, what)],
    [/^(\S+) votes$/, (name) => votes(cluster, name)],
    [
      /^(\S+) knows the leader$/,
      (name) => ofHost(cluster, name, (host) => (host.member?.replica.status().leader ?? 0) !== 0),
    ],
    [/^(\S+) has power$/, (name) => ofHost(cluster, name, (host) => host.power)],
    [
      /^(\S+) has a lease$/,
      (name) => ofHost(cluster, name, (host) => host.member?.lease.mayStart() === null),
    ],
    [
      /^(\S+) is heard in an old boot$/,
      (name) =>
        inState(cluster, (state) => {
          const node = state.list('nodes').find((one) => one.name === name);
          const heard = node && cluster.leader()?.member.liveNodes().get(node.uuid);
          return node !== undefined && heard !== undefined && heard.boot < node.boot;
        }),
    ],
    [
      /^(\S+) has rejoined$/,
      (name) =>
        ofHost(cluster, name, ({ member }) => {
          const status = member?.replica.status();
          return status !== undefined && status.id > cluster.hosts.length && status.faulty.length === 0;
        }),
    ],
    [/^(\S+) stands down$/, (name) => ofHost(cluster, name, (host) => host.agent?.stands_down === true)],
    [/^(\S+) is in$/, (name) => ofHost(cluster, name, (host) => host.member !== null)],
    [/^(\S+) holds the address$/, (name) => () => cluster.oracles.holders.includes(name)],
    [/^request (.+) is taken$/, (name) => () => [...cluster.oracles.acknowledged.values()].includes(name)],
    [/^job (.+) is (\w+)$/, (name, what) => ofJob(cluster, name, what)],
  ];
  for (const [pattern, make] of rules) {
    const found = pattern.exec(words);
    if (found !== null) return make(...found.slice(1));
  }
  return null;
}

function reportsCopy(cluster: SimCluster, text: string): Look {
  return () => {
    const member = cluster.leader()?.member;
    return member
      ? findProblems(createFactCollector(member).basic(true)).some(
          (problem) => problem.kind === 'node-copied' && JSON.stringify(problem).includes(text),
        )
      : null;
  };
}

function inState(cluster: SimCluster, judge: (state: StateView) => boolean): Look {
  return () => {
    const state = cluster.leader()?.member.state;
    return state === undefined ? null : judge(state);
  };
}

const instanceOf = (state: StateView, name: string) =>
  state.list('instances').find((one) => one.name === name);

/**
 * Remembers each instance's UUID by name, so that its guest can still be found after it has left the
 * configuration.
 */
const seen = new WeakMap<SimCluster, Map<string, string>>();

function uuidOf(cluster: SimCluster, name: string): string | undefined {
  const known = seen.get(cluster) ?? new Map<string, string>();
  seen.set(cluster, known);
  for (const { member } of cluster.members()) {
    const uuid = instanceOf(member.state, name)?.uuid;
    if (uuid !== undefined) known.set(name, uuid);
  }
  return known.get(name);
}

function runsOn(cluster: SimCluster, name: string, where: readonly string[]): Look {
  return () => {
    const uuid = uuidOf(cluster, name);
    const on = uuid === undefined ? [] : [...cluster.oracles.hostsRunning(uuid)];
    return where.length === 0 ? on.length === 0 : on.length === 1 && where.includes(on[0]!);
  };
}

function hasSize(cluster: SimCluster, name: string, least_mib: number, most_mib: number): Look {
  return () =>
    cluster.hosts.some((host) => {
      const guest = host.kernel?.guests.get(`guest/${name}`);
      const size_mib = guest ? sizeOf(cluster, guest) : -1;
      return size_mib >= least_mib && size_mib <= most_mib;
    });
}

function ofDrbd(cluster: SimCluster, name: string, what: string): Look {
  return () => {
    const disk = cluster.members().flatMap(({ member }) => instanceOf(member.state, name)?.disks ?? [])[0];
    if (disk === undefined) return null;
    if (what === 'writes') return cluster.drbd.isWritten(disk);
    const primaries = cluster.drbd.devicesOf(disk).filter(({ role }) => role === 'primary');
    return what === 'has two primaries' ? primaries.length === 2 : primaries.some(({ frozen }) => frozen);
  };
}

function ofInstance(
  cluster: SimCluster,
  name: string,
  judge: (admin_state: string, owner: string) => boolean,
): Look {
  return inState(cluster, (state) => {
    const found = instanceOf(state, name);
    if (found === undefined) return false;
    return judge(found.admin_state, state.get('nodes', found.owner.node)?.name ?? '');
  });
}

function ofNode(cluster: SimCluster, name: string, what: string): Look {
  return inState(cluster, (state) => {
    const node = state.list('nodes').find((one) => one.name === name);
    if (node === undefined) return what === 'gone';
    if (what === 'vouched') return node.word !== undefined;
    if (what === 'proven') return timeOnlyReason(node) === '';
    if (what === 'ailing') return node.ailing !== undefined;
    if (what === 'disarmed') return node.disarmed !== undefined;
    return what === 'drained' ? node.drained : node.health === what;
  });
}

function votes(cluster: SimCluster, name: string): Look {
  return () => {
    const leader = cluster.leader();
    if (leader === null) return null;
    const member = leader.member.state.list('nodes').find((one) => one.name === name)?.member ?? 0;
    return leader.member.replica.status().configuration.voters.includes(member);
  };
}

function ofHost(cluster: SimCluster, name: string, judge: (host: SimHost) => boolean): Look {
  return () => {
    const host = [...cluster.hosts, ...cluster.clones.values()].find((one) => one.name === name);
    return host !== undefined && judge(host);
  };
}

function ofJob(cluster: SimCluster, request: string, what: string): Look {
  const judge = (job: Job): boolean => {
    if (what === 'ended') return job.end_timestamp !== null;
    return what === 'held' ? job.hold !== undefined : job.status === what;
  };
  return inState(cluster, (state) =>
    state.list('jobs').some((job) => job.request_id === request && judge(job)),
  );
}
