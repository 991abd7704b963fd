/** Snapshots and clones. */
import { judgeNewCopy, judgeNewVolumes, type Source, sourceOf, storedCopies } from '../checks/copies.ts';
import { replicasOf } from '../checks/disks.ts';
import { grown, sizeOf } from '../content.ts';
import type { Instance, Snapshot } from '../model.ts';
import type { Operation, Walk } from '../walk.ts';
import { placement } from './choices.ts';
import { createAndStart } from './instances.ts';
import { checkAndStart, whileStopped } from './power.ts';

const snapshot_names = ['one', 'two'];

const isListed = ({ view }: Walk, instance: Instance, name: string): boolean =>
  view.snapshot.some((row) => row.instance === instance.name && row.name === name);

function anySnapshot({ dice, model }: Walk): { readonly instance: Instance; readonly snapshot: Snapshot } {
  return dice.pick(
    model.instances.flatMap((instance) => instance.snapshots.map((snapshot) => ({ instance, snapshot }))),
  );
}

/**
 * A snapshot that was taken while the secondary node was down is copied there on request, as the manual says.
 */
async function completeCopies(walk: Walk, instance: Instance, name: string): Promise<void> {
  const holders = () =>
    walk.view.snapshot.find((row) => row.instance === instance.name && row.name === name)!.nodes;
  const isComplete = (): boolean => walk.row(instance).snodes.every((node) => holders().includes(node));
  if (isComplete()) return;
  await walk.allHealthy();
  const op = { OP_ID: 'OP_INSTANCE_REPLACE_DISKS', instance_name: instance.name, mode: 'replace_auto' };
  await walk.job(op, { happened: isComplete, repeat: true });
}

export async function takeSnapshot(walk: Walk, instance: Instance): Promise<void> {
  const has_fault = walk.fault !== null;
  const name = walk.dice.pick(snapshot_names.filter((each) => !isListed(walk, instance, each)));
  const source = sourceOf(instance);
  const known = storedCopies(walk).map((copy) => copy.name);
  const op = { OP_ID: 'OP_SNAPSHOT_CREATE', instance_name: instance.name, snapshot_name: name };
  if (!(await walk.job(op, { happened: () => isListed(walk, instance, name) }))) return;
  const [node = null] = walk.view.snapshot.find(
    (row) => row.instance === instance.name && row.name === name,
  )!.nodes;
  const volumes = (await walk.site.volumes()).filter(
    (volume) => volume.kind === 'snapshot' && volume.node === node && !known.includes(volume.name),
  );
  const parts = await judgeNewVolumes(walk, source, volumes, `snapshot ${name} of ${instance.name}`);
  instance.snapshots.push({ name, parts });
  if (has_fault) await completeCopies(walk, instance, name);
}

async function removeSnapshot(walk: Walk, instance: Instance, snapshot: Snapshot): Promise<void> {
  const op = { OP_ID: 'OP_SNAPSHOT_REMOVE', instance_name: instance.name, snapshot_name: snapshot.name };
  if (await walk.job(op, { happened: () => !isListed(walk, instance, snapshot.name) }))
    instance.snapshots = instance.snapshots.filter((each) => each !== snapshot);
}

/**
 * Prepares an operation that is not allowed with snapshots. The snapshots are sometimes kept, to test that
 * the operation is refused.
 */
export async function usuallyRemoveSnapshots(walk: Walk, instance: Instance): Promise<void> {
  if (walk.dice.chance(0.3)) return;
  for (const snapshot of instance.snapshots)
    await walk.calmly(() => removeSnapshot(walk, instance, snapshot));
}

/** Checks the contents of a new clone, and adds it to the model. */
export async function addClone(walk: Walk, source: Source, name: string): Promise<Instance> {
  const [primary] = replicasOf(walk, { name }, await walk.site.volumes());
  const contents = await judgeNewCopy(
    walk,
    source,
    await walk.site.read(primary!.volumes),
    `the clone ${name}`,
  );
  return walk.model.add(name, contents);
}

export const snapshots: readonly Operation[] = [
  {
    name: 'snapshot',
    weight: 8,
    opcodes: ['OP_SNAPSHOT_CREATE'],
    run: (walk) => takeSnapshot(walk, walk.dice.pick(walk.model.instances)),
  },
  {
    name: 'rollback',
    weight: 6,
    opcodes: ['OP_SNAPSHOT_ROLLBACK'],
    run(walk) {
      const { instance, snapshot } = anySnapshot(walk);
      const op = {
        OP_ID: 'OP_SNAPSHOT_ROLLBACK',
        instance_name: instance.name,
        snapshot_name: snapshot.name,
      };
      return whileStopped(walk, instance, async (refusal) => {
        if (!(await walk.job(op, { refusal, repeat: true }))) return;
        for (const { disk, content } of snapshot.parts) disk.content = grown(content, sizeOf(disk.content));
      });
    },
  },
  {
    name: 'remove-snapshot',
    weight: 6,
    opcodes: ['OP_SNAPSHOT_REMOVE'],
    run(walk) {
      const { instance, snapshot } = anySnapshot(walk);
      return removeSnapshot(walk, instance, snapshot);
    },
  },
  {
    name: 'clone',
    weight: 6,
    opcodes: ['OP_INSTANCE_CLONE'],
    async run(walk) {
      const source = sourceOf(walk.dice.pick(walk.model.instances));
      const name = walk.dice.pick(walk.model.new_names);
      const op = {
        OP_ID: 'OP_INSTANCE_CLONE',
        instance_name: source.instance.name,
        new_name: name,
        start: false,
      };
      if (!(await walk.job({ ...op, ...placement(walk) }, { happened: () => walk.has(name) }))) return;
      await checkAndStart(walk, await addClone(walk, source, name));
    },
  },
  {
    name: 'clone-snapshot',
    weight: 3,
    opcodes: ['OP_INSTANCE_CLONE'],
    run(walk) {
      const { instance, snapshot } = anySnapshot(walk);
      const name = walk.dice.pick(walk.model.new_names);
      const op = {
        OP_ID: 'OP_INSTANCE_CLONE',
        instance_name: instance.name,
        snapshot_name: snapshot.name,
        new_name: name,
        start: false,
        ...placement(walk),
      };
      return createAndStart(walk, { name, op, contents: snapshot.parts.map(({ content }) => content) });
    },
  },
];
