/**
 * Runs the rounds of automatic ballooning. Each round measures memory, decides on new balloon targets,
 * applies them and announces the changes. Only one round runs at a time.
 */
import type { Command } from '../../../config/commands.ts';
import { limits } from '../../../config/limits.ts';
import { balloonPolicy } from '../../../ops/planning/ballooning.ts';
import type { Env } from '../../../runtime/env.ts';
import { createTurns } from '../../../runtime/turns.ts';
import {
  type Change,
  decide,
  type Guest,
  type Host,
  type Reason,
  type Request,
  reachableOf,
} from './decide.ts';
import { createSurvey, type Survey, type SurveyDeps, type SurveyedGuest } from './survey.ts';

export interface RoundsDeps extends SurveyDeps {
  readonly env: Pick<Env, 'now_ms' | 'wall_s' | 'after' | 'log'>;
  propose(command: Command): Promise<void>;
}

/**
 * A guest that waits for memory. If it is running already, the request is its new total size, and its present
 * memory is not counted separately.
 */
export interface Waiting extends Request {
  readonly uuid: string;
  readonly name: string;
  readonly since_ms: number;
}

export interface Announcement {
  readonly name: string;
  readonly from_mib: number;
  readonly to_mib: number;
  readonly why: string;
}

export interface Outcome {
  readonly granted_mib: number | null;
  readonly reachable_mib: number;
}

const reasons: Readonly<Record<Exclude<Reason, 'start'>, string>> = {
  test: 'its balloon is being tested',
  shortage: 'the node is short of memory',
  demand: 'another instance needs the memory',
  need: 'it needs more memory',
  return: 'the node has memory to spare',
};

function aboutToBoot({ uuid, least_mib, most_mib }: Waiting, target_mib: number): Guest {
  return {
    uuid,
    least_mib,
    most_mib,
    target_mib,
    size_mib: most_mib,
    resident_mib: 0,
    used_mib: undefined,
    state: 'booting',
    is_pinned: false,
    migration: null,
    priority: 0,
    shrunk_ms: 0,
  };
}

export class Rounds {
  /** The result of the last round. */
  last: (Survey & { readonly at_ms: number }) | null = null;
  /** The guests that were granted memory but may not be listed by the hypervisor yet, by UUID. */
  readonly #granted = new Map<string, Guest>();
  readonly #shrunk_ms = new Map<string, number>();
  readonly #turns = createTurns();
  readonly #deps: RoundsDeps;
  readonly #survey: () => Promise<Survey>;
  /**
   * When any guest was last shrunk. It starts as the agent's start time, because a restarted agent does not
   * know the real time.
   */
  #any_shrunk_ms: number;

  constructor(deps: RoundsDeps) {
    this.#deps = deps;
    this.#survey = createSurvey(deps);
    this.#any_shrunk_ms = deps.env.now_ms();
  }

  get is_busy(): boolean {
    return this.#turns.busy('');
  }

  /** Runs `act` while no round is in progress. */
  between<T>(act: () => Promise<T>): Promise<T> {
    return this.#turns.take('', act);
  }

  /** Memory that is granted to `waiting` stays reserved until {@link release}. */
  run(waiting: Waiting | null): Promise<Outcome> {
    return this.between(async () => {
      // Copy the grants before measuring. A guest whose grant is released during the measurement may be
      // missing from its result.
      const granted = new Map(this.#granted);
      const survey = await this.#survey();
      this.last = { ...survey, at_ms: this.#deps.env.now_ms() };
      const host = this.#hostOf(survey, granted, waiting);
      const reachable_mib = reachableOf(host);
      // No guest is shrunk for a start that cannot succeed.
      if (waiting && reachable_mib < waiting.least_mib) return { granted_mib: null, reachable_mib };
      const { changes, granted_mib } = decide(host);
      if (waiting && granted_mib !== null) this.#granted.set(waiting.uuid, aboutToBoot(waiting, granted_mib));
      await this.#apply(changes, survey.guests, waiting);
      return { granted_mib, reachable_mib };
    });
  }

  release(uuid: string): void {
    this.#granted.delete(uuid);
  }

  #hostOf(survey: Survey, granted: ReadonlyMap<string, Guest>, waiting: Waiting | null): Host {
    const { env, state, node_uuid } = this.#deps;
    const present = new Set(survey.guests.map(({ uuid }) => uuid));
    for (const uuid of this.#shrunk_ms.keys()) if (!present.has(uuid)) this.#shrunk_ms.delete(uuid);
    return {
      now_ms: env.now_ms(),
      capacity_mib: survey.capacity_mib,
      guests: survey.guests
        .filter(({ uuid }) => !granted.has(uuid) && uuid !== waiting?.uuid)
        .map(
          (guest): Guest => ({
            ...guest,
            shrunk_ms: this.#shrunk_ms.get(guest.uuid) ?? Number.NEGATIVE_INFINITY,
          }),
        )
        .concat([...granted.values()]),
      may_shrink: balloonPolicy(state, node_uuid) !== null,
      shrunk_ms: this.#any_shrunk_ms,
      waiting,
    };
  }

  async #apply(changes: readonly Change[], guests: readonly SurveyedGuest[], waiting: Waiting | null) {
    const { env } = this.#deps;
    const ask = async ({ uuid, to_mib, reason }: Change): Promise<readonly Announcement[]> => {
      const { name, balloon, target_mib: from_mib } = guests.find((guest) => guest.uuid === uuid)!;
      if (to_mib < from_mib && reason !== 'test') {
        this.#any_shrunk_ms = env.now_ms();
        this.#shrunk_ms.set(uuid, env.now_ms());
      }
      try {
        await balloon?.ask(name, to_mib);
      } catch (error) {
        env.log('warn', "cannot change a guest's balloon", { guest: name, error: (error as Error).message });
        return [];
      }
      const why = reason === 'start' ? `${waiting?.name} needs the memory` : reasons[reason];
      return [{ name, from_mib, to_mib, why }];
    };
    this.announce((await Promise.all(changes.map(ask))).flat());
  }

  /**
   * Logs the changes on this node, and records them as events on every node. It does not wait for that,
   * because ballooning must never wait for the leader.
   */
  announce(all: readonly Announcement[]): void {
    const { env, node_uuid, propose } = this.#deps;
    for (const { name, ...change } of all) env.log('info', 'ballooned a guest', { guest: name, ...change });
    for (let at = 0; at < all.length; at += limits.balloon_changes) {
      const changes = all.slice(at, at + limits.balloon_changes);
      propose({ type: 'node-ballooned', time: env.wall_s(), uuid: node_uuid, changes }).catch(
        (error: Error) =>
          env.log('warn', 'cannot record balloon changes as events', { error: error.message }),
      );
    }
  }
}
