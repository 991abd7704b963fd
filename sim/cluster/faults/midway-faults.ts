/**
 * Faults that wait for a moment that random faults rarely hit, and strike then. An armed fault strikes once,
 * or never if faults are disabled before its moment comes.
 */
import type { Job } from '../../../src/config/model.ts';
import type { SimHost } from '../host/sim-host.ts';
import type { FaultScene } from './fault-scene.ts';

/**
 * Kills the leader a few Raft entries into a failover or a migration, or during a joint Raft configuration.
 */
export function armMidway(scene: FaultScene): void {
  const { knobs, acts, cluster } = scene;
  const { marks, oracles } = cluster;
  const joint = knobs.chance(0.3);
  let skips = joint ? 0 : knobs.integer(0, 12);
  const power = knobs.chance(0.3);
  const down_ms = scene.duration();
  const delay_ms = knobs.integer(0, joint ? 1 : 20);
  oracles.leaderApplied = (host, member) => {
    const met = joint
      ? member.replica.status().configuration.voters_outgoing.length > 0
      : member.state.list('jobs').some(isRunningMove);
    if (!met || skips-- > 0) return;
    oracles.leaderApplied = () => undefined;
    soon(scene, delay_ms, () => {
      acts.perform({ do: power ? 'power-off' : 'kill-agent', host: host.name });
      if (power) scene.later(down_ms, { do: 'power-on', host: host.name });
      marks.hit('fault: leader taken midway');
    });
  };
}

const moves: ReadonlySet<string> = new Set(['OP_INSTANCE_FAILOVER', 'OP_INSTANCE_MIGRATE']);

function isRunningMove(job: Job): boolean {
  return job.status === 'running' && job.ops.some(({ input }) => moves.has(input.OP_ID));
}

/**
 * Cuts a host's power while it writes its Raft log, its saved copy of the cluster state, its journal of job
 * steps or its membership file.
 */
export function armPowerMidway(scene: FaultScene, host: SimHost): void {
  const { knobs, acts, cluster } = scene;
  let skips = knobs.integer(0, 20);
  const down_ms = scene.duration();
  host.onWrite = () => {
    if (skips-- > 0) return;
    host.onWrite = () => undefined;
    soon(scene, 0, () => {
      if (!acts.perform({ do: 'power-off', host: host.name })) return;
      scene.onLost(host);
      scene.later(down_ms, { do: 'power-on', host: host.name });
      cluster.marks.hit('fault: power cut midway');
    });
  };
}

/**
 * After this time the keeper (the host's supervisor process) has usually spawned the guest's process, but the
 * agent has not reported that yet.
 */
const spawned_ms = 110;
const kill_every_ms = 50;

/**
 * Ends a guest and injects a fault during its restart, so that the keeper gets a start request that has
 * become outdated. There are two variants. In the first, the keeper is frozen while the lease runs out. In
 * the second, every agent is killed until the keeper has stopped the guest and given it up for failover, and
 * the next agent is then asked for the same start again.
 *
 * @param freeze_ms The longest time for which a keeper may be frozen, which is almost a lease.
 */
export function strikeStartMidway(
  scene: FaultScene,
  { name: host, kernel }: SimHost,
  freeze_ms: number,
): void {
  const { knobs, acts, cluster } = scene;
  if (kernel === null || !acts.perform({ do: 'end-guest', host })) return;
  const freezeKeeper = () => acts.perform({ do: 'freeze-keeper', host, ms: freeze_ms });
  const killAgents = () => {
    for (let at_ms = spawned_ms; at_ms < 1.3 * freeze_ms; at_ms += kill_every_ms)
      scene.later(at_ms, { do: 'kill-agent', host });
  };
  const strike = knobs.pick([freezeKeeper, killAgents]);
  kernel.onGuardedStart = () => {
    kernel.onGuardedStart = () => undefined;
    soon(scene, 0, () => {
      strike();
      cluster.marks.hit('fault: start struck midway');
    });
  };
}

/**
 * Runs `strike` after `delay_ms`, counted from the next whole millisecond. Callbacks from a host can come at
 * any time, but actions must happen on whole milliseconds.
 */
export function soon(scene: FaultScene, delay_ms: number, strike: () => void): void {
  const { now_ms } = scene.acts;
  scene.cluster.time.after(Math.ceil(now_ms) - now_ms + delay_ms, () => {
    if (scene.on) strike();
  });
}
