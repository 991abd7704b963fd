/** How a fake node in tests handles the remote calls (verbs) on guests and their operating systems. */

import { postcopy_capability } from '../../../config/hypervisors/common-parameters.ts';
import { NodeCallError } from '../../types.ts';
import type { FakeCall, FakeVerbs } from '../fake-node.ts';

function start({
  state,
  nodes,
  node,
  uuid,
  instance,
  verb,
  args,
}: FakeCall<'helper.run' | 'instance.start'>): unknown {
  if (
    !instance ||
    instance.owner.node !== uuid ||
    instance.owner.epoch !== args.epoch ||
    instance.owner.boot !== state.get('nodes', uuid)?.boot
  ) {
    throw new NodeCallError(
      'failed',
      `this node does not own ${String(args.instance)} under epoch ${String(args.epoch)}`,
    );
  }
  for (const [other, each] of nodes) {
    if (other !== uuid && each.guests.has(instance.name))
      throw new Error(`double run of ${instance.name} on ${other} and ${uuid}`);
  }
  if (verb === 'helper.run') {
    if (node.guests.has(instance.name)) throw new Error(`${instance.name} runs beside its helper`);
    return { in_time: true };
  }
  node.guests.set(instance.name, Number(args.epoch));
  return null;
}

function runOsScript({ node, instance }: FakeCall<'os.image' | 'os.create' | 'os.rename'>): unknown {
  if (instance && node.guests.has(instance.name)) throw new Error(`${instance.name} uses its disks`);
  return null;
}

export const guest_verbs = {
  'instance.state': ({ node, instance }) => ({
    runs: instance !== undefined && node.guests.has(instance.name),
  }),
  'instance.await-ready': ({ node, instance }) => (node.guests.has(instance?.name ?? '') ? 'agent' : 'ended'),
  'instance.may-plug': ({ args }) => ({
    problem: args.hypervisor === 'lxc' ? 'nothing is plugged into a container' : null,
    able: ['mirrored', 'reconnect'],
  }),
  'instance.plug'({ node, args }) {
    for (const uuid_of_device of args.devices) node.plugged.add(uuid_of_device);
    return null;
  },
  'instance.unplug'({ node, args }) {
    for (const uuid_of_device of args.devices) node.plugged.delete(uuid_of_device);
    return null;
  },
  'instance.resize': ({ args }) =>
    Object.fromEntries(
      ['vcpus', 'memory'].flatMap((kind) => {
        const wish = args[kind] as { total: number; refusal: string | null } | undefined;
        if (wish === undefined) return [];
        return [[kind, wish.refusal === null ? { now: wish.total } : { now: 1, problem: wish.refusal }]];
      }),
    ),
  'instance.balloon': ({ args }) => ({ memory_mib: args.memory_mib }),
  'helper.end': () => null,
  'helper.run': start,
  'instance.start': start,
  'instance.stop'({ node, args }) {
    const was_running = node.guests.delete(String(args.name));
    if (args.cleanup !== true) return { was_running };
    node.copies.delete(String(args.instance));
    node.sent.delete(String(args.instance));
    return { was_running, cleaned: true };
  },
  'instance.cleanup'({ node, args }) {
    node.guests.delete(String(args.name));
    node.copies.delete(String(args.instance));
    node.sent.delete(String(args.instance));
    return null;
  },
  'instance.describe': ({ node, instance, args }) => ({
    guest: {
      uuid: args.instance,
      name: args.name,
      epoch: node.guests.get(String(args.name)),
      disks: instance?.disks.map((disk) => ({ uuid: disk })) ?? [],
      nics: [],
      hvparams: {},
    },
  }),
  'instance.receive'({ state, node, uuid, args }) {
    const { uuid: wanted, epoch } = args.guest;
    const found = state.get('instances', wanted)?.migration;
    if (found?.node !== uuid || found.epoch !== epoch)
      throw new NodeCallError('failed', `${wanted} is not being migrated to ${uuid} under epoch ${epoch}`);
    if (args.with_disks === true)
      for (const disk of state.get('instances', wanted)?.disks ?? []) node.disks.add(disk);
    node.copies.set(wanted, epoch);
    return args.postcopy === true && node.no_postcopy ? { no_postcopy: node.no_postcopy } : null;
  },
  'instance.unreceive'({ node, args }) {
    node.copies.delete(String(args.instance));
    for (const { spec } of args.disks) node.disks.delete(spec.uuid);
    return null;
  },
  'instance.send'({ node, uuid, instance, args }) {
    if (!instance || !node.guests.delete(instance.name))
      throw new NodeCallError('failed', `${String(args.instance)} does not run on ${uuid}`);
    node.sent.set(instance.uuid, Number(args.epoch));
    return {
      total_ms: 7,
      stood_ms: 5,
      sent_bytes: 1_000_000,
      ...(args.limits.capabilities.includes(postcopy_capability) ? { postcopy: true } : {}),
      ...(node.disks_failed === true ? { differs: true } : {}),
    };
  },
  'instance.send-rest'({ node, uuid, args }) {
    if (!node.sent.has(String(args.instance)))
      throw new NodeCallError('failed', `nothing of ${String(args.instance)} is left on ${uuid}`);
    return null;
  },
  'instance.is-whole': ({ node }) => ({ whole: node.torn !== true }),
  'instance.stay'({ node, uuid, instance, args }) {
    if (args['abort_only']) return null;
    if (!instance || !node.sent.delete(instance.uuid)) return null;
    if (instance.migration || instance.owner.node !== uuid || instance.owner.epoch !== args.epoch)
      throw new Error(`${instance.name} goes on on ${uuid} though it may be elsewhere`);
    node.guests.set(instance.name, Number(args.epoch));
    return null;
  },
  'instance.arrive'({ node, uuid, instance, args }) {
    if (!instance || instance.owner.node !== uuid || instance.owner.epoch !== args.epoch)
      throw new Error(`${String(args.instance)} goes on on ${uuid} and is not its own`);
    if (!node.copies.delete(instance.uuid))
      throw new NodeCallError('failed', `no copy of ${instance.name} waits on ${uuid}`);
    node.guests.set(instance.name, Number(args.epoch));
    return { disks_ms: 1 };
  },
  'image.fetch': () => ({
    format: 'qcow2',
    sha256: '0'.repeat(64),
    file_bytes: 1 << 20,
    disk_bytes: 64 << 20,
  }),
  'instance.eject': () => null,
  'instance.enroll-certificates'({ node, instance }) {
    if (instance && node.guests.has(instance.name)) throw new Error(`${instance.name} uses its disks`);
    return { added: ['Windows UEFI CA 2023'] };
  },
  'image.checksum': () => `sha256:${'0'.repeat(64)}`,
  'image.copy': () => null,
  'image.prune': () => null,
  'os.image': runOsScript,
  'os.create': runOsScript,
  'os.rename': runOsScript,
  'instance.reset': ({ node, args }) => (node.guests.has(String(args.name)) ? null : 'not-running'),
} satisfies Partial<FakeVerbs>;
