/**
 * A service is a part of the agent that guests, leases and Raft do not depend on, such as alerts or the
 * remote API. Its failure is reported, and does not end the agent (docs/architecture.md, "Failures").
 */
import type { HostProblem } from '../../../ops/host-problems.ts';

export interface ServiceSpec<Parts, Running> {
  /** The name that users see, as in "the service NAME has failed". */
  readonly name: string;
  /** All parts of the agent's core that the service uses. It must not reach the core in any other way. */
  readonly parts: Parts;
  start(parts: Parts): Running;
  stop(running: Running): unknown;
  /**
   * If true, the service is restarted only if its start has failed. This suits a server, where a restart for
   * one failed request would interrupt all other clients.
   */
  readonly keeps_running?: true;
}

export interface Service<Running> {
  /**
   * Returns the most recently started instance of the service, which may have been stopped since. Null until
   * a start has succeeded.
   */
  latest(): Running | null;
  stop(): Promise<void>;
}

export interface Services {
  start<Parts extends object, Running>(spec: ServiceSpec<Parts, Running>): Service<Running>;
  /** Runs `act` as a part of the named service. */
  run(name: string, act: () => void): void;
  problems(): readonly HostProblem[];
}

/**
 * Runs services without supervision. It is for simulations, in which every failure is a bug that must end the
 * run.
 */
export const unsupervised: Services = {
  start({ parts, start, stop }) {
    const running = start(parts);
    return { latest: () => running, stop: async () => void (await stop(running)) };
  },
  run: (_name, act) => act(),
  problems: () => [],
};
