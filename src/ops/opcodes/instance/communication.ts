/**
 * Instance communication: one more NIC, known by its name, in a network that every node group is connected
 * to.
 */
import type { StateView } from '../../../config/api.ts';
import type { Command } from '../../../config/commands.ts';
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

/** By the prefix alone: its instance may have been renamed. */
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

/** The NICs of a new instance, with that one last unless it is among them. */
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

/** What gives it to an instance, or takes it; nothing where that is so already. */
export function communicationChanges(
  state: StateView,
  { name, nics }: Instance,
  wanted: boolean,
): readonly DeviceChange[] {
  const had = nics.filter(communicates);
  if (!wanted) return had.map(({ uuid }) => ({ verb: 'remove', which: uuid, fields: {} }));
  return had.length > 0 ? [] : [{ verb: 'add', which: -1, fields: nicFields(state, name) }];
}

/** Connects a group to the network; both by uuid. */
export function connection(time: number, uuid: string, group: string): Command {
  return {
    type: 'network-connect',
    time,
    uuid,
    group,
    nicparams: { mode: 'routed', link: communication_link, vlan: '' },
  };
}

/**
 * Makes the network if there is none of that name, and connects the groups that are not. For use inside
 * `learn`.
 */
export function networkCommands(ctx: RunContext, name: string): readonly Command[] {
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
