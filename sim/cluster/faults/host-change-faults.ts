/**
 * Faults in which one host or all hosts get new addresses, or a host is reinstalled or restored from a
 * backup. A simulated operator then updates the cluster (host-changes.ts).
 */

import { Knobs } from '../../kit/knobs.ts';
import type { SimHost } from '../host/sim-host.ts';
import type { FaultKnobs } from './fault-knobs.ts';
import type { FaultScene } from './fault-scene.ts';

const salt = 0xadd2;
const restore_salt = 0x4e57;

/**
 * Starts these faults. They use a separate random generator, so that the other faults of a seed do not
 * change.
 */
export function startHostChanges(scene: FaultScene, { calm, disaster, every_ms }: FaultKnobs): void {
  // Skip runs in which the majority is lost. The recovery queries the survivors, which must reach each other
  // and still have their Raft logs.
  if (disaster !== null) return;
  const knobs = new Knobs(scene.cluster.options.seed ^ salt);
  let subnet = 0;

  function repeat(mean_ms: number, strike: () => void): void {
    scene.acts.after(knobs.exponential(mean_ms), () => {
      if (!scene.on) return;
      strike();
      repeat(mean_ms, strike);
    });
  }

  function readdress(): void {
    const { hosts, options, marks } = scene.cluster;
    const are_all = knobs.chance(0.3);
    subnet += 1;
    for (const host of are_all ? hosts : [knobs.pick(hosts)]) {
      // With DRBD the host must reboot, because the model of DRBD learns a host's address only when the host
      // boots.
      if (options.drbd || knobs.chance(0.5)) reboot(host);
      const ip = `172.${16 + (subnet >> 8)}.${subnet & 255}.${hosts.indexOf(host) + 1}`;
      scene.acts.perform({ do: 'readdress', host: host.name, ip });
    }
    marks.hit(are_all ? 'fault: all hosts renumbered' : 'fault: new address');
    scene.acts.perform({ do: 'renumber' });
  }

  function reboot({ name }: SimHost): void {
    if (scene.acts.perform({ do: 'power-off', host: name }))
      scene.later(knobs.range(1_000, 30_000), { do: 'power-on', host: name });
  }

  function reinstall(): void {
    // Pick only hosts with an empty journal of job steps. That journal is the only record of the files that
    // unfinished jobs have left on a host, and a reinstallation erases it.
    const tidy = scene.cluster.hosts.filter(({ journal, member }) => journal.count === 0 && member !== null);
    if (tidy.length === 0 || !canLoseLog(scene)) return;
    const host = knobs.pick(tidy);
    scene.acts.perform({ do: 'reinstall', host: host.name });
    scene.cluster.marks.hit('fault: host reinstalled');
    scene.later(knobs.range(1_000, 30_000), { do: 'power-on', host: host.name });
    scene.acts.perform({ do: 'readd', host: host.name });
  }

  if (knobs.chance(0.4)) repeat(calm * knobs.range(60_000, 200_000), readdress);
  // Skip runs that flip bits in Raft logs: one damaged and one lost log together could amount to a lost
  // majority.
  const reinstalls = knobs.chance(0.8);
  if (every_ms.has('disk-rot')) return;
  if (reinstalls) repeat(calm * knobs.range(10_000, 60_000), reinstall);
  startRestores(scene, calm);
}

/**
 * One host at a time is restored from a backup. Raft survives that if the other voters still have everything
 * that was committed, so they must all have the leader's log.
 */
function startRestores(scene: FaultScene, calm: number): void {
  const { acts, cluster } = scene;
  const knobs = new Knobs(cluster.options.seed ^ restore_salt);
  const later = (mean_ms: number, strike: () => void): void =>
    acts.after(calm * knobs.exponential(mean_ms), () => {
      if (scene.on) strike();
    });

  function backUp(): void {
    const host = knobs.pick(cluster.hosts);
    const is_member = host.member !== null && acts.perform({ do: 'back-up', host: host.name });
    later(30_000, is_member ? () => restore(host) : backUp);
  }

  function restore(host: SimHost): void {
    const leader = cluster.leader()?.member.replica;
    const is_replicated = leader?.progress().every((of) => of.learner || of.match >= leader.status().commit);
    if (!is_replicated || !canLoseLog(scene) || host.journal.count > 0) {
      later(3_000, () => restore(host));
      return;
    }
    if (acts.perform({ do: 'restore', host: host.name })) {
      cluster.marks.hit('fault: host restored');
      scene.later(knobs.range(1_000, 30_000), { do: 'power-on', host: host.name });
    }
    later(30_000, backUp);
  }

  if (knobs.chance(0.5)) later(10_000, backUp);
}

/** Whether there are three voters or more, and each of them still has its log. */
function canLoseLog({ cluster }: FaultScene): boolean {
  const status = cluster.leader()?.member.replica.status();
  if (status === undefined || status.faulty.length > 0) return false;
  const { voters, voters_outgoing } = status.configuration;
  const running = cluster.members().map(({ member }) => member.file.member);
  return (
    cluster.hosts.every(({ membership }) => membership.count > 0) &&
    voters.length >= 3 &&
    voters_outgoing.length === 0 &&
    voters.every((voter) => running.includes(voter))
  );
}
