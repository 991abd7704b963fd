/**
 * Makes the other node wait for the owner to end their connection, because only the owner can do that without
 * freezing the guest's writes (docs/internals/drbd.md).
 */

import { horizonMs } from '../../../config/ha/failover-timeout.ts';
import { haParams } from '../../../config/ha/ha-settings.ts';
import type { ReplicationStatus } from '../../../drivers/storage/replication.ts';
import { isLost } from '../../../ops/opcodes/common/lookup.ts';
import type { DrbdLoopDeps } from './deps.ts';

/** This is added to the failover timeout, so that an owner without a lease is declared lost in time. */
const margin_ms = 10_000;
const ping_timeout_ms = 3_000;

/** Whether the writes of a primary peer can freeze if this side drops the connection. */
export function freezesPeer(status: ReplicationStatus | null): boolean {
  // DRBD does not freeze for the loss of a replica that it is still resyncing.
  return status?.role === 'secondary' && status.peer_role === 'primary' && status.data !== 'inconsistent';
}

export class OwnerWait {
  readonly #deps: DrbdLoopDeps;
  readonly #disk: string;
  #since_ms: number | null = null;
  #is_pinging = false;

  constructor(deps: DrbdLoopDeps, disk: string) {
    this.#deps = deps;
    this.#disk = disk;
  }

  /**
   * Call it on every pass. The wait is limited, because a working owner may have turned fencing off already,
   * may run an older release, or may not be the node at the other end. It begins again whenever the owner is
   * lost or does not answer, because no agent would then resume the frozen writes.
   * @param would_freeze Whether the next step drops a connection for which {@link freezesPeer} holds.
   */
  mustWait(would_freeze: boolean): boolean {
    const { env, state } = this.#deps;
    if (!would_freeze) {
      this.#since_ms = null;
      return false;
    }
    if (this.#since_ms === null)
      env.log('info', 'waiting for the primary node to disconnect a DRBD device', { disk: this.#disk });
    const instance = state.get('instances', state.get('disks', this.#disk)?.instance ?? '');
    const owner = state.get('nodes', instance?.owner.node ?? '');
    if (this.#since_ms === null || (owner !== undefined && isLost(owner))) this.#since_ms = env.now_ms();
    if (owner !== undefined) void this.#ping(owner.uuid);
    const ha = haParams(state);
    return env.now_ms() - this.#since_ms < horizonMs(ha, ha) + margin_ms;
  }

  /** A silent node is not declared lost while HA is disarmed, or while many nodes fail at once. */
  async #ping(node: string): Promise<void> {
    if (this.#is_pinging) return;
    const { env, state, ask } = this.#deps;
    this.#is_pinging = true;
    try {
      await ask(node, 'member.peers', { index: state.index }, ping_timeout_ms);
    } catch {
      if (this.#since_ms !== null) this.#since_ms = env.now_ms();
    } finally {
      this.#is_pinging = false;
    }
  }
}
