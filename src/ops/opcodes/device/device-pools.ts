/** The opcodes that add, change and remove device pools. The hosts then bind or release the devices. */

import type { StateView } from '../../../config/api.ts';
import { device_syntax, kindOf, readDeviceName } from '../../../config/devices/addresses.ts';
import { needDevicePool } from '../../../config/devices/commands.ts';
import { max_members, poolName } from '../../../config/devices/device-schemas.ts';
import { memberName, usersOf, whyTooFew, whyWithdrawn } from '../../../config/devices/pools.ts';
import { requireLevel } from '../../../config/levels.ts';
import type { DeviceMember, DevicePool, LockRequest } from '../../../config/model.ts';
import type { RunContext } from '../../engine/op-context.ts';
import {
  checkParameter,
  flag,
  listOf,
  name,
  nullable,
  optional,
  parser,
  shorten,
  text,
  wrongInput,
} from '../../params.ts';
import { guestWith, memberProblem } from '../../planning/device-view.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { cluster_shared, clusterOf, isLost, needNode } from '../common/lookup.ts';
import { asOpError, refuseEarly } from '../common/refusals.ts';
import { commitPlanned } from '../project/project-spec.ts';

const device_names = listOf(text, max_members);
/** A host has 20 s for each step of binding a device. */
const bind_timeout_ms = 60_000;

type Place = Pick<DeviceMember, 'node' | 'address'>;
type Found = DeviceMember & { readonly is_unique: boolean };

/** One lock covers all pools, because a device may be in only one of them. */
const locks = (): readonly LockRequest[] => [cluster_shared, { name: 'device-pools', exclusive: true }];

function placeOf(state: StateView, given: string): Place {
  const read = readDeviceName(given);
  if (read === null) throw wrongInput(`invalid device ${shorten(given)}: expected ${device_syntax}`);
  return { node: needNode(state, read.node).uuid, address: read.address };
}

const isAt = (member: DeviceMember, { node, address }: Place): boolean =>
  member.node === node && member.functions.some((each) => each.address === address);

function placesToAdd(state: StateView, names: readonly string[]): readonly Place[] {
  asOpError(() => requireLevel('a device pool', 7, clusterOf(state).feature_level));
  return names.map((given) => {
    const place = placeOf(state, given);
    const node = needNode(state, place.node);
    if (!node.vm_capable) throw wrongInput(`node ${node.name} runs no guests, because it is not vm_capable`);
    if (node.offline || isLost(node))
      throw new OpError(
        'OpPrereqError',
        `node ${node.name} is down; add its devices when it is back`,
        'wrong_state',
      );
    return place;
  });
}

/**
 * Asks the hosts about these devices. One that is in the pool already keeps its UUID, so that it stays tied.
 * @throws OpError if a host lacks one of them, or cannot give it away
 */
async function findDevices(
  ctx: RunContext,
  places: readonly Place[],
  pool_name: string,
): Promise<readonly Found[]> {
  const answers = await Promise.all(
    [...Map.groupBy(places, ({ node }) => node)].map(async ([node, here], at) => {
      const addresses = here.map(({ address }) => address);
      return [node, await ctx.step(`list-${at}`, node, 'device.list', { addresses })] as const;
    }),
  );
  return await ctx.learn('members', () => {
    const found: Found[] = [];
    for (const place of places) {
      if (found.some((member) => isAt(member, place))) continue;
      const node_name = needNode(ctx.state, place.node).name;
      const device = new Map(answers).get(place.node)!.find(({ address }) => address === place.address);
      if (device === undefined)
        throw wrongInput(
          `node ${node_name} has no device ${place.address}; see skein device list ${node_name}`,
        );
      const refuse = (why: string): never => {
        throw new OpError(
          'OpPrereqError',
          `device ${node_name}:${place.address} ${why}`,
          'environment_error',
        );
      };
      const pool = ctx.state
        .list('device_pools')
        .find(({ members }) => members.some(({ uuid }) => uuid === device.member));
      const known = pool?.members.find(({ uuid }) => uuid === device.member);
      // A USB device keeps its name in its pool when it moves to another port.
      const alias = known && known.address !== place.address ? ` as ${memberName(ctx.state, known)}` : '';
      if (pool !== undefined && pool.name !== pool_name)
        refuse(`is already in pool ${pool.name}${alias}, and can be in only one; remove it there first`);
      if (device.problem !== null) refuse(`cannot be given to guests: ${device.problem}`);
      // The serial number of a bound device may be unreadable, but it was compared before.
      const serial = device.serial ?? (kindOf(device.address) === 'pci' ? known?.serial : undefined);
      const { functions, model, path, is_unique } = device;
      const uuid = known?.uuid ?? ctx.draw.uuid();
      found.push({
        uuid,
        node: place.node,
        address: functions[0]!.address,
        functions,
        model,
        is_unique,
        ...(serial && { serial }),
        ...(path !== undefined && { path }),
      });
    }
    return found;
  });
}

