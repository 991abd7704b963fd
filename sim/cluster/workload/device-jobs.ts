/**
 * Half of the random runs have device pools, and instances that use them on shared, mirrored and local disks.
 * Jobs change the pools and move these instances, and the devices fail (faults/device-faults.ts).
 */
import type { StateView } from '../../../src/config/api.ts';
import type { OpInput } from '../../../src/config/model.ts';
import { Knobs } from '../../kit/knobs.ts';
import { breakDevice } from '../faults/device-faults.ts';
import type { FaultScene } from '../faults/fault-scene.ts';
import { addDevicePool, device_recipes } from '../recipes/devices.ts';
import { smallInstance } from '../recipes/instances.ts';
import { onInstance, op, type Recipe } from '../recipes/recipe.ts';

const salt = 0xde71;
const choice_salt = 0xdf63;
const every_ms = 6_000;
const fault_every_ms = 25_000;
const stock_ms = 7_000;
const soon = { shutdown_timeout: 2 };

/** The disk template and the pool of each instance. */
const instances: Readonly<Record<string, readonly [template: string, pool: string]>> = {
  gpu1: ['sharedfile', 'gpu'],
  gpu2: ['mirror', 'gpu'],
  gpu3: ['sharedfile', 'gpu'],
  gpu4: ['file', 'gpu'],
  tied1: ['mirror', 'nvme'],
  tied2: ['sharedfile', 'dongle'],
};

const recipes: readonly Recipe[] = [
  ...device_recipes,
  onInstance('INSTANCE_REBOOT', () => ({ reboot_type: 'full', ...soon })),
  onInstance('INSTANCE_FAILOVER', () => soon),
  onInstance('INSTANCE_MIGRATE', () => ({ allow_failover: true })),
];

export const hasDeviceJobs = (seed: number): boolean => new Knobs(seed ^ choice_salt).chance(0.5);

export class DeviceJobs {
  readonly #scene: FaultScene;
  readonly #knobs: Knobs;
  readonly #calm: number;
  #requests = 0;

  /** @param calm The factor for the time between two jobs, and between two faults. */
  constructor(scene: FaultScene, calm: number) {
    this.#scene = scene;
    this.#calm = calm;
    this.#knobs = new Knobs(scene.cluster.options.seed ^ salt);
  }

  /** Creates the pools and then the instances. Under faults, that would often take most of a short run. */
  async prepare(): Promise<void> {
    const { cluster, acts } = this.#scene;
    acts.perform({ do: 'reliable-guests', on: true });
    for (let round = 0; round < 2; round += 1) {
      this.#stock();
      await cluster.run(stock_ms);
    }
    acts.perform({ do: 'reliable-guests', on: false });
  }

  /** The jobs end with the faults. */
  start(): void {
    this.#repeat(5 * every_ms, () => this.#stock());
    this.#repeat(every_ms, () => this.#runJob());
    this.#repeat(fault_every_ms, () => breakDevice(this.#scene, this.#knobs));
  }

  #repeat(mean_ms: number, act: () => void): void {
    this.#scene.acts.after(this.#calm * this.#knobs.exponential(mean_ms), () => {
      if (!this.#scene.on) return;
      act();
      this.#repeat(mean_ms, act);
    });
  }

  #state(): StateView | undefined {
    return this.#scene.cluster.leader()?.member.state;
  }

  #submit(...ops: readonly OpInput[]): void {
    this.#scene.acts.perform({ do: 'submit', request: `client-devices-${++this.#requests}`, ops });
  }

  /** Some nodes get no devices, so that spares are scarce. */
  #stock(): void {
    const state = this.#state();
    if (state === undefined) return;
    const nodes = state.list('nodes').filter(({ health }) => health === 'member');
    for (const pool of ['gpu', 'nvme', 'dongle']) {
      if (state.get('device_pools', pool) !== undefined || nodes.length === 0) continue;
      const chosen = this.#knobs.shuffle(nodes).slice(0, this.#knobs.integer(2, 4));
      this.#submit(
        addDevicePool(
          pool,
          chosen.map(({ name }) => name),
        ),
      );
    }
    for (const [instance_name, [template, pool]] of Object.entries(instances)) {
      const [instance] = state.find('instances', `name ${instance_name}`);
      const { os_type: _none, ...params } = smallInstance(instance_name, template);
      if (instance === undefined && state.get('device_pools', pool) !== undefined)
        this.#submit(op('INSTANCE_CREATE', { ...params, no_install: true, skein_devices: [{ pool }] }));
      else if (instance?.admin_state === 'down') this.#submit(op('INSTANCE_STARTUP', { instance_name }));
    }
  }

  #runJob(): void {
    const [state, knobs] = [this.#state(), this.#knobs];
    const own = state?.list('instances').filter(({ name }) => name in instances) ?? [];
    if (state === undefined || own.length === 0) return;
    const instance = knobs.pick(own);
    const { name } = instance;
    const node_name = knobs.pick(state.list('nodes')).name;
    const subject = {
      state,
      knobs,
      instance,
      instance_name: name,
      node_name,
      new_name: name,
      backup_ids: [],
    };
    this.#submit(...knobs.pick(recipes).draw(subject));
  }
}
