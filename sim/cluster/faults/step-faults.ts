/**
 * Faults that strike a job on an instance's disks at one of its steps, or just after its end, while the hosts
 * still clean up. The victim is a host that has a volume of the instance or runs the step.
 */
import type { StateView } from '../../../src/config/api.ts';
import type { Job } from '../../../src/config/model.ts';
import type { Knobs } from '../../kit/knobs.ts';
import type { FaultScene } from './fault-scene.ts';
import { soon } from './midway-faults.ts';

interface Armed {
  readonly request: string;
  readonly instance: string;
  /** The index of the op that is struck. */
  readonly op: number;
  readonly opcode: string;
  readonly step: number;
  steps_seen: number;
}

/** The number of steps that an op is taken to have until one with the same opcode has succeeded. */
const usual_steps = 14;

export class StepFaults {
  readonly #scene: FaultScene;
  readonly #knobs: Knobs;
  readonly #armed = new Set<Armed>();
  /** The most steps that a successful op has had, by opcode. */
  readonly #lengths = new Map<string, number>();

  constructor(scene: FaultScene, knobs: Knobs) {
    this.#scene = scene;
    this.#knobs = knobs;
    scene.cluster.oracles.stepWatcher = ({ state }) => {
      for (const armed of this.#armed) this.#look(state, armed);
    };
  }

  arm(request: string, instance: string, op: number, opcode: string): void {
    const step = this.#knobs.integer(1, (this.#lengths.get(opcode) ?? usual_steps) + 2);
    this.#armed.add({ request, instance, op, opcode, step, steps_seen: 0 });
  }

  #look(state: StateView, armed: Armed): void {
    const job: Job | undefined = state
      .list('jobs')
      .findLast(({ request_id }) => request_id === armed.request);
    if (job === undefined) return;
    const steps = state.list('steps').filter((step) => step.job === job.id && step.op === armed.op);
    armed.steps_seen = Math.max(armed.steps_seen, steps.length);
    const has_succeeded = job.ops[armed.op]!.status === 'success';
    if (has_succeeded)
      this.#lengths.set(armed.opcode, Math.max(armed.steps_seen, this.#lengths.get(armed.opcode) ?? 0));
    if (steps.length < armed.step && !has_succeeded && job.end_timestamp === null) return;
    this.#armed.delete(armed);
    const [instance] = state.find('instances', `name ${armed.instance}`);
    if (instance === undefined || (steps.length < armed.step && !has_succeeded)) return;
    const disk = instance.disks[0] ?? '';
    const holders = this.#scene.cluster.data.relativesOf(disk).flatMap(({ host }) => host ?? []);
    const others = [instance.owner.node, steps.at(-1)?.node].flatMap(
      (uuid) => state.get('nodes', uuid ?? '')?.name ?? [],
    );
    const host = this.#knobs.pick([...holders, ...others]);
    soon(this.#scene, this.#knobs.pick([0, 0, 5, 50, 500]), () => this.#strike(host, disk));
  }

  #strike(host: string, disk: string): void {
    const [scene, knobs] = [this.#scene, this.#knobs];
    const { acts, cluster } = scene;
    const kind = knobs.pick(['agent', 'power', 'dead', 'dead', 'vanish', 'vanish', 'storage'] as const);
    if (kind === 'vanish') this.#vanish(host, disk);
    else if (kind === 'storage') {
      if (cluster.stalled_storage.faultOn(host)) return;
      acts.perform({ do: 'stall-storage', host, fault: knobs.pick(['hangs', 'full'] as const) });
      scene.later(knobs.range(1_000, 40_000), { do: 'stall-storage', host, fault: null });
      cluster.marks.hit('fault: storage struck in a job on disks');
    } else if (acts.perform({ do: kind === 'agent' ? 'kill-agent' : 'power-off', host })) {
      const off_ms = kind === 'dead' ? knobs.range(45_000, 150_000) : knobs.range(500, 10_000);
      if (kind !== 'agent') scene.later(off_ms, { do: 'power-on', host });
      cluster.marks.hit(`fault: host ${kind === 'dead' ? 'dead for long' : 'struck'} in a job on disks`);
    }
  }

  /** The volume returns in the end, because no operator could make the run converge without any copy. */
  #vanish(host: string, relative: string): void {
    const [scene, knobs] = [this.#scene, this.#knobs];
    const { acts, cluster } = scene;
    const volumes = cluster.data.relativesOf(relative).filter((each) => each.host === host && !each.is_drbd);
    if (volumes.length === 0) return;
    const { disk, store } = knobs.pick(volumes);
    const away_ms = knobs.range(5_000, 60_000);
    if (store === undefined) {
      acts.perform({ do: 'volumes-vanish', host, disk, on: true });
      scene.later(away_ms, { do: 'volumes-vanish', host, disk, on: false });
    } else {
      // The model of replicas lets only those vanish that no process has open.
      if (!acts.perform({ do: 'power-off', host })) return;
      acts.perform({ do: 'replicas', host, disk, change: 'remove' });
      scene.later(knobs.range(500, 5_000), { do: 'power-on', host });
      acts.after(away_ms, () => void acts.perform({ do: 'replicas', host, disk, change: 'bring-back' }));
    }
    cluster.marks.hit('fault: volume vanished');
  }
}
