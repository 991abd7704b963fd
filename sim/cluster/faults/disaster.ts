/**
 * A fault in which a majority of the voters is lost, and the cluster is recovered on a survivor as
 * docs/internals/consensus.md describes. No other faults follow, because the operator could otherwise not do
 * what that page requires: switch the other hosts off, and keep the recovered host up and reachable.
 *
 * Either the lost hosts stay off permanently and the operator confirms that, or they return on a working
 * network and must stop acting for the old cluster. The operator then makes each of them follow the recovered
 * cluster.
 */
import { meta_key } from '../../../src/config/keys.ts';
import type { SimHost } from '../host/sim-host.ts';
import type { FaultScene } from './fault-scene.ts';

const tend_every_ms = 2_000;
/** The minimum time before the operator repeats a command for the same host. */
const retry_ms = 15_000;
const max_power_on_ms = 60_000;

export class Disaster {
  readonly #scene: FaultScene;
  /** The hosts that were lost. `#come_back` says whether they return. */
  #lost: readonly SimHost[] = [];
  #come_back = false;
  #last_command_ms = new Map<string, number>();

  constructor(scene: FaultScene) {
    this.#scene = scene;
  }

  /**
   * @param damaged The host whose storage was damaged, if any. Its data may be incomplete, so it is not
   * chosen as the survivor.
   */
  strike(damaged: SimHost | null): void {
    const { acts, knobs } = this.#scene;
    this.#scene.on = false;
    this.#scene.onDisaster();
    acts.perform({ do: 'mend' });
    this.#come_back = knobs.chance(0.5);
    acts.after(knobs.range(0, 30_000), () => this.#lose(damaged));
  }

  #lose(damaged: SimHost | null): void {
    const { acts, knobs, cluster } = this.#scene;
    const leader = cluster.leader();
    if (leader === null) return;
    const { voters } = leader.member.replica.status().configuration;
    const votes = (host: SimHost) => voters.includes(host.member?.file.member ?? 0);
    const sound = cluster.hosts.filter((host) => votes(host) && host !== damaged);
    if (voters.length < 2 || sound.length < 2) return;
    const survivor = knobs.pick(sound);
    const others = knobs.shuffle(cluster.hosts.filter((host) => votes(host) && host !== survivor));
    // A voter that is rebooting would restore the majority, and nobody would switch the lost hosts on.
    if (2 * others.length < voters.length) return;
    const count = knobs.integer(Math.ceil(voters.length / 2), voters.length - 1);
    const learners = cluster.hosts.filter((host) => host.power && !votes(host) && knobs.chance(0.3));
    this.#lost = [...others.slice(0, count), ...learners];
    // The hosts fail either all at once, or one after the other while the rest keep running.
    const spread_ms = knobs.maybe(0.5, () => knobs.range(10, 5_000), 0);
    const struck: SimHost[] = [];
    for (const host of this.#lost)
      acts.after(knobs.range(0, spread_ms), () => {
        // If the end of the run has switched the first hosts on again, the majority survives, and no recovery
        // would switch the others on.
        if (struck.some(({ power }) => power)) return;
        struck.push(host);
        acts.perform({ do: this.#come_back ? 'power-off' : 'lose', host: host.name });
      });
    cluster.marks.hit('fault: majority lost for good');
    acts.after(spread_ms + knobs.range(5_000, 40_000), () => this.#tend());
  }

  #tend(): void {
    const { acts, cluster, knobs } = this.#scene;
    acts.after(tend_every_ms, () => this.#tend());
    if (!cluster.oracles.was_recovered) {
      const up = cluster.hosts.filter((host) => host.member !== null && !host.stands_still);
      // Do not recover while there is a leader, because a majority has then survived.
      if (up.length === 0 || cluster.leader() !== null || !this.#mayTell('recovery')) return;
      const off = this.#come_back ? [] : this.#lost.map(({ name }) => name);
      const survivors = notRemoved(up);
      const guess = knobs.pick(survivors);
      // Follow the advice of a refused recovery. Among many hosts, random guesses might never find the one
      // with the newest Raft log.
      const host = (survivors.find(({ name }) => name === acts.advised_survivor) ?? guess).name;
      acts.perform({ do: 'recover', host, off: knobs.chance(0.5) ? off : [] });
      return;
    }
    for (const { name, agent } of cluster.hosts)
      if (agent?.stands_down === true && this.#mayTell(name)) acts.perform({ do: 'follow', host: name });
    const leader = cluster.leader();
    if (leader === null || leader.member.file.generation === 1) return;
    if (this.#come_back) this.#switchOn();
    else this.#sayWhoIsOff(leader.host, this.#lost);
    // A host that never finished joining runs nothing, but jobs wait for it, so confirm that it is off.
    const half_in = cluster.hosts.filter((host) => host.member === null && host.membership.count === 0);
    this.#sayWhoIsOff(leader.host, half_in);
  }

  #switchOn(): void {
    const { acts, cluster, knobs } = this.#scene;
    if (this.#lost.length === 0) return;
    for (const { name } of this.#lost)
      acts.after(knobs.range(0, max_power_on_ms), () => void acts.perform({ do: 'power-on', host: name }));
    this.#lost = [];
    cluster.marks.hit('fault: old majority back');
  }

  #sayWhoIsOff(leader: SimHost, off: readonly SimHost[]): void {
    const { member } = leader;
    const recovery = member?.state.get('meta', meta_key)?.recovery;
    for (const { name } of off) {
      const uuid = member?.state.list('nodes').find((node) => node.name === name)?.uuid;
      const unsaid = recovery?.unseen.some(({ node, word }) => node === uuid && !word);
      if (unsaid === true && this.#mayTell(name))
        this.#scene.acts.perform({ do: 'word', host: leader.name, node: name });
    }
  }

  #mayTell(whom: string): boolean {
    const { now_ms } = this.#scene.acts;
    const before_ms = this.#last_command_ms.get(whom) ?? Number.NEGATIVE_INFINITY;
    if (now_ms - before_ms < retry_ms) return false;
    this.#last_command_ms.set(whom, now_ms);
    return true;
  }
}

/**
 * Returns the hosts that are still nodes according to the most advanced state among them. A host that was
 * removed without knowing it cannot be the survivor: the others no longer know it, and would never learn of
 * its recovery.
 */
function notRemoved(up: readonly SimHost[]): readonly SimHost[] {
  const furthest = [...up].sort((a, b) => b.member!.state.index - a.member!.state.index)[0]!;
  const nodes = furthest.member!.state;
  return up.filter((host) => nodes.get('nodes', host.member!.node_uuid) !== undefined);
}
