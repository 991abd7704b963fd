/** The walk's operations that export instances to a node and import them again. */
import { judgeNewVolumes, sourceOf } from '../checks/copies.ts';
import { type Export, type Instance, savedOf } from '../model.ts';
import type { Volume } from '../site.ts';
import type { Operation, Walk } from '../walk.ts';
import { placement } from './choices.ts';
import { createAndStart, remove } from './instances.ts';

const max_exports = 2;

async function volumesOf({ site }: Walk, name: string): Promise<readonly Volume[]> {
  return (await site.volumes()).filter(
    (volume) => volume.kind === 'export' && volume.name.startsWith(`${name}/`),
  );
}

export async function exportTo(walk: Walk, instance: Instance, node: string, manner: object): Promise<void> {
  const { model, site } = walk;
  const { name } = instance;
  const source = sourceOf(instance);
  const op = { OP_ID: 'OP_BACKUP_EXPORT', instance_name: name, target_node: node, shutdown_timeout: 0 };
  const has_succeeded = await walk.job({ ...op, ...manner });
  const volumes = (await volumesOf(walk, name)).filter((volume) => volume.node === node);
  const earlier = model.exports.find((each) => each.name === name && each.node === node);
  if (!has_succeeded) {
    // The earlier export stays until the new one is complete. The new one may be complete even though the job
    // has failed.
    const found = await site.read(volumes);
    const isEarlier = (bytes: Buffer): boolean =>
      earlier?.parts.some(({ content }) => content.bytes!.equals(bytes)) ?? false;
    if (found.every(isEarlier)) {
      if (earlier !== undefined) earlier.saved = undefined;
      return;
    }
  }
  const parts = await judgeNewVolumes(walk, source, volumes, `the export of ${name}`);
  const saved = savedOf(instance, source.disks);
  model.exports = [...model.exports.filter((each) => each !== earlier), { node, name, parts, saved }];
}

function importAs(walk: Walk, source: Export, name: string): Promise<void> {
  const op = {
    OP_ID: 'OP_INSTANCE_CREATE',
    instance_name: name,
    mode: 'import',
    disks: [],
    nics: [],
    src_node: source.node,
    src_path: source.name,
    start: false,
    ...placement(walk),
  };
  const contents = source.parts.map(({ content }) => content);
  return createAndStart(walk, { name, op, contents }, { saved: walk.model.replacedBy(name, source) });
}

export const exports: readonly Operation[] = [
  {
    name: 'export',
    weight: 6,
    opcodes: ['OP_BACKUP_EXPORT'],
    run(walk) {
      const { dice, model, site } = walk;
      const replaced = model.exports.filter(({ name }) => model.named(name));
      const { name, node } =
        model.exports.length < max_exports
          ? { name: dice.pick(model.instances).name, node: dice.pick(site.nodes) }
          : dice.pick(replaced);
      const manner = dice.pick([{ shutdown: false }, { shutdown: false }, {}, { long_sleep: true }]);
      return exportTo(walk, model.named(name)!, node, manner);
    },
  },
  {
    name: 'import',
    weight: 4,
    opcodes: ['OP_INSTANCE_CREATE'],
    run: (walk) => importAs(walk, walk.dice.pick(walk.model.exports), walk.dice.pick(walk.model.new_names)),
  },
  {
    name: 'remove-and-import',
    weight: 3,
    opcodes: ['OP_INSTANCE_CREATE'],
    async run(walk) {
      const source = walk.dice.pick(walk.model.exports.filter(({ name }) => walk.model.named(name)));
      if (await remove(walk, walk.model.named(source.name)!)) await importAs(walk, source, source.name);
    },
  },
  {
    name: 'remove-export',
    weight: 2,
    opcodes: ['OP_BACKUP_REMOVE'],
    async run(walk) {
      const { name } = walk.dice.pick(walk.model.exports);
      const op = { OP_ID: 'OP_BACKUP_REMOVE', instance_name: name };
      // The job succeeds even if it had to skip an unreachable node, so after a fault it may have to be
      // repeated.
      const had_fault = walk.fault !== null;
      if (had_fault) await walk.job(op);
      if (had_fault && (await volumesOf(walk, name)).length > 0) await walk.allHealthy();
      if (!had_fault || (await volumesOf(walk, name)).length > 0) await walk.job(op, { repeat: true });
      walk.model.exports = walk.model.exports.filter((each) => each.name !== name);
    },
  },
];
