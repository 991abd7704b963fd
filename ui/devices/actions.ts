/** Builds the actions for device pools, and for the devices of an instance. */
import { type Action, keyValues, positional } from '../actions/action.ts';
import { modify } from '../instances/hardware-actions.ts';

export interface DeviceRequest {
  readonly pool: string;
  readonly count?: number;
  readonly address?: string;
}

/** @param tied null if the cluster should decide by the kind of device */
export const addDevicePool = (
  pool_name: string,
  devices: readonly string[],
  tied: boolean | null,
): Action => ({
  title: 'Add a device pool',
  verb: 'Add',
  text: 'The hosts stop using these devices, and keep them for guests.',
  commands: [
    [
      ...['device', 'pool', 'add'],
      ...(tied === null ? [] : [tied ? '--tied' : '--interchangeable']),
      ...positional(pool_name, ...devices),
    ],
  ],
  jobs: [[{ OP_ID: 'OP_DEVICE_POOL_ADD', pool_name, devices, ...(tied !== null && { tied }) }]],
});

export function editDevicePool(pool_name: string, add: readonly string[], remove: readonly string[]): Action {
  const options = [...add.flatMap((one) => ['--add', one]), ...remove.flatMap((one) => ['--remove', one])];
  const changes = {
    ...(add.length > 0 && { add_devices: add }),
    ...(remove.length > 0 && { remove_devices: remove }),
  };
  return {
    title: `Edit device pool ${pool_name}`,
    verb: 'Save',
    text: 'The hosts stop using the devices that you add, and get back those that you remove.',
    commands: [['device', 'pool', 'modify', ...options, pool_name]],
    jobs: [[{ OP_ID: 'OP_DEVICE_POOL_SET_PARAMS', pool_name, ...changes }]],
  };
}

export const retryDevice = (pool_name: string, device: string): Action => ({
  ...editDevicePool(pool_name, [device], []),
  title: `Check ${device} again`,
  verb: 'Check',
  text: 'If the device passes, guests can get it again.',
});

export const removeDevicePool = (pool_name: string): Action => ({
  title: `Remove device pool ${pool_name}`,
  verb: 'Remove',
  text: 'The hosts get its devices back, and projects lose their grants of it. This is refused while an instance has one of its devices.',
  commands: [['device', 'pool', 'remove', pool_name]],
  jobs: [[{ OP_ID: 'OP_DEVICE_POOL_REMOVE', pool_name }]],
});

export const addDeviceAction = (name: string, request: DeviceRequest): Action => ({
  title: `Add a device to ${name}`,
  verb: 'Add device',
  text: 'The guest gets the device at its next start.',
  ...modify(name, ['--device', `add:${keyValues({ ...request })}`], {
    skein_devices: [['add', -1, request]],
  }),
});

/** @param address that of the device to which the instance is tied, or null */
export const removeDeviceAction = (name: string, index: number, address: string | null): Action => ({
  title: `Remove device ${index} of ${name}`,
  verb: 'Remove',
  text: `A running guest keeps the device until it stops.${address ? ` Another instance can then get ${address}, with any data that is on it.` : ''}`,
  ...modify(name, ['--device', `${index}:remove`], { skein_devices: [['remove', index, {}]] }),
});
