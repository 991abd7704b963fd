/** Builds the actions for networks. */
import type { Action } from '../actions/action.ts';
import { no_services, type Services, serviceChanges } from './services.ts';

export interface NewNetwork {
  readonly name: string;
  readonly network: string;
  readonly gateway: string;
  readonly network6: string;
  readonly gateway6: string;
  /** Addresses and ranges, separated by commas. */
  readonly reserved: string;
  readonly overlay?: boolean;
  readonly services?: Services;
}

export function addNetwork(form: NewNetwork, connection?: Connection): Action {
  const { name, reserved, overlay = false, services, ...addresses } = form;
  const defaults = { ...no_services, source_check: overlay };
  const changes = serviceChanges(defaults, services ?? defaults);
  const connect = connection && connectNetwork(name, connection);
  const given = Object.entries(addresses).filter(([, value]) => value !== '');
  const ranges = reserved.split(/[\s,]+/).filter(Boolean);
  const options = given.flatMap(([key, value]) => [`--${key}`, value]);
  const op = {
    OP_ID: 'OP_NETWORK_ADD',
    network_name: name,
    ...Object.fromEntries(given),
    ...changes.params,
    ...(overlay && { skein_overlay: true }),
  };
  return {
    title: overlay ? 'Add a private network' : 'Add a network',
    verb: 'Add',
    text: overlay
      ? 'A private network connects guests on all nodes, and needs no bridge or VLAN.'
      : 'Skein assigns addresses from a network to the NICs in it. Instances can use it in the node groups that it is connected to.',
    commands: [
      [
        'network',
        'add',
        ...(overlay ? ['--overlay'] : []),
        ...options,
        ...changes.options,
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
    text: 'Instances in the node group can then no longer use the network.',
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
    // All groups are checked first, or the job could disconnect some of them and then fail.
    ...(groups.length > 0 && { checks: [disconnects.flatMap(({ jobs }) => jobs.flat())] }),
  };
}

const modify = (
  network_name: string,
  options: readonly string[],
  params: object,
): Pick<Action, 'commands' | 'jobs'> => ({
  commands: [['network', 'modify', ...options, network_name]],
  jobs: options.length > 0 ? [[{ OP_ID: 'OP_NETWORK_SET_PARAMS', network_name, ...params }]] : [],
});

/** Returns the action that changes a network's services. It has no job if nothing differs. */
export function editNetwork(name: string, before: Services, after: Services): Action {
  const { options, params } = serviceChanges(before, after);
  return { title: `Edit ${name}`, verb: 'Save', ...modify(name, options, params) };
}

/** @param forward such as `tcp:8080:web1:80` */
export const addForward = (name: string, forward: string): Action => ({
  title: `Forward a port to ${name}`,
  verb: 'Add',
  text: 'Connections to this port of the master IP go to the target. If it has security groups, they must allow the target port.',
  ...modify(name, ['--add-forward', forward], { skein_add_forwards: [forward] }),
});

export const removeForward = (name: string, forward: string): Action => ({
  title: `Remove a port forward of ${name}`,
  verb: 'Remove',
  text: 'The target can no longer be reached through this port of the master IP.',
  ...modify(name, ['--remove-forward', forward], { skein_remove_forwards: [forward] }),
});
