/**
 * Switches off an unreachable host if the cluster's `power_off` setting allows it and its instances cannot
 * fail over otherwise (docs/reference/repair.md, "Power control"). Those are guests that are not HA-managed
 * (`guarded`), which may still run after the failover timeout. Running the command proves nothing: only the
 * power status that the host's BMC reports afterwards does (power-watch.ts).
 *
 * No host is switched off during a mass failure, which may be only a failed network switch, or before its
 * failover timeout has passed, or if it is reachable again. A host is switched off once per boot, unless the
 * attempt failed, and the limit for ten minutes is a tenth of the nodes, or one node in a small cluster. Each
 * attempt is in the Raft log before the program runs, so that these limits also bind a new leader.
 */
import type { Command } from '../../../../config/commands.ts';
import type { Node } from '../../../../config/model.ts';
import { backoffDelay } from '../../../../runtime/backoff.ts';
import { evidenceFor, isSuspect, silentMs } from '../evidence.ts';
import { stormThreshold } from '../observe.ts';
import { subjectOf } from '../planner/diagnose.ts';
import { hindranceOf } from '../planner/hindrances.ts';
import { restartElsewhere } from '../planner/symptom.ts';
import type { HaWorld } from '../world.ts';
import type { SilentNode } from './power-watch.ts';

/** At most {@link maxNodes} nodes are switched off within this time. */
const window_ms = 600_000;
/** A failed attempt is retried after 30 s. The delay then doubles, up to 10 min. */
const first_retry_ms = 30_000;
const last_retry_ms = 600_000;
/**
 * An attempt whose recorded time is this far from now is not recent, even if the leaders' wall clocks
 * disagree.
 */
const surely_old_s = 86_400;

/** Returns how many nodes of a cluster of this size may be switched off within `window_ms`. */
const maxNodes = (nodes: number): number => Math.max(1, Math.floor(nodes / 10));

export interface Wanted extends SilentNode {
  readonly reason: string;
}

/**
 * Returns the unreachable nodes whose instances can fail over only after a power-off, or none during a mass
 * failure. The caller applies the rate limits.
 */
export function nodesToPowerOff(world: HaWorld, silent: readonly SilentNode[]): readonly Wanted[] {
  if (world.cluster.ha.power_off !== 'yes' || world.memory?.storm.on !== false) return [];
  const counted = world.nodes.filter((node) => !node.offline);
  const unproven = counted.filter(({ uuid }) => isSuspect(world, uuid) && !world.no_power?.has(uuid));
  if (unproven.length > stormThreshold(counted.length)) return [];
  return silent.flatMap((one) => {
    const node = counted.find(({ uuid }) => uuid === one.uuid);
    if (node === undefined || one.program === '' || one.boot !== node.boot) return [];
    // `horizon` means that the failover timeout has passed since any leader can last have renewed the node's
    // lease.
    if (evidenceFor(world, node.uuid)?.kind !== 'horizon') return [];
    const silent_ms = silentMs(world, node.uuid);
    if (silent_ms < (world.cluster.ha.power_off_after_ms ?? 0)) return [];
    const waiting = world.instances.filter(
      ({ owner, admin_state, guarded }) =>
        owner.node === node.uuid && owner.boot === node.boot && admin_state === 'up' && !guarded,
    );
    const names = waiting
      .filter((one) => hindranceOf(subjectOf(world, one)!, restartElsewhere()) === null)
      .map(({ name }) => name);
    if (names.length === 0) return [];
    const shown =
      names.length > 3 ? `${names.slice(0, 3).join(', ')} and ${names.length - 3} more` : names.join(', ');
    const reason = `no heartbeat for ${Math.round(silent_ms / 1000)} s; instances that cannot fail over until it is powered off: ${shown}`;
    return [{ ...one, reason }];
  });
}

export interface PowerOffDeps {
  now_ms(): number;
  wall_s(): number;
  log(level: 'info' | 'warn', message: string, fields?: Record<string, unknown>): void;
  nodes(): readonly Node[];
  propose(command: Command): Promise<unknown>;
  /**
   * Runs `PROGRAM power-off NODE` with a timeout. Rejects if the program fails.
   * @param confirm Is called after each wait that precedes the command. It throws to withhold the command.
   */
  powerOff(program: string, node: string, confirm: () => void): Promise<void>;
  /**
   * Returns the nodes that should be switched off now, or an empty list once this node is no longer the
   * leader.
   */
  wanted(): readonly Wanted[];
  /** Is called when the program has reported success, so that the node's power status is checked soon. */
  ran(node_uuid: string): void;
}

