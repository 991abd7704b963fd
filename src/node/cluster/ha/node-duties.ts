/**
 * The steps of the HA loop that concern nodes and need no proof that a node has failed. Each factory returns
 * a step, to be run once in each pass of the loop, and owns what that step remembers during the leader's
 * term.
 */

import { unseenNodes } from '../../../config/cluster/apply-recover.ts';
import { cluster_key, meta_key } from '../../../config/keys.ts';
import { levelHas } from '../../../config/levels.ts';
import { isOver, lifetimeKey } from '../../../config/lifetimes/lifetime.ts';
import type { Node } from '../../../config/model.ts';
import { backHome, backSince } from './back-home.ts';
import { degradedChanges, healthySince } from './degraded.ts';
import { attempt, attemptCommand, type HaPorts, nodeName } from './ha-ports.ts';
import type { HeardNode } from './ha-types.ts';
import type { HaWorld } from './world.ts';

export interface HeartbeatSource {
  /** When this leader applied the first Raft entry of its term. */
  readonly since_ms: number;
  heard(): ReadonlyMap<string, HeardNode>;
  /**
   * Whether the only voter has rebooted and waits for a peer. No reboot is recorded meanwhile
   * (lone-voter.ts).
   */
  awaitsPeer(): boolean;
}

/**
 * The limit per pass on recording a node's machine for the first time. After an upgrade, this is due for
 * every node, and repairs must not wait for all those Raft entries.
 */
const max_first_records = 8;

/**
 * Records what heartbeats prove: a node is back after a recovery, is not powered off after all, or has
 * rebooted.
 */
export function createHeartbeatRecorder(ports: HaPorts, source: HeartbeatSource): () => Promise<void> {
  const { env, state } = ports;
  /**
   * For each reachable node, an administrator's confirmation that it is off ('' for none), and since when
   * this leader knows it.
   */
  const confirmations = new Map<string, { readonly key: string; readonly since_ms: number }>();

  /**
   * Drops an administrator's confirmation that the node is off (`word`) if a later heartbeat shows that the
   * node still runs and has not rebooted.
   */
  async function dropConfirmation({ uuid, word }: Node, heard: HeardNode): Promise<void> {
    const key = word === undefined ? '' : `${word.boot} ${word.by} ${word.time}`;
    const known = confirmations.get(uuid);
    // A confirmation that an earlier leader recorded is dated at this leader's election. A new one is dated
    // now.
    if (known?.key !== key)
      confirmations.set(uuid, { key, since_ms: known === undefined ? source.since_ms : env.now_ms() });
    if (word === undefined || word.boot !== heard.boot) return;
    if ((heard.heard_at_ms ?? 0) <= confirmations.get(uuid)!.since_ms) return;
    await ports.propose({ type: 'node-word-drop', time: env.wall_s(), uuid, boot: word.boot });
    env.log('warn', 'heartbeat from a node that was confirmed off; dropping the confirmation', {
      node: nodeName(state, uuid),
      by: word.by,
    });
  }

  return async () => {
    let first_records = 0;
    for (const [uuid, heard] of source.heard()) {
      const node = state.get('nodes', uuid);
      if (ports.stopped()) return;
      if (!node) continue;
      if (heard.heard_at_ms !== null && unseenNodes(state.get('meta', meta_key)?.recovery).has(uuid))
        await attemptCommand(ports, `first heartbeat of ${node.name}`, {
          type: 'node-seen',
          time: env.wall_s(),
          uuid,
        });
      await attempt(ports, `fence confirmation of ${node.name}`, () => dropConfirmation(node, heard));
      const level = state.get('cluster', cluster_key)?.feature_level ?? 1;
      const machine = levelHas(level, 'the machine of a node') ? heard.machine : undefined;
      const lacks_machine = heard.boot === node.boot && machine !== undefined && node.machine === undefined;
      const is_due = heard.boot > node.boot || (lacks_machine && first_records++ < max_first_records);
      if (!is_due || source.awaitsPeer()) continue;
      await attemptCommand(ports, `boot of ${node.name}`, {
        type: 'node-boot',
        time: env.wall_s(),
        uuid,
        boot: heard.boot,
        ...(machine && { machine }),
      });
    }
  };
}

/**
 * Switches HA on again when the period for which it was switched off (disarmed) ends. That is when its
 * lifetime is over, or when this leader has counted it down on its own monotonic clock. Only below the
 * feature level of lifetimes does the leader ask the wall clock how much of the period has already passed.
 */
