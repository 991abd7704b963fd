/** Compares the disks of instances with the model, on every node that has a current replica. */
import assert from 'node:assert/strict';
import { eventually } from '../cluster.ts';
import { assertOneInstant, judgeLive, judgeReplicas, judgeStill, sizeOf } from '../content.ts';
import { type Head, headOf, sector_bytes } from '../guest.ts';
import { contentsOf, type Instance } from '../model.ts';
import type { Volume } from '../site.ts';
import type { Walk } from '../walk.ts';

export function volumeOf(all: readonly Volume[], uuid: string, node: string | null): Volume {
  const found = all.find(
    (volume) => volume.kind === 'disk' && volume.name.includes(uuid) && (volume.node ?? node) === node,
  );
  return found ?? assert.fail(`disk ${uuid} has no volume on ${node}`);
}

interface Replica {
  readonly node: string;
  readonly volumes: readonly Volume[];
}

/** Returns the volumes on each node that has a current replica. The primary comes first. */
export function replicasOf(
  walk: Walk,
  instance: Pick<Instance, 'name'>,
  all: readonly Volume[],
): readonly Replica[] {
  const row = walk.row(instance);
  const nodes = [row.pnode, ...(row.mirror === 'in sync' ? row.snodes : [])];
  return nodes.map((node) => ({ node, volumes: row['disk.uuids'].map((uuid) => volumeOf(all, uuid, node)) }));
}

async function checkStopped({ site }: Walk, instance: Instance, replicas: readonly Replica[]): Promise<void> {
  const { name, disks } = instance;
  const written = disks.filter(({ content, is_idle }) => content.bytes === null && !is_idle);
  const copies = await Promise.all(replicas.map(({ volumes }) => site.read(volumes)));
  for (const [at, disk] of disks.entries())
    disk.content = judgeReplicas(
      disk.content,
      replicas.map(({ node }, index) => ({
        bytes: copies[index]![at]!,
        what: `disk ${at} of ${name} on ${node}`,
      })),
    );
  assertOneInstant(
    written.map(({ content }) => content),
    `the stopped instance ${name}`,
  );
  for (const disk of disks) disk.is_idle = false;
  instance.was_converted_live = false;
  delete instance.live_change;
}

async function checkRunning(walk: Walk, instance: Instance, replicas: readonly Replica[]): Promise<void> {
  const { site, cluster } = walk;
  const { name, disks } = instance;
  const heads = async (): Promise<readonly Head[]> =>
    (await site.read(replicas[0]!.volumes, 2 * sector_bytes)).map(headOf);
  const first = await heads();
  await eventually(async () => {
    const now = await heads();
    for (const [at, { is_idle }] of disks.entries())
      assert.ok(is_idle || now[at]!.n > first[at]!.n, `${name} runs, but does not write to its disk ${at}`);
  }, 90_000);
  // A secondary that has just restarted is still listed as in sync while the guest's write is blocked. It is
  // marked as out of sync before the guest continues, so only a later listing shows whether it is current.
  if (replicas.length > 1)
    await eventually(async () => {
      const mirror = (await cluster.rows('instance')).find((row) => row.name === name)?.mirror;
      assert.equal(mirror, 'in sync', `the replica of ${name} stays ${mirror}`);
    });
  const before = await heads();
  const copies = await Promise.all(replicas.map(({ volumes }) => site.read(volumes)));
  const after = await heads();
  for (const [at, disk] of disks.entries()) {
    const judged = replicas.map(({ node }, index) =>
      judgeLive(
        disk.content,
        before[at]!,
        copies[index]![at]!,
        after[at]!,
        `disk ${at} of ${name} on ${node}`,
      ),
    );
    disk.content = judged[0]!;
    if (after[at]!.n > first[at]!.n) disk.is_idle = false;
  }
}

/** Checks that each disk has stayed in its pool, and that its volumes really are there. */
function checkPools(walk: Walk, instance: Instance, replicas: readonly Replica[]): void {
  const { pools } = walk.site;
  if (pools === undefined) return;
  for (const [at, disk] of instance.disks.entries()) {
    const listed = walk.row(instance)['disk.pools'][at]!;
    disk.pool ??= listed;
    assert.equal(listed, disk.pool, `the pool of disk ${at} of ${instance.name}`);
    for (const { path } of replicas.map(({ volumes }) => volumes[at]!))
      assert.equal(
        pools.find(({ path_part }) => path.includes(path_part)),
        pools.find(({ name }) => name === listed),
        `${path} is listed in pool ${listed}`,
      );
  }
}

export async function checkInstance(walk: Walk, instance: Instance, all?: readonly Volume[]): Promise<void> {
  const row = walk.row(instance);
  assert.equal(row.admin_up, instance.is_running, `whether ${instance.name} runs`);
  assert.deepEqual(row['disk.sizes'], contentsOf(instance).map(sizeOf), `the disk sizes of ${instance.name}`);
  const replicas = replicasOf(walk, instance, all ?? (await walk.site.volumes()));
  checkPools(walk, instance, replicas);
  await (instance.is_running ? checkRunning : checkStopped)(walk, instance, replicas);
}

export async function checkDetached({ site, model, view }: Walk, all: readonly Volume[]): Promise<void> {
  const rows = view.disk.filter(({ detached }) => detached);
  assert.deepEqual(
    rows.map(({ uuid }) => uuid).sort(),
    [...model.detached.keys()].sort(),
    'the detached disks',
  );
  const found = await site.read(rows.map(({ uuid, node }) => volumeOf(all, uuid, node)));
  for (const [at, { uuid }] of rows.entries())
    judgeStill(model.detached.get(uuid)!.content, found[at]!, `the detached disk ${uuid}`);
}
