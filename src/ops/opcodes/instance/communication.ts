/**
 * Implements Ganeti's instance communication: an extra NIC, which is recognized by its name, in a network
 * that every node group is connected to.
 */

import type { StateView } from '../../../config/api.ts';
import type { JobCommand } from '../../../config/copies/permitted.ts';
import type { Instance, Nic } from '../../../config/model.ts';
import { communication_address, communication_link } from '../../../drivers/network/types.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { wrongInput } from '../../params.ts';
import { OpError } from '../../types.ts';
import { clusterOf, findNetwork } from '../common/lookup.ts';
import { checkNetworkName } from '../network/network-spec.ts';
import { max_nics, type NicRequest, readNic } from './instance-spec.ts';
import type { DeviceChange } from './modify/device-changes.ts';

const prefix = 'ganeti:communication:';

/**
 * Whether this is the communication NIC. Only the name's prefix is compared, because the instance may have
 * been renamed.
 */
export const communicates = ({ name }: Pick<Nic, 'name'>): boolean => name?.startsWith(prefix) === true;

function nicFields(state: StateView, instance_name: string): Record<string, unknown> {
  const network = clusterOf(state).instance_communication_network;
  if (network !== undefined) return { name: `${prefix}${instance_name}`.slice(0, 128), ip: 'pool', network };
  throw new OpError(
    'OpPrereqError',
    'instance communication needs a network; set one: gnt-cluster modify --instance-communication-network NAME',
    'wrong_state',
  );
}

/** Returns the NICs of a new instance with the communication NIC appended, unless they already include it. */
export function withCommunication(
  state: StateView,
  name: string,
  nics: readonly NicRequest[],
): readonly NicRequest[] {
  if (nics.some(communicates)) return nics;
  if (nics.length >= max_nics)
    throw wrongInput(
      `too many NICs (${nics.length}): the maximum with instance communication is ${max_nics - 1}`,
    );
  return [...nics, readNic(nicFields(state, name), nics.length)];
}

/**
 * Returns the changes that add or remove an instance's communication NIC. The list is empty if nothing needs
 * to change.
 */
export function communicationChanges(
  state: StateView,
  { name, nics }: Instance,
  wanted: boolean,
): readonly DeviceChange[] {
  const had = nics.filter(communicates);
  if (!wanted) return had.map(({ uuid }) => ({ verb: 'remove', which: uuid, fields: {} }));
  return had.length > 0 ? [] : [{ verb: 'add', which: -1, fields: nicFields(state, name) }];
}

/** Returns the command that connects a node group to the communication network. Both are given by UUID. */
export function connection(time: number, uuid: string, group: string): JobCommand {
  return {
    type: 'network-connect',
    time,
    uuid,
    group,
    nicparams: { mode: 'routed', link: communication_link, vlan: '' },
  };
}

/**
 * Returns the commands that create the communication network if it does not exist, and connect all groups
 * that are not connected yet. Call it inside `ctx.learn`.
 */
export function networkCommands(ctx: RunContext, name: string): readonly JobCommand[] {
  const time = ctx.wall();
  const found = findNetwork(ctx.state, name);
  const uuid = found?.uuid ?? ctx.draw.uuid();
  const connections = ctx.state
    .list('groups')
    .filter(({ networks }) => networks?.[uuid] === undefined)
    .map((group) => connection(time, uuid, group.uuid));
  if (found !== undefined) return connections;
  const wrong = checkNetworkName(name);
  if (wrong !== null) throw wrongInput(`instance_communication_network: ${wrong}`);
  const network = {
    uuid,
    name,
    tags: [],
    mac_prefix: '52:54:00',
    reserved: [communication_address],
    network: '169.254.0.0/16',
    gateway: null,
    network6: null,
    gateway6: null,
  };
  return [{ type: 'network-add', time, network }, ...connections];
}
