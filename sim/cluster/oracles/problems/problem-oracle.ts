/**
 * Checks that the health check tells the truth.
 * - O39: No guest is down or unprotected for two minutes without a problem that says so.
 * - O40: No problem is listed for two minutes after its cause has gone.
 *
 * The oracle looks at the simulated world every second, and at the leader's health check every ten seconds.
 */
import type { Instance } from '../../../../src/config/model.ts';
import type { Member } from '../../../../src/node/base/member-types.ts';
import type { ProblemKind } from '../../../../src/node/services/problems/catalogue.ts';
import type { Finding } from '../../../../src/node/services/problems/problem.ts';
import type { SimCluster } from '../../cluster.ts';
import { type Cause, causeOf, type Scene } from './causes.ts';
import { HealthReader } from './health-reader.ts';
import { type Exposure, TrueGuests } from './true-guests.ts';

const limit_ms = 120_000;
const look_ms = 1_000;
const looks_per_read = 10;

/** The CPUs of a guest that is `stalled` run, but its writes fail or wait. */
type Trouble = 'down' | 'stalled' | 'device-lost' | Exposure;

const down_kinds: readonly ProblemKind[] = [
  'instance-down',
  'instance-unknown',
  'instance-paused',
  'instance-disk-full',
  'quorum-lost',
];

const replica_kinds: readonly ProblemKind[] = [
  'replica-out-of-sync',
  'replica-missing',
  'replica-unreachable',
  'replica-outdated',
  'replicas-differ',
  'disk-failing',
];

/**
 * The kinds of problems that tell of each trouble, if they are about the guest or the whole cluster. A guest
 * that is reported as down needs no report about its protection.
 */
const reports: Readonly<Record<Trouble, readonly ProblemKind[]>> = {
  down: down_kinds,
  stalled: [...down_kinds, ...replica_kinds],
  'device-lost': [...down_kinds, 'device-lost'],
  'not-managed': [...down_kinds, 'instance-unprotected', 'failover-suspended'],
  'no-secondary': [...down_kinds, ...replica_kinds],
  'no-target': [...down_kinds, 'redundancy-lost'],
  disarmed: [...down_kinds, 'failover-suspended'],
  'no-quorum': [...down_kinds, 'redundancy-lost'],
};

const trouble_texts: Readonly<Partial<Record<Trouble, string>>> = {
  down: 'down',
  stalled: 'stalled',
  'device-lost': 'without its device',
};

interface Unreported {
  readonly name: string;
  readonly trouble: Trouble;
  readonly since_ms: number;
}

interface Listed {
  readonly problem: Finding;
  readonly cause: Cause;
  /** When its cause was last present, or else when it was first listed. */
  caused_ms: number;
}

export class ProblemOracle {
  readonly #cluster: SimCluster;
  readonly #guests: TrueGuests;
  readonly #health = new HealthReader();
  #unreported = new Map<string, Unreported>();
  #listed = new Map<string, Listed>();
  #looks = 0;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
    this.#guests = new TrueGuests(cluster);
  }

  /** Judges the cluster until the end of the run. Call it before the virtual time has advanced. */
  start(): void {
    this.#cluster.time.after(look_ms, () => {
      this.#look();
      this.start();
    });
  }

  #look(): void {
    const cluster = this.#cluster;
    const leader = cluster.leader();
    const member = (leader ?? cluster.members().find(({ host }) => !host.agent_frozen))?.member;
    if (member?.state.get('nodes', member.node_uuid) === undefined) {
      this.#unreported.clear();
      this.#listed.clear();
      return;
    }
    const scene = this.#sceneOf(member);
    this.#noteTroubles(scene);
    for (const listed of this.#listed.values())
      if (listed.cause.isPresent(scene, listed.problem.subject)) listed.caused_ms = cluster.time.now_ms;
    this.#looks += 1;
    if (this.#looks % looks_per_read !== 0) return;
    const problems = this.#health.read(member, leader !== null) ?? [];
    this.#judgeTroubles(problems);
    this.#judgeListed(problems);
  }

  #sceneOf({ state, env, replica }: Member): Scene {
    this.#guests.look();
    const { voters } = replica.status().configuration;
    return { cluster: this.#cluster, guests: this.#guests, state, wall_s: env.wall_s(), voters };
  }

  #troublesOf(scene: Scene, instance: Instance): readonly Trouble[] {
    if (instance.admin_state !== 'up' || instance.forthcoming) return [];
    const running = this.#guests.running(instance);
    if (running === undefined) return ['down'];
    const troubles: Trouble[] = running.works ? [] : ['stalled'];
    if (this.#cluster.devices.hasLost(running.host.name, running.qemu)) troubles.push('device-lost');
    return [...troubles, ...this.#guests.exposures(scene, instance, running)];
  }

  #noteTroubles(scene: Scene): void {
    const before = this.#unreported;
    this.#unreported = new Map();
    for (const instance of scene.state.list('instances'))
      for (const trouble of this.#troublesOf(scene, instance)) {
        const key = `${instance.uuid} ${trouble === 'stalled' ? 'down' : trouble}`;
        const since_ms = before.get(key)?.since_ms ?? this.#cluster.time.now_ms;
        this.#unreported.set(key, { name: instance.name, trouble, since_ms });
      }
  }

  #judgeTroubles(problems: readonly Finding[]): void {
    const cluster = this.#cluster;
    for (const [key, { name, trouble, since_ms }] of this.#unreported) {
      const is_reported = problems.some(
        ({ kind, subject }) =>
          reports[trouble].some((one) => one === kind) &&
          (subject.type === 'cluster' || subject.name === name),
      );
      if (is_reported) this.#unreported.delete(key);
      else if (cluster.time.now_ms - since_ms >= limit_ms) {
        const what = trouble_texts[trouble] ?? `unprotected (${trouble})`;
        const listed = problems.map(({ id }) => id).join(', ') || 'nothing';
        cluster.fail(`O39: ${name} has been ${what} for two minutes, but the health check lists ${listed}`);
      }
    }
  }

  #judgeListed(problems: readonly Finding[]): void {
    const { now_ms } = this.#cluster.time;
    const before = this.#listed;
    this.#listed = new Map();
    for (const problem of problems) {
      const cause = causeOf(problem.kind);
      if (cause === undefined) continue;
      const caused_ms = before.get(problem.id)?.caused_ms ?? now_ms;
      this.#listed.set(problem.id, { problem, cause, caused_ms });
      if (now_ms - caused_ms >= limit_ms + (cause.stays_ms ?? 0))
        this.#cluster.fail(
          `O40: ${problem.id} is still listed ${Math.round((now_ms - caused_ms) / 1000)} s after its cause has gone: ${problem.text} ${problem.detail}`,
        );
    }
  }
}
