/**
 * A cluster without machines, for tests of the engine and the opcodes: proposals apply to a real state at rising
 * indices, verbs act on pretended nodes that remember their guests and disks. Acts are idempotent and recorded, and
 * faults can be put at every proposal and every call. Time passes when the test says so.
 */

import type { State } from '../../config/api.ts';
import { loose_ipolicy } from '../../config/cluster/ipolicy.ts';
import type { Command } from '../../config/commands.ts';
import { default_ha } from '../../config/defaults.ts';
import { isReplicated, usesDrbd } from '../../config/disk-templates.ts';
import { postcopy_capability } from '../../config/hypervisors/common-parameters.ts';
import { jobKey, stepKey } from '../../config/keys.ts';
import { known_levels } from '../../config/levels.ts';
import type { Cluster, Evidence, Job, Node, NodeGroup, OpInput } from '../../config/model.ts';
import { sameData } from '../../config/store/canonical.ts';
import { createState } from '../../config/store/state.ts';
import type { MigrationLimits } from '../../drivers/hypervisor/types.ts';
import { createPlacementQueue, direct_placement, type PlacementEngine } from '../planning/placement-queue.ts';
import { type LiveNode, NodeCallError, type OpsPorts, type StepKey } from '../types.ts';
import type { InstanceBackup } from '../verbs/export-verbs.ts';
import type { NodeVerbs, VerbName } from '../verbs/node-verbs.ts';
import { fakeBackupAnswer } from './fake-backups.ts';
import { actOnSnapshot, removeStaleSnapshots, snapshotVolumesOn } from './fake-snapshots.ts';
import { pretendedReport } from './pretended-plan.ts';

/** What happens to one proposal: applied and answered; lost; applied but the answer lost; as if in another's term. */
export type ProposalFate = 'apply' | 'lose' | 'apply-then-lose';

export interface CallSeen {
  readonly node: string;
  readonly key: StepKey;
  readonly verb: VerbName;
  readonly args: Readonly<Record<string, unknown>>;
}

export interface FakeNode {
  /** What every check finds. */
  problems?: readonly string[];
  /** It does not see the shared disks of other nodes. */
  unmounted?: boolean;
  /** Its copies of mirrored disks have answered errors. */
  disks_failed?: boolean;
  /** Part of the memory of guests that went on here never comes. */
  torn?: boolean;
  /** How large the files of its disks are. Absent: as recorded. */
  files_mib?: number;
  /** Why no guest goes on here before all of its memory is there. */
  no_postcopy?: string;
  /** name -> epoch */
  readonly guests: Map<string, number>;
  readonly disks: Set<string>;
  /** uuids of disks and NICs that guests have. */
  readonly plugged: Set<string>;
  /** The feature level in its durable state. */
  flushed?: number;
  /** Those of the disks that have what another node had. */
  readonly copied: Set<string>;
  readonly backups: Map<string, InstanceBackup>;
  /** uuid -> epoch: copies that wait for their state, and guests whose state was sent. */
  readonly copies: Map<string, number>;
  readonly sent: Map<string, number>;
  /** The disks whose volumes Skein did not create, or has released. */
  readonly foreign_volumes: Set<string>;
  /** What differs from an instance that Ganeti has offline. */
  ganeti?: object;
  /** Calls acted upon, by key: a second call with the same key gets the first one's result. */
  readonly done: Map<string, unknown>;
}

export interface FakeWorld {
  readonly state: State;
  readonly nodes: ReadonlyMap<string, FakeNode>;
  readonly calls: readonly CallSeen[];
  readonly proposals: readonly Command[];
  readonly barred: ReadonlyMap<string, number>;
  readonly removed_members: readonly number[];
  readonly evidence: Map<string, Evidence>;
  readonly silent: Set<string>;
  /** Nodes that do not come back from a reboot. */
  readonly stuck: Set<string>;
  /** Hook scripts that fail, as `instance-add-pre`; nodes have those that the state says. */
  readonly failing_hooks: Set<string>;
  /** What the verbs on backup targets answer in place of fake-backups.ts, by verb. */
  backup_answers?: Readonly<Record<string, unknown>>;
  /** Ports of one engine; `dead` ones answer nothing any more. */
  ports(hooks?: Hooks): OpsPorts;
  apply(command: Command): unknown;
  submit(...jobs: readonly (readonly OpInput[])[]): readonly number[];
  submitWith(
    options: { readonly priority?: number; readonly depends?: Job['depends'] },
    ...ops: readonly OpInput[]
  ): number;
  job(id: number): Job;
  /** Lets timers due within `ms` fire, in order. */
  advance(ms: number): void;
  onApplied(handler: () => void): void;
  addInstance(
    name: string,
    options?: {
      readonly node?: string;
      readonly template?: string;
      readonly up?: boolean;
      /** `lxc` migrates nothing. */
      readonly hypervisor?: 'fake' | 'lxc' | 'kvm';
    },
  ): string;
}