export interface PowerOff {
  /** Starts the next power-off if one is due. Call it periodically. */
  look(): void;
}

/** The hosts are switched off one after the other: each takes seconds, and there are few. */
export function createPowerOff(deps: PowerOffDeps): PowerOff {
  /**
   * Each node's last attempt according to the Raft log, and when this leader first saw that record, on its
   * own clock.
   */
  const seen = new Map<string, { readonly what: string; readonly since_ms: number }>();
  let running = false;

  function note(nodes: readonly Node[]): void {
    for (const { uuid, power_off: last } of nodes) {
      if (last === undefined) continue;
      const what = `${last.boot} ${last.tries} ${last.state}`;
      if (seen.get(uuid)?.what !== what) seen.set(uuid, { what, since_ms: deps.now_ms() });
    }
    for (const uuid of seen.keys()) if (!nodes.some((node) => node.uuid === uuid)) seen.delete(uuid);
  }

  const sinceMs = (uuid: string): number => deps.now_ms() - (seen.get(uuid)?.since_ms ?? deps.now_ms());

  function isRecent({ uuid, power_off: last }: Node): boolean {
    if (last === undefined || sinceMs(uuid) >= window_ms) return false;
    return Math.abs(deps.wall_s() - last.time) < surely_old_s;
  }

  /**
   * Whether an attempt is allowed now. An attempt without a recorded outcome, as after a change of leader,
   * counts as failed.
   */
  function mayTry({ uuid, boot, power_off: last }: Node): boolean {
    if (last === undefined || last.boot !== boot) return true;
    if (last.state === 'done') return false;
    return sinceMs(uuid) >= backoffDelay(first_retry_ms, last_retry_ms, last.tries - 1);
  }

  /**
   * Returns the next node to switch off: of those that the limits allow, the one with the fewest attempts.
   */
  function next(): Wanted | null {
    const nodes = deps.nodes();
    note(nodes);
    const recent = new Set(nodes.filter(isRecent).map(({ uuid }) => uuid));
    const of = (uuid: string) => nodes.find((node) => node.uuid === uuid);
    const tries = ({ uuid }: Wanted) => of(uuid)?.power_off?.tries ?? 0;
    const may = deps.wanted().filter(({ uuid }) => {
      const node = of(uuid);
      if (node === undefined || !mayTry(node)) return false;
      return recent.has(uuid) || recent.size < maxNodes(nodes.length);
    });
    return [...may].sort((a, b) => tries(a) - tries(b))[0] ?? null;
  }

  async function switchOff({ uuid, name, boot, program, reason }: Wanted): Promise<void> {
    const record = async (state: 'begun' | 'done' | 'failed', text: string): Promise<void> => {
      await deps.propose({ type: 'node-power-off', time: deps.wall_s(), uuid, if_boot: boot, state, text });
      note(deps.nodes());
    };
    await record('begun', reason);
    function confirm(): void {
      if (deps.wanted().some((one) => one.uuid === uuid && one.boot === boot)) return;
      throw new Error(
        'power-off skipped: the node is reachable again or has recovered, or more nodes became unreachable',
      );
    }
    try {
      // Recording the attempt took time, so the reason for the power-off may be gone.
      confirm();
      deps.log('warn', 'powering off a node', { node: name, boot, reason });
      await deps.powerOff(program, name, confirm);
    } catch (error) {
      const { message } = error as Error;
      deps.log('warn', 'cannot power off a node', { node: name, boot, error: message });
      await record('failed', message.slice(0, 1_000));
      return;
    }
    deps.ran(uuid);
    await record('done', `ran ${program} power-off`);
  }

  return {
    look() {
      if (running) return;
      const one = next();
      if (one === null) return;
      running = true;
      switchOff(one)
        .catch((error: Error) =>
          deps.log('info', 'cannot record the power-off of a node', {
            node: one.name,
            error: error.message,
          }),
        )
        .finally(() => {
          running = false;
        });
    },
  };
}
