/** Installing, renaming and removing instances, and the image catalog. */
import { join } from 'node:path';
import { newest_profile } from '../../../src/config/hypervisors/kvm-profile.ts';
import {
  cloud_init_params,
  os_image_param,
  os_iso_param,
} from '../../../src/config/instances/os-parameters.ts';
import type { OpInput } from '../../../src/config/model.ts';
import { checkInstance } from '../checks/disks.ts';
import { blank, type Content, fresh, installed, sizeOf } from '../content.ts';
import { reinstallOn } from '../machine.ts';
import { type ImageName, image_names, os_name } from '../media.ts';
import type { Heritage, Instance } from '../model.ts';
import type { Operation, Walk } from '../walk.ts';
import { diskRequest, most_nics, nic_request, placement } from './choices.ts';
import { checkAndStart, start, whileStopped } from './power.ts';

export function addImage(walk: Walk, image_name: ImageName): Promise<boolean> {
  const source = join(walk.site.media_dir, image_name);
  return walk.job(
    { OP_ID: 'OP_IMAGE_ADD', image_name, source, node_name: walk.dice.pick(walk.site.nodes) },
    { happened: () => walk.view.image.some(({ name }) => name === image_name) },
  );
}

const diskImages = ({ model }: Walk): readonly ImageName[] =>
  image_names.filter((name) => name !== 'iso' && model.images.has(name));

interface Plan {
  readonly name: string;
  readonly op: OpInput;
  readonly contents: readonly Content[];
}

/** Most guests have the hardware profile. It gives mirrored disks no I/O threads, so some ask for them. */
const hardware = [
  {},
  { hardware_profile: newest_profile },
  { hardware_profile: newest_profile },
  { hardware_profile: newest_profile },
  { hardware_profile: newest_profile, disk_iothreads: 1 },
  { hardware_profile: newest_profile, disk_iothreads: 2 },
];

/** With `network`, the volume has the present format of the network data, and otherwise that of level 3. */
const cloud_init = [
  {},
  { [cloud_init_params.enabled]: 'yes' },
  { [cloud_init_params.enabled]: 'yes', [cloud_init_params.network]: 'every-boot' },
];

export function plan(
  walk: Walk,
  data: Buffer,
  params: Readonly<Record<string, unknown>>,
  names: readonly string[] = walk.model.new_names,
): Plan {
  const { dice, site } = walk;
  const name = dice.pick(names);
  const sizes = Array.from({ length: Math.min(site.most_disks, dice.pick([1, 2, 2, 2, 3])) }, () =>
    dice.pick(site.sizes),
  );
  const chosen: Readonly<Record<string, unknown>> = { ...placement(walk), ...params };
  const op = {
    OP_ID: 'OP_INSTANCE_CREATE',
    instance_name: name,
    mode: 'create',
    start: false,
    disks: sizes.map((size) => diskRequest(walk, String(chosen['disk_template']), size)),
    nics: Array(dice.pick([0, 0, 2, most_nics])).fill(nic_request),
    beparams: { memory: 16 },
    ...chosen,
    osparams: { ...dice.pick(cloud_init), ...(params['osparams'] as object | undefined) },
    hvparams: { ...dice.pick(hardware), ...(params['hvparams'] as object | undefined) },
  };
  return { name, op, contents: sizes.map((size, at) => (at === 0 ? fresh(data, size) : blank(size))) };
}

/** Runs a job that creates a stopped instance, and adds it to the model. */
export async function create(
  walk: Walk,
  { name, op, contents }: Plan,
  heritage?: Heritage,
): Promise<Instance | null> {
  return (await walk.job(op, { happened: () => walk.has(name) }))
    ? walk.model.add(name, contents, heritage)
    : null;
}

export async function createAndStart(walk: Walk, planned: Plan, heritage?: Heritage): Promise<void> {
  const instance = await create(walk, planned, heritage);
  if (instance !== null) await checkAndStart(walk, instance);
}

export async function remove(walk: Walk, instance: Instance): Promise<boolean> {
  const op = { OP_ID: 'OP_INSTANCE_REMOVE', instance_name: instance.name, shutdown_timeout: 0 };
  const is_removed = await walk.job(op, { happened: () => !walk.has(instance.name), repeat: true });
  if (is_removed) walk.model.instances = walk.model.instances.filter((each) => each !== instance);
  return is_removed;
}

