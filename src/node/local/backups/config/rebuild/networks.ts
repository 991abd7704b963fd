/**
 * Restores security groups, networks, their connections and their port forwards from a configuration backup.
 */

import type { Command } from '../../../../../config/commands.ts';
import { parseRule } from '../../../../../config/firewall/rule.ts';
import type { SecurityGroup } from '../../../../../config/firewall/tables.ts';
import type { Network } from '../../../../../config/model.ts';
import { forwardKey } from '../../../../../config/networks/forwards.ts';
import { addressesOf } from '../../../../../config/networks/pool.ts';
import { sameData } from '../../../../../config/store/canonical.ts';
import {
  type Context,
  type Decision,
  existing,
  groupOf,
  type Item,
  instanceOf,
  isRestored,
  lacks,
  withoutStamps,
} from './item.ts';

/**
 * Security groups may refer to each other, so a group is added in one batch with the missing groups that it
 * refers to. The batch is atomic, so no group ever exists without its rules.
 */
function addSecurityGroup(context: Context, first: SecurityGroup): Decision {
  const { saved, state, time } = context;
  const needed = new Set([first]);
  for (const { project, allow, drop } of needed) {
    if (project !== undefined && !isRestored(context, 'projects', project))
      return lacks(`project ${project}`);
    for (const name of [...allow, ...drop].flatMap((rule) => parseRule(rule).groups)) {
      if (isRestored(context, 'security_groups', name)) continue;
      const peer = saved.security_groups.find((group) => group.name === name);
      if (peer === undefined || state.get('security_groups', name)) return lacks(`security group ${name}`);
      needed.add(peer);
    }
  }
  const groups = [...needed].map(withoutStamps);
  return {
    commands: [
      ...groups.map(
        (group): Command => ({ type: 'security-group-add', time, group: { ...group, allow: [], drop: [] } }),
      ),
      ...groups.map(
        ({ name, allow, drop }): Command => ({
          type: 'security-group-set',
          time,
          name,
          changes: { allow, drop },
        }),
      ),
    ],
    note:
      groups.length > 1
        ? `together with ${groups
            .slice(1)
            .map(({ name }) => name)
            .join(', ')}`
        : '',
  };
}

function* securityGroups(context: Context, shared: boolean): Iterable<Item> {
  for (const group of context.saved.security_groups) {
    if ((group.project === undefined) !== shared) continue;
    const found = context.state.get('security_groups', group.name);
    yield ['security group', group.name, existing(found, group.uuid) ?? addSecurityGroup(context, group)];
  }
}

export const sharedSecurityGroups = (context: Context): Iterable<Item> => securityGroups(context, true);
export const projectSecurityGroups = (context: Context): Iterable<Item> => securityGroups(context, false);

function addNetwork(context: Context, old: Network): Decision {
  if (context.state.get('networks', old.uuid)) return {};
  const { forwards: _added_later, ...network } = withoutStamps(old);
  const missing = old.firewall?.find((name) => !isRestored(context, 'security_groups', name));
  if (missing !== undefined) return lacks(`security group ${missing}`);
  return { commands: [{ type: 'network-add', time: context.time, network }] };
}

function* connections(context: Context, { uuid, name, vni }: Network): Iterable<Item> {
  for (const old of context.saved.groups) {
    const [nicparams, group] = [old.networks?.[uuid], groupOf(context, old.uuid)];
    if (nicparams === undefined || group === undefined) continue;
    const present = group.networks?.[uuid];
    const item = (decision: Decision): Item => ['connection', `${name} to ${group.name}`, decision];
    // A private network is connected to the node groups automatically, but without the saved rate limits.
    // Such a connection still has to be updated.
    const is_unset = !present || (vni !== undefined && sameData({ ...nicparams, ...present }, nicparams));
    if (sameData(present, nicparams)) yield item({});
    else if (!is_unset) yield item({ note: 'it exists with other parameters' });
    else
      yield item({
        commands: [{ type: 'network-connect', time: context.time, uuid, group: group.uuid, nicparams }],
      });
  }
}

export function* networks(context: Context): Iterable<Item> {
  for (const network of context.saved.networks) {
    yield ['network', network.name, addNetwork(context, network)];
    if (context.state.get('networks', network.uuid)) yield* connections(context, network);
  }
}

/**
 * Restores a port forward, unless its address now belongs to a different instance, which the forward would
 * expose.
 */
function addForward(
  context: Context,
  uuid: string,
  forward: NonNullable<Network['forwards']>[number],
): Decision {
  const { saved, state, time } = context;
  const network = state.get('networks', uuid);
  if (network === undefined) return lacks('its network');
  if (network.forwards?.some((each) => sameData(each, forward))) return {};
  const old = saved.instances.find(({ nics }) =>
    nics.some((nic) => nic.network === uuid && addressesOf(nic).includes(forward.address)),
  );
  const expected = old && instanceOf(context, old);
  if (old && !expected) return lacks(`instance ${old.name}`);
  const [holder] = state.find('instances', `address ${uuid} ${forward.address}`);
  if (holder?.uuid !== expected?.uuid)
    return { note: `the address ${forward.address} has changed its owner` };
  return {
    commands: [
      {
        type: 'network-set',
        time,
        uuid,
        changes: {},
        reserve: [],
        release: [],
        forwards: { remove: [], add: [forward] },
      },
    ],
  };
}

export function* forwards(context: Context): Iterable<Item> {
  for (const network of context.saved.networks)
    for (const forward of network.forwards ?? [])
      yield ['port forward', forwardKey(forward), addForward(context, network.uuid, forward)];
}