const stored = (found: readonly Found[]): readonly DeviceMember[] =>
  found.map(({ is_unique: _unique, ...member }) => member);

const modelOf = ({ functions }: DeviceMember): string => functions[0]!.id;

/** Waits for the hosts to bind the new members, and tells the administrator what may surprise them. */
async function reportAdded(
  ctx: RunContext,
  pool_name: string,
  added: readonly DeviceMember[],
): Promise<void> {
  const current = (member: DeviceMember): DeviceMember =>
    ctx.state.get('device_pools', pool_name)?.members.find(({ uuid }) => uuid === member.uuid) ?? member;
  const problemOf = (member: DeviceMember) =>
    memberProblem(ctx.state, current(member), ctx.ports.live(member.node));
  const warnings = await ctx.learn('bound', async () => {
    // A report with a problem may be from before a device was added again.
    const isSettled = (member: DeviceMember): boolean =>
      problemOf(member) === null || whyWithdrawn(ctx.state, current(member)) !== null;
    await ctx.until(() => added.every(isSettled), bind_timeout_ms, 'the hosts to bind the devices');
    const { members = [], is_tied } = ctx.state.get('device_pools', pool_name) ?? {};
    const is_mixed = added.length > 0 && !is_tied && new Set(members.map(modelOf)).size > 1;
    return [
      ...added.slice(0, 20).flatMap((member) => {
        const [device, problem] = [memberName(ctx.state, member), problemOf(member)];
        const others = member.functions.slice(1).map(({ address }) => address);
        return [
          ...(others.length > 0
            ? [`device ${device} includes ${others.join(' and ')} from its IOMMU group`]
            : []),
          ...(is_tied && member.serial === undefined
            ? [
                `device ${device} has no unique serial number, so Skein knows it only by its model and its place`,
              ]
            : []),
          ...(problem ? [`device ${device} cannot be used: ${problem}`] : []),
          ...(problem === undefined ? [`device ${device} is not ready yet; see skein device list`] : []),
        ];
      }),
      ...(is_mixed ? [`pool ${pool_name} has different models, and a guest may get any of them`] : []),
    ];
  });
  for (const warning of warnings) await ctx.log(warning, 'warning');
}

function refuseIfHeld(ctx: RunContext, members: readonly DeviceMember[]): void {
  for (const member of members) {
    const guest = isLost(needNode(ctx.state, member.node))
      ? undefined
      : guestWith(ctx.ports.live(member.node), member.uuid);
    if (guest !== undefined)
      throw new OpError(
        'OpPrereqError',
        `instance ${guest.name} is running with device ${memberName(ctx.state, member)}; shut it down first`,
        'wrong_state',
      );
  }
}

const parseAdd = parser({
  pool_name: name,
  /** Each is `NODE:ADDRESS`. */
  devices: device_names,
  /** By default, storage controllers and USB devices are tied, and others are interchangeable. */
  tied: nullable(flag),
});

export const devicePoolAdd: Opcode<ReturnType<typeof parseAdd>> = {
  id: 'OP_DEVICE_POOL_ADD',
  version: 1,
  rights: 'cluster',
  parse(input) {
    const given = parseAdd(input);
    const wrong = poolName.safeParse(given.pool_name).error?.issues[0]?.message;
    checkParameter('pool_name', wrong && `invalid pool name ${shorten(given.pool_name)}: ${wrong}`);
    if (given.devices.length === 0)
      throw wrongInput(`a pool needs at least one device: expected ${device_syntax}`);
    return given;
  },
  summary: ({ pool_name }) => summary('OP_DEVICE_POOL_ADD', pool_name),
  locks,
  async run(ctx: RunContext, { pool_name, devices, tied }) {
    const places = await ctx.learn('plan', () => placesToAdd(ctx.state, devices));
    const found = await findDevices(ctx, places, pool_name);
    const [kind, members] = [kindOf(found[0]!.address), stored(found)];
    const is_tied = tied ?? found.some(({ is_unique }) => is_unique);
    await commitPlanned(ctx, (time) => ({
      type: 'device-pool-add',
      time,
      pool: { uuid: ctx.draw.uuid(), name: pool_name, kind, is_tied, members },
    }));
    ctx.pointOfNoReturn();
    await ctx.log(
      is_tied
        ? 'each device of this pool is tied to one instance, which then cannot leave its node'
        : 'an instance gets any free device of this pool, also after a failover',
    );
    await reportAdded(ctx, pool_name, members);
    return null;
  },
};

