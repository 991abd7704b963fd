/** Recipes (generators of random jobs) for device pools, and for the devices of instances. */
import type { OpInput } from '../../../src/config/model.ts';
import { dongle, gpus, nvme, spare_card, uplink } from '../host/devices.ts';
import { needing, onInstance, op, type Recipe, recipe, type Subject, whileStopped } from './recipe.ts';

/** The addresses that each pool has on a node. `gpu` and `card` are interchangeable, and the others tied. */
export const device_pools: Readonly<Record<string, readonly string[]>> = {
  gpu: gpus,
  nvme: [nvme],
  dongle: [dongle],
  card: [spare_card],
};

export const addDevicePool = (pool_name: string, nodes: readonly string[]): OpInput =>
  op('DEVICE_POOL_ADD', {
    pool_name,
    devices: nodes.flatMap((node) => device_pools[pool_name]!.map((address) => `${node}:${address}`)),
  });

const add_card: Recipe = {
  id: 'OP_DEVICE_POOL_ADD',
  draw: ({ instance, node_name }) => [addDevicePool('card', [instance.owner.node, node_name])],
};
const withCard = needing(({ state }) => state.get('device_pools', 'card') !== undefined, add_card);
const anyPool = ({ state, knobs }: Subject): string =>
  state.count('device_pools') > 0 ? knobs.pick(state.list('device_pools')).name : 'card';

/** Adding a member again ends its withdrawal. Adding the uplink must be refused. */
const change_pool = recipe(
  'DEVICE_POOL_SET_PARAMS',
  (subject) => {
    const { knobs, node_name } = subject;
    const pool_name = anyPool(subject);
    const address = knobs.chance(0.05) ? uplink : knobs.pick(device_pools[pool_name]!);
    return { pool_name, [knobs.chance(0.6) ? 'add_devices' : 'remove_devices']: [`${node_name}:${address}`] };
  },
  withCard,
);

/** A running guest gets or loses the device at its next start. */
const change_devices = onInstance(
  'INSTANCE_SET_PARAMS',
  (subject) => {
    const { instance, knobs } = subject;
    const removes = knobs.chance((instance.devices?.length ?? 0) / 2);
    return { skein_devices: [removes ? ['remove', -1] : ['add', -1, { pool: anyPool(subject) }]] };
  },
  (subject, main) => (subject.knobs.chance(0.5) ? whileStopped(subject, main) : [main]),
);

export const device_recipes: readonly Recipe[] = [
  add_card,
  recipe('DEVICE_POOL_REMOVE', { pool_name: 'card' }, withCard),
  change_pool,
  change_devices,
];
