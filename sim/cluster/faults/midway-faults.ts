/**
 * Faults that wait for a moment which chance seldom meets, and strike then. What is armed strikes once, or
 * never when faults are over before.
 */
import type { Job } from '../../../src/config/model.ts';
import type { SimHost } from '../host/sim-host.ts';
import type { FaultScene } from './fault-scene.ts';

/**
 * Takes the leader some entries into a failover or a migration, or while the group is between two
 * configurations.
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

/** Cuts a host's power while something of it is being written: log, image, journal or membership. */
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

/** By then the keeper mostly has the process, and the agent has not said so. */
const spawned_ms = 110;
const kill_every_ms = 50;

/**
 * Ends a guest, and strikes while it is started again, so that the keeper is asked for what was right when
 * its agent looked, and is not any more. Either the keeper stands still while the lease runs out; or no agent
 * lives until the keeper has released the guest, and the one that does then is asked for the same start once
 * more.
 *
 * @param freeze_ms the longest that a keeper may stand still: almost a lease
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

/** From within a host, at any moment: acts happen on whole milliseconds. */
function soon(scene: FaultScene, delay_ms: number, strike: () => void): void {
  const { now_ms } = scene.acts;
  scene.cluster.time.after(Math.ceil(now_ms) - now_ms + delay_ms, () => {
    if (scene.on) strike();
  });
}