const parseChange = parser({
  pool_name: name,
  /** Adding a device that is in the pool already checks it again, and ends its withdrawal. */
  add_devices: optional(device_names, []),
  remove_devices: optional(device_names, []),
});

function membersToRemove(ctx: RunContext, pool: DevicePool, names: readonly string[]): readonly string[] {
  const members = names.map((given) => {
    const member = pool.members.find((each) => isAt(each, placeOf(ctx.state, given)));
    if (member !== undefined) return member;
    throw wrongInput(`device ${shorten(given)} is not in pool ${pool.name}; see skein device pool list`);
  });
  refuseIfHeld(ctx, members);
  return members.map(({ uuid }) => uuid);
}

export const devicePoolSetParams: Opcode<ReturnType<typeof parseChange>> = {
  id: 'OP_DEVICE_POOL_SET_PARAMS',
  version: 1,
  rights: 'cluster',
  parse(input) {
    const given = parseChange(input);
    if (given.add_devices.length + given.remove_devices.length === 0)
      throw wrongInput('nothing to change: give a device to add or to remove');
    return given;
  },
  summary: ({ pool_name }) => summary('OP_DEVICE_POOL_SET_PARAMS', pool_name),
  locks,
  async run(ctx: RunContext, { pool_name, add_devices, remove_devices }) {
    const needPool = (): DevicePool => asOpError(() => needDevicePool(ctx.state, pool_name));
    const { places, remove } = await ctx.learn('plan', () => ({
      remove: membersToRemove(ctx, needPool(), remove_devices),
      places: placesToAdd(ctx.state, add_devices),
    }));
    const found = await findDevices(ctx, places, pool_name);
    await commitPlanned(ctx, (time) => {
      const { is_tied, members } = needPool();
      const odd = found.find(
        (one) => one.is_unique && !is_tied && !members.some((other) => modelOf(other) === modelOf(one)),
      );
      if (odd !== undefined)
        throw wrongInput(
          `device ${memberName(ctx.state, odd)} may hold data, but any guest of pool ${pool_name} could get it; put it into a new pool`,
        );
      // Another device at a member's address replaces that member.
      const replaced = members.filter((member) => found.some((one) => isAt(member, one)));
      const gone = [...remove, ...replaced.map(({ uuid }) => uuid)];
      return { type: 'device-pool-set', time, name: pool_name, add: stored(found), remove: gone };
    });
    ctx.pointOfNoReturn();
    // This is no refusal, because a broken device must be able to leave its pool.
    const shortages = await ctx.learn('shortages', () =>
      (remove.length > 0 ? usersOf(ctx.state, pool_name) : [])
        .filter(({ admin_state }) => admin_state !== 'offline')
        .flatMap((user) => whyTooFew(ctx.state, user, needPool()) ?? [])
        .slice(0, 20),
    );
    for (const shortage of shortages) await ctx.log(shortage, 'warning');
    await reportAdded(ctx, pool_name, stored(found));
    return null;
  },
};

const parseRemove = parser({ pool_name: name });

export const devicePoolRemove: Opcode<ReturnType<typeof parseRemove>> = {
  id: 'OP_DEVICE_POOL_REMOVE',
  version: 1,
  rights: 'cluster',
  parse: parseRemove,
  summary: ({ pool_name }) => summary('OP_DEVICE_POOL_REMOVE', pool_name),
  locks,
  run: (ctx: RunContext, { pool_name }) =>
    commitPlanned(ctx, (time) => {
      const command = { type: 'device-pool-remove', time, name: pool_name } as const;
      refuseEarly(ctx, command);
      refuseIfHeld(ctx, needDevicePool(ctx.state, pool_name).members);
      return command;
    }),
};