export function createDisarmTimer(ports: HaPorts): () => Promise<void> {
  const { env, state } = ports;
  let disarming: { readonly id: string; readonly until_ms: number } | null = null;
  return async () => {
    const disarmed = state.get('meta', meta_key)?.disarmed;
    if (disarmed === undefined) return;
    const { id, time, for_s } = disarmed;
    const lifetime = state.get('lifetimes', lifetimeKey('disarm', id));
    if (disarming?.id !== id) {
      // A wall clock that is more than a day past the period's end is taken to be wrong, and the whole period
      // is counted from now. Otherwise it would arm HA in the middle of the administrator's work.
      const wall_passed_s = lifetime ? 0 : env.wall_s() - time;
      const passed_s = wall_passed_s > for_s + 86_400 ? 0 : Math.min(for_s, Math.max(0, wall_passed_s));
      disarming = { id, until_ms: env.now_ms() + (for_s - passed_s) * 1_000 };
    }
    if (env.now_ms() < disarming.until_ms && !(lifetime && isOver(lifetime))) return;
    await attempt(ports, 'arming', async () => {
      await ports.propose({ type: 'ha-arm', time: env.wall_s(), id });
      env.log('warn', 'HA is armed again: the disarm period has ended');
    });
  };
}

/** Records what hosts report of their health and clocks. */
export function createDegradedHandler(ports: HaPorts): (seen: HaWorld) => Promise<void> {
  const { env, state } = ports;
  /** Since when each node that is still recorded as degraded has reported no fault. */
  let healthy_since_ms: ReadonlyMap<string, number> = new Map();
  return async (seen) => {
    healthy_since_ms = healthySince(healthy_since_ms, seen);
    for (const { node, ...found } of degradedChanges(seen, healthy_since_ms)) {
      if (ports.stopped()) return;
      await attemptCommand(ports, `health of ${nodeName(state, node)}`, {
        type: 'node-ailing',
        time: env.wall_s(),
        uuid: node,
        ...found,
      });
    }
  };
}

/**
 * Ends the planned shutdown of the nodes that were confirmed to be off for a recovery. They are not expected
 * back, so their guests must not wait for them.
 */
async function endAbandonedShutdowns(ports: HaPorts): Promise<void> {
  const { env, state } = ports;
  for (const [uuid, is_off] of unseenNodes(state.get('meta', meta_key)?.recovery)) {
    const node = state.get('nodes', uuid);
    if (!is_off || node?.returns === undefined || ports.stopped()) continue;
    const changes = { returns: null, ...(node.returns === 'undrained' && { drained: false }) };
    const command = { type: 'node-set', time: env.wall_s(), uuid, changes } as const;
    await attemptCommand(ports, `shutdown of ${node.name}`, command);
  }
}

/** Undrains nodes that are back after a clean shutdown, and moves their guests back to them. */
export function createReturnHandler(ports: HaPorts): (seen: HaWorld) => Promise<void> {
  const { env, state } = ports;
  let back_since_ms: ReadonlyMap<string, number> = new Map();
  return async (seen) => {
    await endAbandonedShutdowns(ports);
    back_since_ms = backSince(back_since_ms, seen, () => state.find('jobs', 'open'));
    for (const { node, request_id } of backHome(seen, back_since_ms)) {
      if (ports.stopped()) return;
      const what = `return of ${node.name}`;
      if (state.get('requests', request_id) !== undefined) {
        if (node.awaits_instances)
          await attemptCommand(ports, what, {
            type: 'node-instances-recalled',
            time: env.wall_s(),
            uuid: node.uuid,
          });
        continue;
      }
      if (node.returns === 'drained') {
        const changes = { returns: null };
        await attemptCommand(ports, what, { type: 'node-set', time: env.wall_s(), uuid: node.uuid, changes });
        continue;
      }
      const allow_restart = seen.ha.host_shutdown === 'failover';
      const op = { OP_ID: 'OP_NODE_UNDRAIN', node_name: node.name, allow_restart };
      const why = `node ${node.name} is back after a clean shutdown`;
      const reason = [['skein:repair', why, Math.round(env.wall_s() * 1e9)] as const];
      const jobs = [{ ops: [op], priority: 0, depends: [], reason }];
      await attemptCommand(ports, what, { type: 'job-submit', time: env.wall_s(), request_id, jobs });
    }
  };
}