export interface Hooks {
  readonly proposal?: (command: Command, count: number) => ProposalFate;
  /** Before a verb acts; may throw a {@link NodeCallError}, or wait. */
  readonly call?: (call: CallSeen, count: number) => Promise<void> | void;
  /** What the leader has heard of a node, in place of what is so now. */
  readonly live?: OpsPorts['live'];
  /** In place of one that answers on the spot. */
  readonly placement?: PlacementEngine;
}

/** What every pretended management board says of its host. */
const health = [
  ['fan', 'OK'],
  ['disk', 'WARNING'],
  ['psu', 'CRITICAL'],
];
const born = { serial_no: 1, ctime: 1, mtime: 1 };
export const node_uuid = (n: number): string => `node-${n}`;

export function createFakeWorld(node_count = 3): FakeWorld {
  const state = createState();
  const nodes = new Map<string, FakeNode>();
  const calls: CallSeen[] = [];
  const proposals: Command[] = [];
  /** Bars are the memory of one leader: those of the ports made last. */
  let barred = new Map<string, number>();
  const removed_members: number[] = [];
  const evidence = new Map<string, Evidence>();
  const silent = new Set<string>();
  const stuck = new Set<string>();
  const failing_hooks = new Set<string>();
  const unpowered = new Set<string>();
  const handlers: (() => void)[] = [];
  let timers: { at_ms: number; fn: () => void }[] = [];
  let now_ms = 0;
  let drawn = 0;
  let requests = 0;

  /** Hosts that are up remove by themselves what the log calls of no use. */
  function removeStaleCopies(): void {
    for (const node of nodes.keys()) {
      if (!evidence.has(node)) removeStaleSnapshots(state, nodes, node);
      for (const { uuid } of state.find('disks', `stale ${node}`)) {
        if (evidence.has(node)) continue;
        nodes.get(node)?.disks.delete(uuid);
        state.apply(state.index + 1, { type: 'mirror-copy-gone', time: 1, disk: uuid, node });
      }
    }
  }

  function apply(command: Command): unknown {
    const result = state.apply(state.index + 1, command);
    for (const handler of handlers) handler();
    removeStaleCopies();
    if (!result.ok) throw Object.assign(new Error(result.error.message), { code: result.error.code });
    return result.value;
  }

  function nodeOf(uuid: string): FakeNode {
    const node = nodes.get(uuid);
    if (!node) throw new NodeCallError('node-lost', `no node ${uuid}`);
    return node;
  }

  function act(
    node: FakeNode,
    uuid: string,
    verb: VerbName,
    args: Readonly<Record<string, unknown>>,
  ): unknown {
    const instance = state.get('instances', String(args.instance));
    switch (verb) {
      case 'disk.create': {
        const disk = state.get('disks', String(args.disk));
        if (!disk) throw new NodeCallError('failed', `disk ${String(args.disk)} is not in the configuration`);
        node.disks.add(disk.uuid);
        return null;
      }
      case 'disk.inspect': {
        const { volume } = args as unknown as NodeVerbs['disk.inspect']['args'];
        if (!node.disks.has(String(volume[1]))) throw new NodeCallError('failed', `no volume ${volume[1]}`);
        return { size_mib: 1024 };
      }
      case 'disk.adopt':
      case 'disk.give-back': {
        const { disk, volume } = args as unknown as NodeVerbs['disk.adopt']['args'];
        const names = [String(volume[1]), disk.spec.uuid];
        const [from = '', to = ''] = verb === 'disk.adopt' ? names : names.reverse();
        if (node.disks.delete(from)) node.disks.add(to);
        return null;
      }
      case 'takeover.record': {
        const secrets = { 'their-disk': 'secret' };
        return {
          master: 'master',
          record: {
            admin_state: 'offline',
            disks_active: false,
            version: 'version',
            secrets,
            ...node.ganeti,
          },
        };
      }
      case 'takeover.dry-start':
        return { problem: null, unchecked: [] };
      case 'takeover.check':
      case 'takeover.clear-ends':
        return null;
      case 'takeover.measure':
        return (args as unknown as NodeVerbs['takeover.measure']['args']).disks.map(({ spec }) => {
          if (!node.foreign_volumes.has(spec.uuid))
            throw new NodeCallError('failed', `no volume for ${spec.uuid}`);
          return {
            size_mib: 68,
            replica: { device_mib: 65, current: 'a', bitmap: '0', history: [], up_to_date: true },
          };
        });
      case 'takeover.release':
        for (const { spec } of (args as unknown as NodeVerbs['takeover.release']['args']).disks)
          if (node.disks.delete(spec.uuid)) node.foreign_volumes.add(spec.uuid);
        return true;
      case 'disk.extend':
      case 'disk.reopen':
        return null;
      case 'disk.make': {
        const { disk, from } = args as unknown as NodeVerbs['disk.make']['args'];
        if (from !== null && !node.disks.has(from.spec.uuid))
          throw new NodeCallError('failed', `no disk ${from.spec.uuid} on ${uuid} to copy from`);
        if (from !== null && node.guests.has(disk.spec.instance_name))
          throw new NodeCallError('failed', `${disk.spec.instance_name} runs on ${uuid}`);
        node.disks.add(disk.spec.uuid);
        return null;
      }
      case 'disk.may-mirror':
        return { problem: node.guests.has(instance!.name) ? null : 'its guest is not running on its node' };
      case 'disk.mirror':
        for (const { spec } of (args as unknown as NodeVerbs['disk.mirror']['args']).disks) {
          if (!node.disks.has(spec.uuid))
            throw new NodeCallError('failed', `no disk ${spec.uuid} on ${uuid}`);
          node.copied.add(spec.uuid);
          for (const open of [spec.uuid, ...instance!.disks]) node.plugged.add(open);
        }
        return null;
      case 'disk.settle':
        for (const open of node.plugged)
          if (state.get('disks', open) === undefined) node.plugged.delete(open);
        return true;
      case 'disk.discard':
        for (const { template, spec } of (args as unknown as NodeVerbs['disk.discard']['args']).disks) {
          if (state.get('disks', spec.uuid) !== undefined) continue;
          if (node.plugged.has(spec.uuid) && node.guests.has(spec.instance_name))
            throw new Error(`the guest of ${spec.instance_name} has disk ${spec.uuid} open`);
          for (const each of template === 'sharedfile' ? nodes.values() : [node])
            each.disks.delete(spec.uuid);
        }
        return true;
      case 'disk.info': {
        const disk = state.get('disks', String(args.disk))!;
        const path = String(disk.logical_id[1]);
        const reached = disk.dev_type === 'sharedfile' && !node.unmounted ? [...nodes.values()] : [node];
        return {
          exists: reached.some(({ disks }) => disks.has(disk.uuid)),
          path,
          size_mib: node.files_mib ?? disk.size,
        };
      }
      case 'disk.copy': {
        const uuid_of_disk = String(args.disk);
        const owner = state.get('instances', state.get('disks', uuid_of_disk)?.instance ?? '');
        const from = nodeOf(String(args.from));
        if (!node.disks.has(uuid_of_disk) || !from.disks.has(uuid_of_disk))
          throw new NodeCallError('failed', `disk ${uuid_of_disk} is not on both nodes`);
        if (owner && from.guests.has(owner.name)) throw new Error(`${owner.name} writes what is copied`);
        node.copied.add(uuid_of_disk);
        return { copied_bytes: 1 };
      }
      case 'export.discard':
        return null;
      case 'export.send':
        if (args.paused_epoch !== null && !node.guests.has(instance!.name))
          throw new NodeCallError('failed', `${instance!.name} was not started`);
        return { time: 1, consistency: 'stopped', dump_bytes: instance!.disks.map(() => 1), copied_bytes: 1 };
      case 'export.restore':
        node.copied.add(String(args.disk));
        return null;
      case 'export.complete':
      case 'backup.write': {
        if (verb === 'backup.write' && nodeOf(String(args.from)).guests.has(instance!.name))
          throw new Error(`${instance!.name} writes what is copied`);
        const { name, os, hypervisor, hvparams, beparams, osparams, tags, disk_template } = instance!;
        const disks = instance!.disks.map((id) => state.get('disks', id)!);
        node.backups.set(String(args.name ?? name), {
          ...{ version: 1, time: 1, name, os, hypervisor, hvparams, beparams, osparams, tags, disk_template },
          nics: instance!.nics.map(({ mac, ip, nicparams }) => ({
            ...{ name: null, mac, ips: ip === null ? [] : [ip], network: null, nicparams },
          })),
          disks: disks.map(({ uuid: id, size, mode, name: disk_name, params }) => ({
            uuid: id,
            size,
            mode,
            name: disk_name,
            ...(params && { params }),
          })),
        });
        return verb === 'backup.write' ? { copied_bytes: 1 } : { dir: `/export/${args.name}` };
      }
      case 'backup.describe':
        return node.backups.get(String(args.name)) ?? null;
      case 'backup.restore':
        if (
          !nodeOf(String(args.from))
            .backups.get(String(args.name))
            ?.disks.some(({ uuid: id }) => id === args.image)
        )
          throw new NodeCallError('failed', `no image ${String(args.image)}`);
        node.copied.add(String(args.disk));
        return { copied_bytes: 1 };
      case 'backup.probe':
      case 'backup.take-over':
      case 'backup.list':
      case 'backup.find':
      case 'backup.create':
      case 'backup.verify':
      case 'backup.load':
      case 'backup.await-boot':
      case 'backup.delete':
        return (
          world.backup_answers?.[verb] ??
          fakeBackupAnswer(verb, String(args.name), args.owner as string | undefined)
        );
      case 'transfer.prepare':
        return { handshake: [0, 'd', 's'], x509_key_name: ['key', 'd', 's'], x509_ca: 'cert' };
      case 'transfer.listen':
        return {
          disks: Array.from({ length: Number(args.disks) }, () => [uuid, 1, 'm', 'd', 's']),
          x509_ca: 'c',
        };
      case 'transfer.send':
        if (node.guests.has(instance!.name)) throw new Error(`${instance!.name} writes what is sent`);
        return null;
      case 'transfer.receive':
        if (!instance!.disks.every((id) => node.disks.has(id)))
          throw new Error('there is no disk to write to');
        for (const id of instance!.disks) node.copied.add(id);
        // The last one is a little larger than it was said to be.
        return {
          sizes_mib: instance!.disks.map(
            (id, at, all) => state.get('disks', id)!.size + (at === all.length - 1 ? 3 : 0),
          ),
        };
      case 'transfer.check':
      case 'transfer.close':
        return null;
      case 'backup.remove':
        return { was_there: node.backups.delete(String(args.name)) };
      case 'instance.state':
        return { runs: instance !== undefined && node.guests.has(instance.name) };
      case 'instance.may-plug':
        return {
          problem: args.hypervisor === 'lxc' ? 'nothing is plugged into a container' : null,
          able: ['mirrored', 'reconnect'],
        };
      case 'instance.plug':
        for (const uuid_of_device of args.devices as string[]) node.plugged.add(uuid_of_device);
        return null;
      case 'instance.unplug':
        for (const uuid_of_device of args.devices as string[]) node.plugged.delete(uuid_of_device);
        return null;
      case 'instance.resize':
        return Object.fromEntries(
          ['vcpus', 'memory'].flatMap((kind) => {
            const wish = args[kind] as { total: number; refusal: string | null } | undefined;
            if (wish === undefined) return [];
            return [[kind, wish.refusal === null ? { now: wish.total } : { now: 1, problem: wish.refusal }]];
          }),
        );
      case 'instance.balloon':
        return { memory_mib: args.memory_mib };
      case 'disk.compare':
        return { compared_bytes: 1, differing: [], differing_bytes: 0, restless_bytes: 0 };
      case 'disk.grow':
        return null;
      case 'disk.remove': {
        const reached = args.template === 'sharedfile' ? nodes.values() : [node];
        for (const each of reached) each.disks.delete((args.disk as { uuid: string }).uuid);
        return null;
      }
      case 'helper.end':
        return null;
      case 'helper.run':
      case 'instance.start':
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
      case 'instance.stop': {
        const was_running = node.guests.delete(String(args.name));
        if (args.cleanup !== true) return { was_running };
        node.copies.delete(String(args.instance));
        node.sent.delete(String(args.instance));
        return { was_running, cleaned: true };
      }
      case 'instance.cleanup':
        node.guests.delete(String(args.name));
        node.copies.delete(String(args.instance));
        node.sent.delete(String(args.instance));
        return null;
      case 'instance.describe':
        return {
          guest: {
            uuid: args.instance,
            name: args.name,
            epoch: node.guests.get(String(args.name)),
            disks: instance?.disks.map((disk) => ({ uuid: disk })) ?? [],
            nics: [],
            hvparams: {},
          },
        };
      case 'instance.receive': {
        const { uuid: wanted, epoch } = args.guest as { uuid: string; epoch: number };
        const found = state.get('instances', wanted)?.migration;
        if (found?.node !== uuid || found.epoch !== epoch)
          throw new NodeCallError(
            'failed',
            `${wanted} is not being migrated to ${uuid} under epoch ${epoch}`,
          );
        if (args.with_disks === true)
          for (const disk of state.get('instances', wanted)?.disks ?? []) node.disks.add(disk);
        node.copies.set(wanted, epoch);
        return args.postcopy === true && node.no_postcopy ? { no_postcopy: node.no_postcopy } : null;
      }
      case 'instance.unreceive':
        node.copies.delete(String(args.instance));
        for (const { spec } of args.disks as { spec: { uuid: string } }[]) node.disks.delete(spec.uuid);
        return null;
      case 'instance.send':
        if (!instance || !node.guests.delete(instance.name))
          throw new NodeCallError('failed', `${String(args.instance)} does not run on ${uuid}`);
        node.sent.set(instance.uuid, Number(args.epoch));
        return {
          ...{ total_ms: 7, stood_ms: 5, sent_bytes: 1_000_000 },
          ...((args.limits as MigrationLimits).capabilities.includes(postcopy_capability)
            ? { postcopy: true }
            : {}),
          ...(node.disks_failed === true ? { differs: true } : {}),
        };
      case 'instance.send-rest':
        if (!node.sent.has(String(args.instance)))
          throw new NodeCallError('failed', `nothing of ${String(args.instance)} is left on ${uuid}`);
        return null;
      case 'instance.is-whole':
        return { whole: node.torn !== true };
      case 'instance.stay':
        if (!instance || !node.sent.delete(instance.uuid)) return null;
        if (instance.migration || instance.owner.node !== uuid || instance.owner.epoch !== args.epoch)
          throw new Error(`${instance.name} goes on on ${uuid} though it may be elsewhere`);
        node.guests.set(instance.name, Number(args.epoch));
        return null;
      case 'instance.arrive':
        if (!instance || instance.owner.node !== uuid || instance.owner.epoch !== args.epoch)
          throw new Error(`${String(args.instance)} goes on on ${uuid} and is not its own`);
        if (!node.copies.delete(instance.uuid))
          throw new NodeCallError('failed', `no copy of ${instance.name} waits on ${uuid}`);
        node.guests.set(instance.name, Number(args.epoch));
        return { disks_ms: 1 };
      case 'node.check-certificate':
        return { problem: '' };
      case 'node.certificate':
        return { given: '' };
      case 'node.flush':
        node.flushed = state.get('cluster', 'cluster')?.feature_level ?? 0;
        return true;
      case 'node.check':
        return {
          problems: node.problems ?? [],
          free_memory_mib: 4096,
          ...(args.os === 'untrusted' && { os_untrusted: true }),
        };
      case 'node.verify':
        return {
          guests: [...node.guests].map(([name, epoch]) => ({
            name,
            epoch,
            uuid: state.find('instances', `name ${name}`)[0]?.uuid ?? name,
            state: 'running',
          })),
          orphan_files: [],
          missing_disks: [],
          applied_index: state.index,
          state_hash_at: { index: 1, hash: 'aa' },
          version: '0.1.0',
          wall_time: 1_000_000 + now_ms / 1000,
          hypervisors: { fake: { available: true, reason: '' }, lxc: { available: true, reason: '' } },
          free_mib: { memory: 4096 },
        };
      case 'node.reboot':
      case 'node.oob': {
        const target = state.get('nodes', verb === 'node.reboot' ? uuid : String(args.node))!;
        if (args.boot !== null && target.boot > Number(args.boot))
          return { rebooted: true, ran: false, payload: null };
        if (args.command === 'power-status')
          return { ran: true, payload: { powered: !unpowered.has(target.uuid) } };
        if (args.command === 'health') return { ran: true, payload: health };
        if (args.command === 'power-off') unpowered.add(target.uuid);
        if (args.command === 'power-on') unpowered.delete(target.uuid);
        if (args.command === 'power-on') return { ran: true, payload: null };
        nodeOf(target.uuid).guests.clear();
        const time = 1_000_000 + now_ms / 1000;
        if (!stuck.has(target.uuid) && args.command !== 'power-off') {
          const boot = target.boot + 1;
          timers.push({
            at_ms: now_ms + 5_000,
            fn: () => apply({ type: 'node-boot', time, uuid: target.uuid, boot }),
          });
        }
        return { rebooted: false, ran: true, payload: null };
      }
      case 'node.fence-test': {
        const { boot, watchdog } = state.get('nodes', uuid)!;
        if (boot > Number(args.boot)) return null;
        if (stuck.has(uuid)) throw new NodeCallError('failed', 'the watchdog did not reset this host');
        const time = 1_000_000 + now_ms / 1000;
        const { identity, timeout_ms, time_only } = watchdog!;
        const test = { identity, timeout_ms, boot, lived_ms: timeout_ms };
        timers.push({
          at_ms: now_ms + 5_000,
          fn() {
            apply({ type: 'node-boot', time, uuid, boot: boot + 1 });
            const found = { identity, timeout_ms, time_only, test };
            apply({ type: 'node-watchdog', time, uuid, boot: boot + 1, watchdog: found });
          },
        });
        return null;
      }
      case 'snapshot.method':
      case 'snapshot.take':
      case 'snapshot.find':
      case 'snapshot.copy':
      case 'snapshot.restore':
      case 'instance.clone':
        return actOnSnapshot(state, nodes, node, verb, args);
      case 'node.restricted':
        return { output: `${String(args.command)} on ${uuid}\n` };
      case 'node.hooks': {
        const fails = failing_hooks.has(`${String(args.hook)}-${String(args.phase)}`);
        return { scripts: [{ script: 'check', problem: fails ? 'no room' : '' }] };
      }
      case 'image.fetch':
        return { format: 'qcow2', sha256: '0'.repeat(64), file_bytes: 1 << 20, disk_bytes: 64 << 20 };
      case 'instance.eject':
      case 'image.copy':
      case 'image.prune':
        return null;
      case 'os.image':
      case 'os.create':
      case 'os.rename':
        if (instance && node.guests.has(instance.name)) throw new Error(`${instance.name} uses its disks`);
        return null;
      case 'node.look-up': {
        // Names say what is found of them.
        const full_name = `${args.name === 'alias' ? 'other' : args.name}.example.org`;
        const in_use = args.probe === true && ['taken', '192.0.2.66'].includes(String(args.name));
        return args.name === 'unknown' ? null : { full_name, address: '192.0.2.77', in_use };
      }
      case 'disk.fit': {
        const { disks } = args as unknown as NodeVerbs['disk.fit']['args'];
        return { sizes_mib: disks.map(({ spec }) => Math.ceil(spec.size / 4) * 4) };
      }
      case 'lvm.report': {
        const physical = [{ name: '[unknown]', size_mib: 8, free_mib: 8, allocatable: true, missing: true }];
        return {
          groups: [{ name: 'xenvg', size_mib: 8, free_mib: 8, extent_mib: 4, physical, volumes: [] }],
          unused: [],
        };
      }
      case 'switch.check': {
        const { wanted } = args as unknown as NodeVerbs['switch.check']['args'];
        return { problem: wanted.links.includes('used') ? 'the interface is in use' : null };
      }
      case 'switch.create':
      case 'disk.tag':
      case 'lvm.allocatable':
      case 'lvm.repair':
        return null;
      case 'node.storage':
        return { size: 1000, used: 10, free: 900 };
      case 'test.secrets':
        return { found: Object.keys(args.secrets as object) };
      case 'instance.reset':
        return node.guests.has(String(args.name)) ? null : 'not-running';
      case 'test.delay':
        return null;
      default:
        return verb satisfies never;
    }
  }

  /** As with a real leader, the same guests are the same array. */
  const reported = new Map<string, LiveNode['guests']>();
  function live(uuid: string): LiveNode | undefined {
    const node = nodes.get(uuid);
    if (!node || silent.has(uuid) || evidence.has(uuid)) return undefined;
    const guests = [...node.guests].map(([name, epoch]) => ({
      name,
      uuid: state.find('instances', `name ${name}`)[0]?.uuid ?? name,
      epoch,
      ...{ state: 'running', memory_mib: 0, vcpus: 1 },
    }));
    if (!sameData(reported.get(uuid), guests)) reported.set(uuid, guests);
    return {
      boot: state.get('nodes', uuid)?.boot ?? 1,
      total_memory_mib: 8192,
      free_memory_mib: 4096,
      cpus: 4,
      total_disk_mib: 100_000,
      free_disk_mib: 50_000,
      guests: reported.get(uuid)!,
      os: ['noop'],
      levels: known_levels,
      backups: [...node.backups.keys()],
      age_ms: 100,
    };
  }

  function ports(hooks: Hooks = {}): OpsPorts {
    let proposed = 0;
    let called = 0;
    const bars = new Map<string, number>();
    barred = bars;
    const queue = createPlacementQueue({ state, engine: hooks.placement ?? direct_placement, live });
    return {
      state,
      async propose(command) {
        const fate = hooks.proposal?.(command, proposed++) ?? 'apply';
        proposals.push(command);
        await Promise.resolve();
        const unknown = () =>
          Object.assign(new Error('leadership lost'), { code: 'lost', outcome: 'unknown' });
        if (fate === 'lose') throw unknown();
        const value = apply(command);
        if (fate === 'apply-then-lose') throw unknown();
        return { index: state.index, value };
      },
      async call(uuid, key, index, verb, args, _onProgress, signal) {
        const seen: CallSeen = { node: uuid, key, verb, args: args as CallSeen['args'] };
        calls.push(seen);
        // As a real node does: a step that has ended is not acted on again.
        const step = state.get('steps', stepKey(key.job, key.op, key.step));
        if (step === undefined || (!key.undo && step.status !== 'open') || step.status === 'undone') {
          throw new NodeCallError(
            'failed',
            `late call: ${verb} for step ${key.step}, which is ${step?.status ?? 'gone'}`,
          );
        }
        if (step.node !== uuid) throw new NodeCallError('refused', `step ${key.step} is for ${step.node}`);
        if (index > state.index) throw new Error(`call at index ${index}, which is not applied yet`);
        await Promise.resolve();
        await hooks.call?.(seen, called++);
        if (signal.aborted) throw new NodeCallError('canceled', 'canceled');
        if (evidence.has(uuid))
          throw new NodeCallError('node-lost', `${state.get('nodes', uuid)?.name} is down`);
        const node = nodeOf(uuid);
        const id = JSON.stringify([key.job, key.op, key.step, key.undo]);
        if (!node.done.has(id)) node.done.set(id, act(node, uuid, verb, seen.args));
        return node.done.get(id);
      },
      async verifyNode(uuid) {
        if (evidence.has(uuid))
          throw new NodeCallError('node-lost', `${state.get('nodes', uuid)?.name} is down`);
        return act(nodeOf(uuid), uuid, 'node.verify', {}) as Awaited<ReturnType<OpsPorts['verifyNode']>>;
      },
      placement: {
        ...queue,
        report: async (ask) =>
          ask.type === 'evacuation' || ask.type === 'stranded' || ask.type === 'allocator'
            ? queue.report(ask)
            : (pretendedReport(state, ask) as never),
      },
      // Queries are the agent's: one row, which tells what was asked.
      query: async ({ form }) => [[form]],
      live: hooks.live ?? live,
      evidence: (uuid) => evidence.get(uuid) ?? null,
      barLease(uuid) {
        bars.set(uuid, (bars.get(uuid) ?? 0) + 1);
        return () => {
          const left = bars.get(uuid)! - 1;
          if (left === 0) bars.delete(uuid);
          else bars.set(uuid, left);
        };
      },
      removeMember(member) {
        if (!removed_members.includes(member)) removed_members.push(member);
        return Promise.resolve();
      },
      voters: () => state.list('nodes').map((node) => node.member),
      leader: () => node_uuid(1),
      now_ms: () => now_ms,
      wall_s: () => 1_000_000 + now_ms / 1000,
      after(delay_ms, fn) {
        const timer = { at_ms: now_ms + delay_ms, fn };
        timers.push(timer);
        return () => {
          timers = timers.filter((each) => each !== timer);
        };
      },
      uuid: () => `uuid-${++drawn}`,
      random: () => (++drawn * 0.618) % 1,
      log: () => undefined,
    };
  }

  function newNode(n: number): Node {
    return {
      ...born,
      uuid: node_uuid(n),
      tags: [],
      name: `n${n}`,
      member: n,
      peer_id: `peer${n}`,
      addresses: [`/ip4/10.0.0.${n}/tcp/1`],
      primary_ip: `10.0.0.${n}`,
      secondary_ip: `10.0.0.${n}`,
      group: 'group-1',
      offline: false,
      drained: false,
      master_candidate: true,
      master_capable: true,
      vm_capable: true,
      ndparams: {},
      boot: 1,
      health: 'member',
      health_since: 1,
      health_reason: '',
    };
  }

  const cluster: Cluster = {
    ...born,
    uuid: 'cluster-1',
    tags: [],
    cluster_name: 'test',
    master_ip: '',
    master_netdev: '',
    master_netmask: 32,
    use_external_mip_script: false,
    primary_ip_family: 2,
    mac_prefix: 'aa:00:00',
    enabled_hypervisors: ['fake', 'lxc'],
    enabled_disk_templates: ['sharedfile', 'file', 'diskless', 'mirror'],
    hvparams: {},
    os_hvp: {},
    beparams: {},
    nicparams: {},
    ndparams: {},
    diskparams: {},
    ipolicy: loose_ipolicy,
    osparams: {},
    candidate_pool_size: 5,
    max_running_jobs: 20,
    file_storage_dir: '/srv/file',
    shared_file_storage_dir: '/srv/shared',
    ha: default_ha,
    generation: 0,
    feature_level: known_levels.newest,
  };
  const group: NodeGroup = {
    ...born,
    uuid: 'group-1',
    tags: [],
    name: 'default',
    alloc_policy: 'preferred',
    ndparams: {},
    diskparams: {},
  };
  apply({ type: 'cluster-init', time: 1, cluster, group, node: newNode(1) });
  for (let n = 2; n <= node_count; n++) {
    const { uuid, name, peer_id, addresses, primary_ip } = newNode(n);
    const secret_hash = 'a'.repeat(64);
    apply({
      type: 'token-add',
      time: 1,
      id: `t${n}`,
      secret_hash,
      expires: 1e9,
      group: 'group-1',
      master_capable: true,
      vm_capable: true,
    });
    apply({
      type: 'node-join',
      time: 1,
      token: `t${n}`,
      secret_hash,
      peer_id,
      uuid,
      name,
      addresses,
      primary_ip,
      boot: 1,
    });
  }
  for (const node of state.list('nodes'))
    nodes.set(node.uuid, {
      guests: new Map(),
      disks: new Set(),
      plugged: new Set(),
      copied: new Set(),
      backups: new Map(),
      copies: new Map(),
      sent: new Map(),
      foreign_volumes: new Set(),
      done: new Map(),
    });

  const world: FakeWorld = {
    state,
    nodes,
    calls,
    proposals,
    removed_members,
    evidence,
    silent,
    stuck,
    failing_hooks,
    ports,
    apply,
    submit(...jobs) {
      const request = jobs.map((ops) => ({ ops, priority: 0, depends: [], reason: [] }));
      return apply({
        type: 'job-submit',
        time: 1,
        request_id: `r${++requests}`,
        jobs: request,
      }) as readonly number[];
    },
    submitWith({ priority = 0, depends = [] }, ...ops) {
      const request_id = `r${++requests}`;
      return (
        apply({
          type: 'job-submit',
          time: 1,
          request_id,
          jobs: [{ ops, priority, depends, reason: [] }],
        }) as readonly number[]
      )[0]!;
    },
    get barred() {
      return barred;
    },
    job: (id) => state.get('jobs', jobKey(id))!,
    advance(ms) {
      const until_ms = now_ms + ms;
      for (;;) {
        const next = timers.filter((timer) => timer.at_ms <= until_ms).sort((a, b) => a.at_ms - b.at_ms)[0];
        if (!next) break;
        timers = timers.filter((timer) => timer !== next);
        now_ms = next.at_ms;
        next.fn();
      }
      now_ms = until_ms;
      // As time passes nodes report.
      for (const handler of handlers) handler();
    },
    onApplied: (handler) => {
      handlers.push(handler);
    },
    addInstance(name, { node = node_uuid(1), template = 'sharedfile', up = true, hypervisor = 'fake' } = {}) {
      const uuid = `inst-${name}`;
      const disk = `disk-${name}`;
      const disks = template === 'diskless' ? [] : [disk];
      const second = isReplicated(template) ? node_uuid(2) : null;
      if (usesDrbd(template)) enableDrbd(world);
      const port = 11_000 + state.count('disks');
      apply({
        type: 'instance-add',
        time: 1,
        boot: 1,
        instance: {
          uuid,
          tags: [],
          name,
          primary_node: node,
          os: 'noop',
          hypervisor,
          hvparams: {},
          beparams: {},
          osparams: {},
          admin_state: up ? 'up' : 'down',
          admin_state_source: 'admin',
          disk_template: template,
          disks,
          nics: [],
        },
        disks: disks.map((id) => ({
          ...(second === null
            ? {}
            : { mirror: { nodes: [node, second], epoch: 1, in_sync: [node], since: 1 } }),
          uuid: id,
          name: null,
          dev_type: template,
          size: 128,
          mode: 'rw',
          logical_id: usesDrbd(template)
            ? [node, second!, port, port, port, 'secret']
            : ['loop', `/srv/${name}/${id}`],
          iv_name: 'disk/0',
          instance: uuid,
        })),
      });
      for (const id of disks) for (const on of [node, second]) if (on !== null) nodes.get(on)!.disks.add(id);
      for (const id of second === null ? [] : disks)
        apply({ type: 'mirror-in-sync', time: 1, uuid, if_epoch: 1, disk: id, if_disk_epoch: 1 });
      if (up) nodes.get(node)!.guests.set(name, 1);
      if (up) for (const id of disks) nodes.get(node)!.plugged.add(id);
      return uuid;
    },
  };
  return world;
}

