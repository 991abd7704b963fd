/** Commands that build states with security groups and private networks. */
import type { State } from '../api.ts';
import type { Command } from '../commands.ts';
import type { Nic, Params } from '../model.ts';
import { instanceAdd, stateWith, three_nodes, now as time } from './fixtures.ts';

type Of<Type> = Extract<Command, { type: Type }>;
type NetworkFields = Partial<Of<'network-add'>['network']>;

export const master_ip = '203.0.113.10';

export const clusterSet = (changes: Of<'cluster-set'>['changes']): Command => ({
  type: 'cluster-set',
  time,
  changes,
});

export const level4With = (...commands: readonly Command[]): State =>
  stateWith(...three_nodes, clusterSet({ feature_level: 4, master_ip }), ...commands);

export function groupAdd(name: string, allow: readonly string[] = [], drop: readonly string[] = []): Command {
  return {
    type: 'security-group-add',
    time,
    group: { uuid: `group-${name}`, name, description: '', allow, drop },
  };
}

/** Returns the command that adds a network whose UUID is the same as its name. */
export function networkAdd(name: string, fields: NetworkFields = {}): Of<'network-add'> {
  const unset = { gateway: null, network6: null, gateway6: null, mac_prefix: null, reserved: [], tags: [] };
  return {
    type: 'network-add',
    time,
    network: { uuid: name, name, network: '10.10.0.0/24', ...unset, ...fields },
  };
}

export const overlayAdd = (name: string, fields: NetworkFields = {}): Command => ({
  ...networkAdd(name, fields),
  overlay: true,
});

export function networkSet(uuid: string, fields: Partial<Of<'network-set'>>): Command {
  return { type: 'network-set', time, uuid, changes: {}, reserve: [], release: [], ...fields };
}

export function forwardAdd(network: string, port: number, address: string): Command {
  return networkSet(network, {
    forwards: { remove: [], add: [{ protocol: 'tcp', port, address, target_port: 80 }] },
  });
}

export function connect(uuid: string, nicparams: Params = {}, group = 'group-1'): Command {
  return {
    type: 'network-connect',
    time,
    uuid,
    group,
    nicparams: { mode: 'bridged', link: 'br0', vlan: '', ...nicparams },
  };
}

let nic_count = 0;

export function nic(nicparams: Params, network: string | null = null, ...addresses: readonly string[]): Nic {
  const [ip = null, ...more_ips] = addresses;
  const mac = `aa:00:00:00:01:${(++nic_count).toString(16).padStart(2, '0')}`;
  return { uuid: `nic-${nic_count}`, name: null, mac, ip, more_ips, network, nicparams };
}

export const guestAdd = (name: string, ...nics: readonly Nic[]): Command =>
  instanceAdd(name, 'diskless', { nics });
