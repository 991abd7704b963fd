/** The Terraform resource `skein_device_pool`. */

import { readDeviceName } from '../../src/config/devices/addresses.ts';
import { queryRow } from '../cluster/query.ts';
import { flag, integer, list, set, text } from '../model/attributes.ts';
import { byJobs, type Named, type Resource } from './resource.ts';

type Pool = Named & { readonly devices: readonly string[] };

/** Returns `NODE:ADDRESS` in the cluster's spelling, with the PCI domain and in lower case. */
export function normalDevice(given: string): string {
  const read = readDeviceName(given);
  return read ? `${read.node}:${read.address}` : given;
}

export const devicesMissingFrom = (others: readonly string[], devices: readonly string[]): string[] =>
  devices.filter((device) => !others.map(normalDevice).includes(normalDevice(device)));

const actions = byJobs<Pool>({
  create: ({ name, devices, tied }) => [{ OP_ID: 'OP_DEVICE_POOL_ADD', pool_name: name, devices, tied }],
  update(present, { name, devices }) {
    const add_devices = devicesMissingFrom(present.devices, devices);
    const remove_devices = devicesMissingFrom(devices, present.devices);
    if (add_devices.length + remove_devices.length === 0) return [];
    return [{ OP_ID: 'OP_DEVICE_POOL_SET_PARAMS', pool_name: name, add_devices, remove_devices }];
  },
  remove: ({ name }) => [{ OP_ID: 'OP_DEVICE_POOL_REMOVE', pool_name: name }],
});

export const device_pool: Resource<Pool> = {
  type: 'skein_device_pool',
  about:
    'A pool of PCI or USB devices for guests. It cannot be destroyed or replaced while an instance has one of them.',
  id_field: 'name',
  attributes: {
    id: text('The name.', { output: true }),
    name: text('The name of the pool.', { required: true, replaces: true }),
    devices: set('Its devices, each as `NODE:ADDRESS`. `skein device list` shows them.', {
      required: true,
      normalize: normalDevice,
    }),
    tied: flag(
      'Whether an instance always gets the same device, and so cannot fail over. By default, storage controllers and USB devices are tied.',
      { chosen: true, replaces: true },
    ),
  },
  status: {
    kind: text('`pci` or `usb`.'),
    free: integer('The number of working devices that no instance needs.'),
    instances: list('The instances that have devices of it.'),
  },
  async read(session, key, with_status) {
    const fields = ['name', 'devices', 'tied', ...(with_status ? ['kind', 'free_cnt', 'inst_list'] : [])];
    const row = await queryRow<Named>(session, 'device_pool', fields, key);
    return row && { ...row, id: row.name, free: row['free_cnt'], instances: row['inst_list'] };
  },
  ...actions,
  async checkCreate(context, wanted) {
    // A renamed pool still has the devices, so the cluster would refuse them.
    const is_successor = [...context.session.renamed].some(
      ([old, name]) => old.startsWith('skein_device_pool/') && name === wanted.name,
    );
    if (!is_successor) await actions.checkCreate(context, wanted);
  },
};