/**
 * What no finished job may leave behind: steps, locks, bars, guests or disks that the configuration does not know, and
 * what the configuration wants and nobody has. Answers the complaints.
 */
export function leftovers(world: FakeWorld): readonly string[] {
  const { state } = world;
  const found: string[] = [];
  const unfinished = state.list('jobs').filter((job) => job.end_timestamp === null);
  for (const job of unfinished) found.push(`job ${job.id} is ${job.status}`);
  for (const step of state.list('steps'))
    found.push(`step ${step.job}/${step.op}/${step.step} ${step.name} is left`);
  for (const job of state.list('jobs')) if (job.locks.length > 0) found.push(`job ${job.id} holds locks`);
  for (const uuid of world.barred.keys()) found.push(`node ${uuid} is still barred from leases`);
  const instances = new Map(state.list('instances').map((instance) => [instance.name, instance]));
  const disks = new Set(state.list('disks').map((disk) => disk.uuid));
  for (const [uuid, node] of world.nodes) {
    if (world.evidence.has(uuid)) continue;
    for (const [name, epoch] of node.guests) {
      const instance = instances.get(name);
      if (!instance) found.push(`guest ${name} is left on ${uuid}`);
      else if (instance.owner.node !== uuid || instance.owner.epoch !== epoch)
        found.push(
          `guest ${name} runs on ${uuid} epoch ${epoch}, owned by ${instance.owner.node} epoch ${instance.owner.epoch}`,
        );
      else if (instance.admin_state !== 'up') found.push(`guest ${name} runs though ${instance.admin_state}`);
    }
    for (const copy of node.copies.keys()) found.push(`a copy of ${copy} waits on ${uuid}`);
    for (const guest of node.sent.keys()) found.push(`${guest} stands still on ${uuid}`);
    const volumes = snapshotVolumesOn(state, uuid);
    for (const disk of node.disks)
      if (!disks.has(disk) && !volumes.includes(disk)) found.push(`disk ${disk} is left on ${uuid}`);
  }
  const present = new Set(
    [...world.nodes.values()].flatMap((node) => [...node.disks, ...node.foreign_volumes]),
  );
  for (const disk of disks)
    if (!present.has(disk)) found.push(`disk ${disk} is in the configuration and nowhere else`);
  return found;
}

export function enableDrbd(world: FakeWorld): void {
  const before = world.state.get('cluster', 'cluster')!.enabled_disk_templates;
  const enabled_disk_templates = [...new Set([...before, 'plain', 'drbd'])];
  const changes = { drbd_enabled: true, volume_group_name: 'xenvg', enabled_disk_templates };
  world.apply({ type: 'cluster-set', time: 1, changes });
}
