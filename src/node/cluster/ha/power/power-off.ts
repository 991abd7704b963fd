/**
 * Has silent hosts switched off, where the cluster's `power_off` says so, whose instances nothing else can free: those
 * without a guard, of which T of silence proves nothing (docs/reference/repair.md, "Power control"). It makes no evidence: that is what the
 * host's own board says of its power afterwards (power-watch.ts).
 *
 * Never: in a storm, which is what a cut switch looks like, nor a node that was heard since, nor by a leader of less
 * than T, nor twice in a boot unless it failed, nor more than a tenth of the nodes in ten minutes. Each attempt is in
 * the log before the program is run, so that a new leader does not begin anew.
 */
import type { Command } from '../../../../config/commands.ts';
import type { Node } from '../../../../config/model.ts';
import { isMovable } from '../decide.ts';
import { evidenceFor, isSuspect, silentMs } from '../evidence.ts';
import { stormThreshold } from '../observe.ts';
import type { HaWorld } from '../world.ts';
import type { SilentNode } from './power-watch.ts';

/** In so long no more nodes are switched off than {@link mostNodes}. */
const window_ms = 600_000;
/** A failed attempt is followed by another after 30 s, then twice that, up to 10 min. */
const first_retry_ms = 30_000;
const last_retry_ms = 600_000;
/** By whatever wall clock: what was done longer ago than this is no attempt of the last ten minutes. */
const surely_old_s = 86_400;

/** Of all nodes, within ten minutes. */
const mostNodes = (nodes: number): number => Math.max(1, Math.floor(nodes / 10));

export interface Wanted extends SilentNode {
  readonly reason: string;
}

/** Who may be switched off by what is known in this moment, but for how often: silent, no storm, and somebody waits. */
export function unfreeable(world: HaWorld, silent: readonly SilentNode[]): readonly Wanted[] {
  if (world.cluster.ha.power_off !== 'yes' || world.memory?.storm.on !== false) return [];
  const counted = world.nodes.filter((node) => !node.offline);
  const unproven = counted.filter(({ uuid }) => isSuspect(world, uuid) && !world.no_power?.has(uuid));
  if (unproven.length > stormThreshold(counted.length)) return [];
  return silent.flatMap((one) => {
    const node = counted.find(({ uuid }) => uuid === one.uuid);
    if (node === undefined || one.program === '' || one.boot !== node.boot) return [];
    // T has passed since its last renewal, and since this leader's election.
    if (evidenceFor(world, node.uuid)?.kind !== 'horizon') return [];
    const silent_ms = silentMs(world, node.uuid);
    if (silent_ms < (world.cluster.ha.power_off_after_ms ?? 0)) return [];
    const waiting = world.instances.filter(
      ({ owner, admin_state, guarded }) =>
        owner.node === node.uuid && owner.boot === node.boot && admin_state === 'up' && !guarded,
    );
    const names = waiting.filter((one) => isMovable(world, one, node)).map(({ name }) => name);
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
  /** Runs `PROGRAM power-off NODE`. Ends in bounded time; rejects when the program fails. */
  powerOff(program: string, node: string): Promise<void>;
  /** {@link unfreeable}, by what is known when it is called; nothing once this leader leads no more. */
  wanted(): readonly Wanted[];
  /** It was switched off, they say: its board is to be asked soon. */
  ran(node_uuid: string): void;
}

export interface PowerOff {
  /** To be called now and then. */
  look(): void;
}

/** The hosts are switched off one after the other: each takes seconds, and there are few. */
export function createPowerOff(deps: PowerOffDeps): PowerOff {
  /** What the log says of a node's last attempt, and since when by this leader's own clock. */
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

  /** An attempt that an earlier leader began and whose outcome nobody recorded counts as failed. */
  function mayTry({ uuid, boot, power_off: last }: Node): boolean {
    if (last === undefined || last.boot !== boot) return true;
    if (last.state === 'done') return false;
    return sinceMs(uuid) >= Math.min(last_retry_ms, first_retry_ms * 2 ** Math.min(last.tries - 1, 20));
  }

  /** The one whose turn it is: who was tried least. */
  function next(): Wanted | null {
    const nodes = deps.nodes();
    note(nodes);
    const recent = new Set(nodes.filter(isRecent).map(({ uuid }) => uuid));
    const of = (uuid: string) => nodes.find((node) => node.uuid === uuid);
    const tries = ({ uuid }: Wanted) => of(uuid)?.power_off?.tries ?? 0;
    const may = deps.wanted().filter(({ uuid }) => {
      const node = of(uuid);
      if (node === undefined || !mayTry(node)) return false;
      return recent.has(uuid) || recent.size < mostNodes(nodes.length);
    });
    return [...may].sort((a, b) => tries(a) - tries(b))[0] ?? null;
  }

  async function switchOff({ uuid, name, boot, program, reason }: Wanted): Promise<void> {
    const record = async (state: 'begun' | 'done' | 'failed', text: string): Promise<void> => {
      await deps.propose({ type: 'node-power-off', time: deps.wall_s(), uuid, if_boot: boot, state, text });
      note(deps.nodes());
    };
    await record('begun', reason);
    // It took a while to be recorded.
    if (!deps.wanted().some((one) => one.uuid === uuid && one.boot === boot)) {
      await record(
        'failed',
        'power-off skipped: the node is reachable again, or more nodes became unreachable',
      );
      return;
    }
    deps.log('warn', 'powering off an unreachable node', { node: name, boot, reason });
    try {
      await deps.powerOff(program, name);
    } catch (error) {
      const { message } = error as Error;
      deps.log('warn', 'cannot power off an unreachable node', { node: name, boot, error: message });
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
          deps.log('info', 'cannot record the power-off of an unreachable node', {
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
