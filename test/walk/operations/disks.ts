/** Adding, growing, removing, detaching, converting and re-creating disks. */
import { isReplicated } from '../../../src/config/disk-templates.ts';
import type { OpInput } from '../../../src/config/model.ts';
import { volumeOf } from '../checks/disks.ts';
import { blank, grown, sizeOf } from '../content.ts';
import { type Disk, diskWith, type Instance, noteLiveChange } from '../model.ts';
import type { Operation, Walk } from '../walk.ts';
import { diskRequest, instanceWith, isLocal, otherNode, poolsFor } from './choices.ts';
import { whileStopped } from './power.ts';
import { usuallyRemoveSnapshots } from './snapshots.ts';

export const modify = ({ name }: Instance, params: object): OpInput => ({
  OP_ID: 'OP_INSTANCE_SET_PARAMS',
  instance_name: name,
  ...params,
});

export const hasDisks = (walk: Walk, instance: Instance, count: number) => (): boolean =>
  walk.row(instance)['disk.uuids'].length === count;

export const withFreeSlot = ({ model, site }: Walk): readonly Instance[] =>
  model.instances.filter(({ disks }) => disks.length < site.most_disks);

/** Picks any disk except an instance's first, which holds the guest's code and must stay. */
function dataDisk(walk: Walk, among = walk.model.instances): { instance: Instance; disk: Disk; at: number } {
  return walk.dice.pick(
    among.flatMap((instance) => instance.disks.map((disk, at) => ({ instance, disk, at })).slice(1)),
  );
}

const isInSnapshot = ({ snapshots }: Instance, disk: Disk): boolean =>
  snapshots.some(({ parts }) => parts.some((part) => part.disk === disk));

/** Picks the position of a new disk, which is anywhere after the first. */
const positionIn = ({ dice }: Walk, { disks }: Instance): number => 1 + dice.pick([...disks.keys()]);

export async function addDisk(walk: Walk, instance: Instance, params: object): Promise<boolean> {
  const size = walk.dice.pick(walk.site.sizes);
  const request = diskRequest(walk, walk.row(instance).disk_template, size);
  const at = positionIn(walk, instance);
  const op = modify(instance, { disks: [['add', at, request]], ...params });
  noteLiveChange(instance);
  if (!(await walk.job(op, { happened: hasDisks(walk, instance, instance.disks.length + 1) }))) return false;
  const content = instance.is_running ? { ...blank(size), bytes: null } : blank(size);
  instance.disks.splice(at, 0, { ...diskWith(content), is_idle: instance.is_running });
  return true;
}

/**
 * Removes or detaches a disk. The guest is stopped first, because it does not release a disk for
 * hot-unplugging.
 */
function takeDisk(walk: Walk, verb: 'remove' | 'detach'): Promise<void> {
  const { instance, disk, at } = dataDisk(walk);
  return whileStopped(walk, instance, async () => {
    if (instance.is_running) return;
    const refusal = isInSnapshot(instance, disk) && /snapshot/;
    const happened = hasDisks(walk, instance, instance.disks.length - 1);
    if (!(await walk.job(modify(instance, { disks: [[verb, at, {}]] }), { refusal, happened }))) return;
    instance.disks.splice(at, 1);
    if (verb === 'remove') return;
    const row = walk.view.disk.find(({ detached, uuid }) => detached && !walk.model.detached.has(uuid));
    walk.model.detached.set(row?.uuid ?? 'that is not listed', disk);
  });
}

