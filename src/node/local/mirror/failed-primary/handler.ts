/**
 * Handles the guests with mirrored disks whose primary storage has failed. Such a guest switches to its
 * secondary replicas if possible, and otherwise retries or is restarted. The mirror loop (../loop.ts) calls
 * this code regularly. Each guest has one step running at a time.
 */

import { levelHasCommand } from '../../../../config/commands.ts';
import { switchObstacle } from '../../../../config/disks/apply-switch.ts';
import { recordedDifference } from '../../../../config/disks/comparisons.ts';
import { switchedTo } from '../../../../config/disks/switched.ts';
import { within } from '../../../../runtime/within.ts';
import { mirroredDisks } from '../disks.ts';
import { act_timeout_ms, type MirrorLoopDeps } from '../loop-deps.ts';
import type { LoopControl } from '../reconcile-disk.ts';
import { switch_patience_ms } from './decide.ts';
import { type Retries, retryOrRestart } from './fallback.ts';
import { checkSecondaries, type FailedGuest, proposeSwitch, useSecondaries } from './switch.ts';

interface Memory {
  busy: boolean;
  /**
   * When the attempts to switch to the secondary replicas began, or null. It is reset while the node has no
   * lease or the instance is migrating.
   */
  tried_since_ms: number | null;
  last_error: string;
  readonly retries: Retries;
}

export class FailedPrimaries {
  readonly #deps: MirrorLoopDeps;
  readonly #loop: LoopControl;
  /**
   * The state of each guest. The key is the mirror loop's `DiskMemory` of the guest's first disk, so the
   * entry disappears when the instance leaves this host.
   */
  readonly #memories = new WeakMap<object, Memory>();

  constructor(deps: MirrorLoopDeps, loop: LoopControl) {
    this.#deps = deps;
    this.#loop = loop;
  }

  /**
   * Starts the guest's next step, if it needs one. Returns true if the rest of the mirror loop must not touch
   * the guest's disks.
   */
  handle(listed: FailedGuest): boolean {
    const deps = this.#deps;
    const { guest } = listed;
    const instance = deps.state.get('instances', guest.uuid);
    if (instance?.owner.epoch !== guest.epoch) return false;
    const recorded = switchedTo(deps.state, instance);
    const { switched_to, paused_by_disks } = guest;
    if (recorded === null && switched_to === undefined && paused_by_disks === undefined) return false;
    const failed = { ...listed, disks: mirroredDisks(deps.state, instance) };
    if (recorded !== null) this.#start(failed, () => useSecondaries(deps, failed, recorded));
    else if (switched_to !== undefined) this.#start(failed, () => proposeSwitch(deps, failed, switched_to));
    else if (!failed.disks.some(({ mirror }) => mirror.own_failed))
      this.#start(failed, (memory) => this.#switchOrGiveUp(failed, memory));
    else {
      for (const disk of paused_by_disks ?? []) failed.memoryOf(disk).failed_in = guest.epoch;
      this.#start(failed, ({ retries }) => retryOrRestart(deps, failed, retries));
      return false;
    }
    return true;
  }

  #start({ guest, disks, memoryOf }: FailedGuest, step: (memory: Memory) => Promise<void>): void {
    const { env } = this.#deps;
    const key = memoryOf(disks[0]!.disk.uuid);
    const memory = this.#memories.get(key) ?? {
      busy: false,
      tried_since_ms: null,
      last_error: '',
      retries: { count: 0, last_ms: -Infinity },
    };
    this.#memories.set(key, memory);
    if (memory.busy) return;
    memory.busy = true;
    within(env.after, step(memory), act_timeout_ms, `handling the disk error of ${guest.name}`)
      .catch(({ message }: Error) => {
        if (this.#loop.isStopped() || message === memory.last_error) return;
        memory.last_error = message;
        env.log('warn', 'cannot handle a failed primary replica yet', {
          instance: guest.name,
          error: message,
        });
      })
      .finally(() => {
        memory.busy = false;
      });
  }

  async #switchOrGiveUp(failed: FailedGuest, memory: Memory): Promise<void> {
    const deps = this.#deps;
    const { env } = deps;
    const { instance, mirror } = failed.disks[0]!;
    if (instance.migration !== undefined || deps.mayStart() !== null) {
      memory.tried_since_ms = null;
      return;
    }
    memory.tried_since_ms ??= env.now_ms();
    const node = mirror.nodes.find((one) => one !== deps.node_uuid) ?? '';
    const obstacle = this.#obstacle(failed, node, env.now_ms() - memory.tried_since_ms);
    const answer = obstacle === null ? await checkSecondaries(deps, failed) : 'never';
    if (answer === 'not-yet') return;
    if (answer === 'ready') {
      await proposeSwitch(deps, failed, node);
      env.log('warn', 'a primary replica has failed; switching to the secondary', {
        instance: instance.name,
      });
      await useSecondaries(deps, failed, node);
    } else await this.#giveUp(failed, obstacle ?? 'the secondary may have lost writes from its cache');
    memory.tried_since_ms = null;
  }

  #obstacle({ guest, disks }: FailedGuest, node: string, waited_ms: number): string | null {
    const { state } = this.#deps;
    const { instance } = disks[0]!;
    if (!levelHasCommand(state.get('cluster', 'cluster')?.feature_level ?? 1, 'mirror-switched'))
      return 'the feature level of the cluster is too low';
    if (guest.failed_disks !== undefined) return 'the guest has already seen an error';
    if (recordedDifference(state, instance)) return 'its replicas are known to differ';
    if (waited_ms > switch_patience_ms) return 'the secondary has not confirmed all writes in time';
    return switchObstacle(state, instance, node);
  }

  async #giveUp({ guest }: FailedGuest, why: string): Promise<void> {
    const { env, propose } = this.#deps;
    env.log('warn', 'a primary replica has failed, and the guest cannot switch', {
      instance: guest.name,
      why,
    });
    for (const disk of guest.paused_by_disks ?? [])
      await propose({
        type: 'mirror-failed',
        time: env.wall_s(),
        uuid: guest.uuid,
        if_epoch: guest.epoch,
        disk,
      });
  }
}
