/** The query fields of device pools, and of the devices that instances have. */

import { memberName, usersOf } from '../../../../config/devices/pools.ts';
import type { DevicePool, Instance, InstanceDevice } from '../../../../config/model.ts';
import { freeDevices, memberProblem } from '../../../../ops/planning/device-view.ts';
import type { QueryContext } from '../context.ts';
import { type Field, field, itemFields } from '../field.ts';
import { createResource, type Resource } from '../resource.ts';

interface PoolRow extends DevicePool {
  readonly context: QueryContext;
}

const reportOf = ({ state, heard }: QueryContext, node: string) => heard(state.get('nodes', node));

const working = ({ context, members }: PoolRow): number =>
  members.filter((one) => memberProblem(context.state, one, reportOf(context, one.node)) === null).length;

function free(pool: PoolRow): number {
  const { context, members } = pool;
  const nodes = [...new Set(members.map(({ node }) => node))];
  return nodes.reduce(
    (sum, node) => sum + freeDevices(context.state, pool, node, reportOf(context, node)),
    0,
  );
}

const live = { live: true } as const;

const pool_fields: readonly Field<PoolRow>[] = [
  field('name', 'Name', 'text', 'Name', ({ name }) => name),
  ...itemFields<PoolRow>('Device pool', (row) => ({ ...row, tags: [] })).filter(
    ({ name }) => name !== 'tags',
  ),
  field('kind', 'Kind', 'text', 'The kind of its devices, pci or usb', ({ kind }) => kind),
  field('tied', 'Tied', 'bool', 'Whether an instance always gets the same device', ({ is_tied }) => is_tied),
  field('devices', 'Devices', 'other', 'Its devices, each as NODE:ADDRESS', ({ context, members }) =>
    members.map((member) => memberName(context.state, member)).sort(),
  ),
  field('device_cnt', 'Total', 'number', 'Number of devices', ({ members }) => members.length),
  field('working_cnt', 'Working', 'number', 'Number of devices that work', working, live),
  field('free_cnt', 'Free', 'number', 'Number of working devices that no instance needs', free, live),
  field('inst_list', 'InstanceList', 'other', 'Instances that have devices of it', ({ context, name }) =>
    usersOf(context.state, name)
      .map((instance) => instance.name)
      .sort(),
  ),
];

export const device_pool_resource: Resource = createResource({
  what: 'device_pool',
  access: 'everything',
  fields: pool_fields,
  rows: (context) => context.state.list('device_pools').map((pool) => ({ ...pool, context })),
  names: ({ name, uuid }) => [name, uuid],
});

/** Returns the devices that the instance's guest has now, or null if it has no guest. */
export function heldDevices(
  { state, guestsOf }: QueryContext,
  { uuid, owner }: Instance,
): readonly { readonly pool: string; readonly address: string | null }[] | null {
  const guest = guestsOf(uuid).find(({ node }) => node === owner.node)?.guest;
  return guest ? devicesOf({ state }, { devices: guest.devices }) : null;
}

/** `address` is that of the device to which the instance is tied, and otherwise null. */
export function devicesOf(
  { state }: Pick<QueryContext, 'state'>,
  { devices = [] }: { readonly devices?: readonly Pick<InstanceDevice, 'pool' | 'member'>[] | undefined },
): readonly { readonly pool: string; readonly address: string | null }[] {
  return devices.map(({ pool, member }) => {
    const tie = state.get('device_pools', pool)?.members.find(({ uuid }) => uuid === member);
    return { pool, address: tie ? memberName(state, tie) : null };
  });
}