export const instances: readonly Operation[] = [
  {
    name: 'create-from-os',
    weight: 3,
    opcodes: ['OP_INSTANCE_CREATE'],
    run: (walk) => createAndStart(walk, plan(walk, walk.installs.os, { os_type: os_name })),
  },
  {
    name: 'create-from-image',
    weight: 8,
    opcodes: ['OP_INSTANCE_CREATE'],
    run(walk) {
      const image = walk.dice.pick(diskImages(walk));
      return createAndStart(
        walk,
        plan(walk, walk.installs[image], { osparams: { [os_image_param]: image } }),
      );
    },
  },
  {
    name: 'create-appliance',
    weight: 1,
    opcodes: ['OP_INSTANCE_CREATE'],
    run(walk) {
      const image = walk.dice.pick(diskImages(walk));
      const planned = plan(walk, walk.installs[image], { no_install: true });
      const skein_disk_images = planned.contents.map((_, at) => (at === 0 ? image : ''));
      return createAndStart(walk, { ...planned, op: { ...planned.op, skein_disk_images } });
    },
  },
  {
    name: 'create-from-iso',
    weight: 2,
    opcodes: ['OP_INSTANCE_CREATE', 'OP_INSTANCE_EJECT'],
    async run(walk) {
      const iso = walk.dice.pick([...walk.model.images].filter((name) => name === 'iso'));
      const params = {
        no_install: true,
        osparams: { [os_iso_param]: iso },
        hvparams: { boot_order: 'disk,cdrom' },
      };
      const instance = await create(walk, plan(walk, Buffer.alloc(0), params));
      if (instance === null) return;
      await checkInstance(walk, instance);
      const first = instance.disks[0]!;
      first.content = fresh(walk.installs.iso, sizeOf(first.content));
      await start(walk, instance);
      if (!instance.is_running) return void (await remove(walk, instance));
      await checkInstance(walk, instance);
      if (walk.dice.chance(0.5)) await walk.job({ OP_ID: 'OP_INSTANCE_EJECT', instance_name: instance.name });
    },
  },
  {
    name: 'create-in-batch',
    weight: 1,
    opcodes: ['OP_INSTANCE_MULTI_ALLOC'],
    async run(walk) {
      const planned = plan(walk, walk.installs.os, { os_type: os_name });
      // Run without a fault. This job ends before the creation job that it submits, so its success would not
      // guarantee an instance.
      walk.fault = null;
      await walk.allHealthy();
      await createAndStart(walk, {
        ...planned,
        op: { OP_ID: 'OP_INSTANCE_MULTI_ALLOC', instances: [planned.op] },
      });
    },
  },
  {
    name: 'reinstall',
    weight: 2,
    opcodes: ['OP_INSTANCE_REINSTALL'],
    run(walk) {
      const instance = walk.dice.pick(walk.model.instances);
      const image = walk.dice.pick([...diskImages(walk), null]);
      const op = {
        OP_ID: 'OP_INSTANCE_REINSTALL',
        instance_name: instance.name,
        osparams: { [os_image_param]: image ?? '' },
        os_type: image === null ? os_name : null,
      };
      return whileStopped(walk, instance, async (refusal) => {
        if (!(await walk.job(op, { refusal, repeat: true }))) return;
        reinstallOn(instance.disks.map(({ device }) => device));
        const first = instance.disks[0]!;
        if (image !== null) first.content = installed(first.content, walk.installs[image]);
        if (walk.row(instance).os !== '') first.content = installed(first.content, walk.installs.os);
      });
    },
  },
  {
    name: 'rename',
    weight: 4,
    opcodes: ['OP_INSTANCE_RENAME'],
    run(walk) {
      const instance = walk.dice.pick(walk.model.instances);
      const new_name = walk.dice.pick(walk.model.unused_names);
      const op = { OP_ID: 'OP_INSTANCE_RENAME', instance_name: instance.name, new_name };
      return whileStopped(walk, instance, async (refusal) => {
        const unchecked = { ...op, name_check: false, ip_check: false };
        if (!(await walk.job(unchecked, { refusal, happened: () => walk.has(new_name) }))) return;
        instance.former_names.push(instance.name);
        instance.name = new_name;
      });
    },
  },
  {
    name: 'remove',
    weight: 9,
    opcodes: ['OP_INSTANCE_REMOVE'],
    async run(walk) {
      const { instances: all } = walk.model;
      await remove(walk, walk.dice.pick(all.length > 1 ? all : []));
    },
  },
  {
    name: 'add-image',
    weight: 4,
    opcodes: ['OP_IMAGE_ADD'],
    async run(walk) {
      const name = walk.dice.pick(image_names.filter((each) => !walk.model.images.has(each)));
      if (await addImage(walk, name)) walk.model.images.add(name);
    },
  },
  {
    name: 'remove-image',
    weight: 2,
    opcodes: ['OP_IMAGE_REMOVE'],
    async run(walk) {
      const image_name = walk.dice.pick([...walk.model.images]);
      const happened = (): boolean => !walk.view.image.some(({ name }) => name === image_name);
      if (await walk.job({ OP_ID: 'OP_IMAGE_REMOVE', image_name }, { happened, excuse: /eject/ }))
        walk.model.images.delete(image_name);
    },
  },
];