export const disks: readonly Operation[] = [
  {
    name: 'add-disk',
    weight: 4,
    opcodes: ['OP_INSTANCE_SET_PARAMS'],
    run: async (walk) => void (await addDisk(walk, walk.dice.pick(withFreeSlot(walk)), { hotplug: true })),
  },
  {
    name: 'remove-disk',
    weight: 2,
    opcodes: ['OP_INSTANCE_SET_PARAMS'],
    run: (walk) => takeDisk(walk, 'remove'),
  },
  {
    name: 'detach-disk',
    weight: 2,
    opcodes: ['OP_INSTANCE_SET_PARAMS'],
    run: (walk) => takeDisk(walk, walk.model.detached.size < 2 ? 'detach' : 'remove'),
  },
  {
    name: 'attach-disk',
    weight: 8,
    opcodes: ['OP_INSTANCE_SET_PARAMS'],
    run(walk) {
      const pairs = walk.view.disk
        .filter(({ detached }) => detached)
        .flatMap((disk) =>
          withFreeSlot(walk).map((instance) => ({ disk, instance, row: walk.row(instance) })),
        )
        .filter(({ disk, row }) => disk.dev_type === row.disk_template.replace('mirror', 'file'))
        .filter(({ disk, row }) => row.project === '' || row.project === disk.project)
        .filter(({ disk, row }) => !isLocal(disk.dev_type) || disk.node === row.pnode);
      const { disk, instance } = walk.dice.pick(pairs);
      return whileStopped(walk, instance, async () => {
        const refusal = instance.is_running && isReplicated(walk.row(instance).disk_template) && /stop/;
        const at = positionIn(walk, instance);
        const op = modify(instance, { disks: [['attach', at, { uuid: disk.uuid }]] });
        noteLiveChange(instance);
        if (!(await walk.job(op, { refusal, happened: hasDisks(walk, instance, instance.disks.length + 1) })))
          return;
        const { content, device } = walk.model.detached.get(disk.uuid)!;
        walk.model.detached.delete(disk.uuid);
        instance.disks.splice(at, 0, {
          content: instance.is_running ? { ...content, bytes: null } : content,
          device: { ...device, slot: undefined, installed_at: undefined },
          is_idle: instance.is_running,
        });
      });
    },
  },
  {
    name: 'remove-detached-disk',
    weight: 1,
    opcodes: ['OP_DISK_REMOVE'],
    async run(walk) {
      const disk = walk.dice.pick([...walk.model.detached.keys()]);
      const happened = (): boolean => !walk.view.disk.some(({ uuid }) => uuid === disk);
      if (await walk.job({ OP_ID: 'OP_DISK_REMOVE', disk }, { happened })) walk.model.detached.delete(disk);
    },
  },
  {
    name: 'grow-disk',
    weight: 4,
    opcodes: ['OP_INSTANCE_GROW_DISK'],
    async run(walk) {
      const instance = walk.dice.pick(walk.model.instances);
      const [at, disk] = walk.dice.pick([...instance.disks.entries()]);
      const amount = sizeOf(disk.content) + 1;
      const op = {
        OP_ID: 'OP_INSTANCE_GROW_DISK',
        instance_name: instance.name,
        disk: at,
        amount,
        absolute: true,
      };
      const excuse = /remove the snapshots first/;
      if (await walk.job(op, { excuse, repeat: true })) disk.content = grown(disk.content, amount);
    },
  },
  {
    name: 'convert',
    weight: 6,
    opcodes: ['OP_INSTANCE_SET_PARAMS'],
    async run(walk) {
      const instance = walk.dice.pick(walk.model.instances);
      const { disk_template: old, pnode } = walk.row(instance);
      const disk_template = walk.dice.pick(walk.site.templates.filter((template) => template !== old));
      const op = modify(instance, {
        disk_template,
        ...(isReplicated(disk_template) && { remote_node: otherNode(walk, pnode) }),
      });
      await usuallyRemoveSnapshots(walk, instance);
      if (instance.is_running && isLocal(old)) instance.was_converted_live = true;
      const convert = async (if_running: RegExp | false): Promise<void> => {
        const refusal = instance.snapshots.length > 0 ? /snapshot|running|stop/ : if_running;
        await walk.job(op, { refusal, happened: () => walk.row(instance).disk_template === disk_template });
        const possible = poolsFor(walk.site, walk.row(instance).disk_template);
        for (const disk of instance.disks) if (!possible.includes(disk.pool ?? '')) delete disk.pool;
      };
      await ([old, disk_template].some(isReplicated) && !(isLocal(old) && disk_template === 'mirror')
        ? whileStopped(walk, instance, convert)
        : convert(false));
    },
  },
  {
    name: 'recreate-disk',
    weight: 1,
    opcodes: ['OP_INSTANCE_RECREATE_DISKS'],
    run(walk) {
      const plain = walk.model.instances.filter(({ snapshots }) => snapshots.length === 0);
      const { instance, disk, at } = dataDisk(walk, [
        instanceWith(walk, (each) => !isReplicated(each), plain),
      ]);
      return whileStopped(walk, instance, async (refusal) => {
        const row = walk.row(instance);
        if (!refusal) {
          walk.fault = null;
          await walk.allHealthy();
          await walk.site.destroy(volumeOf(await walk.site.volumes(), row['disk.uuids'][at]!, row.pnode));
        }
        const op = { OP_ID: 'OP_INSTANCE_RECREATE_DISKS', instance_name: instance.name };
        if (await walk.job(op, { refusal, repeat: true })) disk.content = blank(sizeOf(disk.content));
      });
    },
  },
  {
    name: 'activate-disks',
    weight: 1,
    opcodes: ['OP_INSTANCE_ACTIVATE_DISKS', 'OP_INSTANCE_DEACTIVATE_DISKS'],
    async run(walk) {
      const { name: instance_name, is_running } = walk.dice.pick(walk.model.instances);
      await walk.job({ OP_ID: 'OP_INSTANCE_ACTIVATE_DISKS', instance_name });
      const refusal = is_running && /running|stop/;
      await walk.job({ OP_ID: 'OP_INSTANCE_DEACTIVATE_DISKS', instance_name }, { refusal });
    },
  },
  {
    name: 'repair-disk-sizes',
    weight: 1,
    opcodes: ['OP_CLUSTER_REPAIR_DISK_SIZES'],
    run: async (walk) => void (await walk.job({ OP_ID: 'OP_CLUSTER_REPAIR_DISK_SIZES' })),
  },
];
