/**
 * Shuts hosts down as their service manager does, and checks the result with two oracles:
 * - O25: A guest that runs after its host's reboot is no longer marked as waiting for that host, so it can
 *   fail over.
 * - O26: A planned shutdown asks every running guest to shut down, and ends in time.
 */
import { waitsForHost } from '../../../src/config/ha/planned-shutdown.ts';
import type { SimCluster } from '../cluster.ts';
import type { Kernel } from '../host/kernel.ts';
import type { SimHost } from '../host/sim-host.ts';

/**
 * The value for both time limits of `node prepare-shutdown`. It is shorter than the defaults, so that more
 * shutdowns fit into a run.
 */
const limit_s = 20;
/**
 * The longest that a shutdown may take. It covers both limits, the agent's own stop of the guests, and every
 * wait for a leader or another host.
 */
const max_shutdown_ms = 180_000;
const poll_ms = 250;

export class PlannedShutdowns {
  readonly #cluster: SimCluster;
  /**
   * The kernels of the hosts on which a shutdown has begun. Each boot of a host has a new `Kernel` object.
   */
  readonly #begun = new WeakSet<Kernel>();
  readonly #stopping = new WeakSet<Kernel>();
  /** After `cluster shutdown`, each host is switched on again within this time; 0 leaves them off. */
  #back_ms = 0;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
  }

  /** Simulates `poweroff` on this host. The service stops even if `node prepare-shutdown` fails. */
  poweroff(host: SimHost): boolean {
    const { kernel, agent } = host;
    if (kernel === null || agent === null || this.#stopping.has(kernel)) return false;
    const cluster = this.#cluster;
    this.#begun.add(kernel);
    this.#stopping.add(kernel);
    cluster.note(host.name, 'prepares its shutdown');
    host.beginShutdown();
    const until_ms = cluster.time.now_ms + max_shutdown_ms;
    let [has_ended, was_frozen] = [false, false];
    const look = (): void => {
      was_frozen ||= host.stands_still;
      if (has_ended || was_frozen) return;
      if (cluster.time.now_ms < until_ms) cluster.time.after(poll_ms, look);
      else cluster.fail(`O26: ${host.name} is still preparing its shutdown`);
    };
    look();
    agent
      .call('host.prepare-shutdown', {
        time_limit: limit_s,
        shutdown_timeout: limit_s,
        is_service_stopping: true,
      })
      .then(
        () => was_frozen || this.#judgeGuests(kernel),
        (error: Error) => cluster.note(host.name, `cannot prepare its shutdown: ${error.message}`),
      )
      .finally(() => {
        has_ended = true;
        if (host.kernel === kernel) host.finishShutdown();
      });
    return true;
  }

  /** `skein cluster shutdown` on this host. */
  shutDownCluster(host: SimHost, timeout_s: number, back_ms: number): boolean {
    this.#back_ms = back_ms;
    for (const { kernel } of this.#cluster.hosts) if (kernel !== null) this.#begun.add(kernel);
    host.agent
      ?.call('cluster.shutdown', { timeout_s })
      .catch((error: Error) => this.#cluster.note(host.name, `cluster shutdown: ${error.message}`));
    return host.agent !== null;
  }

  /**
   * Called when a host's agent has run its poweroff program. It shuts the host down, and switches it on again
   * later if that was requested.
   */
  switchOff(host: SimHost): void {
    const { time, knobs } = this.#cluster;
    this.poweroff(host);
    if (this.#back_ms > 0) time.after(knobs.range(1_000, this.#back_ms), () => host.powerOn());
  }

  /**
   * Checks oracle O25: the host's running guests would fail over. Call this before the host loses power
   * unexpectedly.
   */
  judgeProtection({ kernel, name, member }: SimHost): void {
    if (kernel === null || member === null || this.#begun.has(kernel)) return;
    const node = member.state.get('nodes', member.node_uuid);
    for (const { guest, running } of kernel.guests.values()) {
      const instance = member.state.get('instances', guest.uuid);
      if (running && node && instance?.owner.node === node.uuid && waitsForHost(instance, node))
        this.#cluster.fail(`O25: ${guest.name} runs on ${name} after a reboot, and would not fail over`);
    }
  }

  #judgeGuests({ guests, host }: Kernel): void {
    // Only guests that were never paused count. A guest that was paused because its host's lease expired may
    // have been resumed only just now.
    for (const { guest, running, asked, begun } of guests.values())
      if (running && !asked && begun === 1)
        this.#cluster.fail(`O26: ${guest.name} is killed with ${host}, without a press of its power button`);
  }
}
