/** The actions on networks. Pure. */
import type { Action } from '../actions/action.ts';

export interface NewNetwork {
  readonly name: string;
  readonly network: string;
  readonly gateway: string;
  readonly network6: string;
  readonly gateway6: string;
  /** Addresses and ranges, separated by commas. */
  readonly reserved: string;
}

export function addNetwork({ name, reserved, ...addresses }: NewNetwork, connection?: Connection): Action {
  const connect = connection && connectNetwork(name, connection);
  const given = Object.entries(addresses).filter(([, value]) => value !== '');
  const ranges = reserved.split(/[\s,]+/).filter(Boolean);
  const options = given.flatMap(([key, value]) => [`--${key}`, value]);
  const op = { OP_ID: 'OP_NETWORK_ADD', network_name: name, ...Object.fromEntries(given) };
  return {
    title: 'Add a network',
    verb: 'Add',
    text: 'Skein assigns addresses from a network to the NICs in it. Instances can use it in the node groups that it is connected to.',
    commands: [
      [
        'network',
        'add',
        ...options,
        ...(ranges.length > 0 ? ['--add-reserved-ips', ranges.join()] : []),
        name,
      ],
      ...(connect?.commands ?? []),
    ],
    jobs: [[ranges.length > 0 ? { ...op, add_reserved_ips: ranges } : op, ...(connect?.jobs.flat() ?? [])]],
  };
}

export interface Connection {
  readonly group: string;
  readonly mode: string;
  readonly link: string;
  readonly vlan: string;
}

export function connectNetwork(name: string, { group, mode, link, vlan }: Connection): Action {
  const parameters = `mode=${mode},link=${link}${vlan && `,vlan=${vlan}`}`;
  const op = { OP_ID: 'OP_NETWORK_CONNECT', network_name: name, group_name: group };
  return {
    title: `Connect ${name}`,
    verb: 'Connect',
    text: 'Instances in the node group can then have NICs in this network.',
    commands: [['network', 'connect', '--nic-parameters', parameters, name, group]],
    jobs: [[{ ...op, network_mode: mode, network_link: link, ...(vlan && { network_vlan: vlan }) }]],
  };
}

export function disconnectNetwork(name: string, group: string): Action {
  return {
    title: `Disconnect ${name} from ${group}`,
    verb: 'Disconnect',
    text: 'This is refused if an instance in the node group still uses the network.',
    commands: [['network', 'disconnect', name, group]],
    jobs: [[{ OP_ID: 'OP_NETWORK_DISCONNECT', network_name: name, group_name: group }]],
  };
}

/** @param groups those that it is connected to, and is disconnected from first */
export function removeNetwork(name: string, groups: readonly string[]): Action {
  const disconnects = groups.map((group) => disconnectNetwork(name, group));
  return {
    title: `Remove ${name}`,
    verb: 'Remove',
    loses: [
      `The network ${name}, with its subnets and reserved addresses`,
      ...groups.map((group) => `Its connection to the node group ${group}`),
    ],
    commands: [...disconnects.flatMap(({ commands }) => commands), ['network', 'remove', name]],
    jobs: [
      [...disconnects.flatMap(({ jobs }) => jobs.flat()), { OP_ID: 'OP_NETWORK_REMOVE', network_name: name }],
    ],
  };
}
