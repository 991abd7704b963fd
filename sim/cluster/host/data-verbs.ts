/**
 * Stand-ins for the node operations ("verbs") that jobs call to move the data of backups, exports, snapshots
 * and images. They take time, and they use the agent's own code to claim disks, open point-in-time views of
 * them and create volumes, but they copy no bytes.
 */
import { identityOf } from '../../../src/config/backups/backup-owner.ts';
import type { BackupEntry } from '../../../src/drivers/backup-store/types.ts';
import {
  type ActionContext,
  type Actions,
  type ActionWorld,
  instanceOf,
} from '../../../src/node/base/steps/types.ts';
import { withOverwrittenDisks } from '../../../src/node/local/disks/overwrite.ts';
import { backupOf } from '../../../src/node/local/exports/backup.ts';
import { resumeInCapture } from '../../../src/node/local/guests/instance.ts';
import { hostVolumes, snapshotOf, writeOrRemove } from '../../../src/node/local/snapshots/volumes.ts';
import type { SeriesRef } from '../../../src/ops/verbs/backup-verbs.ts';
import type { InstanceBackup } from '../../../src/ops/verbs/export-verbs.ts';
import type { World } from '../world.ts';
import type { SimProcess } from './sim-process.ts';
import { type SlowVerb, slow_verbs } from './slow-steps.ts';

export interface SimBackup {
  readonly target: string;
  readonly entry: BackupEntry;
  readonly settings: InstanceBackup;
}

type Work = (verb: SlowVerb, ctx: ActionContext) => Promise<null>;
/** Overwrites the instance's disks while `use` runs. */
type Overwrite = (
  node: ActionWorld,
  instance: string,
  ctx: ActionContext,
  use: () => Promise<null>,
) => Promise<null>;
type AnyAction = (node: ActionWorld, args: never, ctx: ActionContext) => Promise<unknown>;

const work_ms = 400;

function backupVerbs(backups: Set<SimBackup>, work: Work, overwrite: Overwrite): Partial<Actions> {
  const seriesOf = ({ target, name }: SeriesRef): readonly SimBackup[] =>
    [...backups].filter((backup) => backup.target === target && backup.entry.instance === name);
  return {
    'backup.probe': (_node, _args, ctx) => work('backup.probe', ctx),
    'backup.take-over': (_node, _args, ctx) => work('backup.take-over', ctx),
    'backup.config': (_node, _args, ctx) =>
      work('backup.config', ctx).then(() => ({ id: 'simulated', pruned: 0 })),
    'backup.list': (_node, args, ctx) =>
      work('backup.list', ctx).then(() => seriesOf(args).map(({ entry }) => entry)),
    'backup.verify': (_node, _args, ctx) => work('backup.verify', ctx).then(() => ({ not_recorded: null })),
    'backup.await-boot': (_node, _args, ctx) =>
      work('backup.await-boot', ctx).then(() => ({ not_recorded: null })),
    'backup.load': (node, { instance }, ctx) =>
      overwrite(node, instance, ctx, () => work('backup.load', ctx)),
    async 'backup.find'(_node, args, ctx) {
      await work('backup.find', ctx);
      const found = seriesOf(args).findLast(({ entry }) => args.id === null || entry.id === args.id);
      if (found === undefined) throw new Error(`${args.name} has no such backup`);
      return {
        id: found.entry.id,
        owner: found.entry.instance_uuid,
        settings: found.settings,
        same_cluster: true,
      };
    },
    async 'backup.create'(node, { instance: uuid, name, target }, ctx) {
      const [instance, time] = [instanceOf(node, uuid), Math.floor(node.env.wall_s())];
      const settings = backupOf(node.state, instance, time);
      await node.captures.run(uuid, () => work('backup.create', ctx));
      const id = `${new Date(time * 1000).toISOString().replace(/[-:]|\.000/g, '')}-${node.env.uuid().slice(0, 6)}`;
      const created = { id, time, kind: 'full', size_bytes: 1, full_reason: null } as const;
      const entry: BackupEntry = {
        ...created,
        instance: name,
        instance_uuid: identityOf(instance),
        consistency: 'crash',
        problem: null,
        verified: null,
      };
      backups.add({ target, entry, settings });
      return created;
    },
    async 'backup.delete'(_node, args, ctx) {
      await work('backup.delete', ctx);
      for (const backup of seriesOf(args)) if (args.ids.includes(backup.entry.id)) backups.delete(backup);
      return { freed_bytes: args.ids.length };
    },
  };
}

function snapshotVerbs(work: Work, overwrite: Overwrite): Partial<Actions> {
  function write(verb: SlowVerb, node: ActionWorld, uuid: string, ctx: ActionContext): Promise<null> {
    const snapshot = snapshotOf(node, uuid);
    return writeOrRemove(node, snapshot, ctx.signal, async () => {
      for (const volume of hostVolumes(node, snapshot)) await volume.storage.create(volume.snapshot);
      return await work(verb, ctx);
    });
  }
  return {
    async 'snapshot.take'(node, { snapshot }, ctx) {
      await node.captures.run(snapshotOf(node, snapshot).instance, () =>
        write('snapshot.take', node, snapshot, ctx),
      );
      return { consistency: 'crash', paused_ms: 0 };
    },
    'snapshot.copy': (node, { snapshot }, ctx) => write('snapshot.copy', node, snapshot, ctx),
    'snapshot.restore': (node, { instance }, ctx) =>
      overwrite(node, instance, ctx, () => work('snapshot.restore', ctx)),
    'instance.clone': (node, { source, instance }, ctx) =>
      overwrite(node, instance, ctx, () => node.captures.run(source, () => work('instance.clone', ctx))),
  };
}

function otherVerbs(work: Work): Partial<Actions> {
  return {
    'export.send': (node, { instance, paused_epoch: epoch }, ctx) =>
      node.captures.run(instance, async () => {
        if (epoch !== null)
          await resumeInCapture(node, { instance, epoch, hvparams: {}, paused: false }, ctx);
        await work('export.send', ctx);
        return { time: node.env.wall_s(), consistency: 'crash', dump_bytes: [], copied_bytes: 0 };
      }),
    'burnin.directory': async (_node, { run }) => ({ location: `/burnin/${run}` }),
    'export.complete': async (_node, { name }) => ({ dir: `/export/${name}` }),
    async 'image.fetch'(_node, _args, ctx) {
      await work('image.fetch', ctx);
      return { format: 'raw', sha256: '0'.repeat(64), file_bytes: 1, disk_bytes: 1 };
    },
    'image.checksum': async () => `sha256:${'0'.repeat(64)}`,
    'image.copy': (_node, _args, ctx) => work('image.copy', ctx),
    'node.restricted': (_node, _args, ctx) => work('node.restricted', ctx).then(() => ({ output: '' })),
  };
}

/**
 * Disconnects a node from its peers, and cuts its simulated links for the same time, because the simulator's
 * checks judge reachability by the links.
 */
function disconnect(node: ActionWorld, duration_ms: number, { links, time }: World): string | null {
  const refusal = node.disconnect!(duration_ms);
  if (refusal !== null) return refusal;
  const own = node.state.get('nodes', node.node_uuid)!.peer_id;
  const others = node.state.list('nodes').filter(({ peer_id }) => peer_id !== own);
  const change = (how: 'cut' | 'heal'): void => {
    for (const { peer_id } of others) {
      links[how](own, peer_id);
      links[how](peer_id, own);
    }
  };
  change('cut');
  time.after(duration_ms, () => change('heal'));
  return null;
}

/** The verbs of one agent: the real ones, some of which can be slow, and the stand-ins. */
export function simulatedActions(real: Actions, world: World, proc: SimProcess, host: string): Actions {
  const { slow_steps, backups } = world;
  const work: Work = async (verb, { signal }) => {
    await slow_steps.wait(verb, proc, signal);
    await proc.sleep(work_ms);
    if (signal.aborted) throw new Error(`${verb} was aborted`);
    return null;
  };
  const overwrite: Overwrite = (node, instance, ctx, use) =>
    withOverwrittenDisks(node, instance, ctx, (_storage, disks) => {
      for (const { uuid } of disks) {
        world.deletions.restores(host, uuid);
        world.data.restore(host, uuid);
      }
      return use();
    });
  const slowed =
    (verb: SlowVerb): AnyAction =>
    (node, args, ctx) => {
      const run = (): Promise<unknown> => real[verb](node, args, ctx);
      return slow_steps.has(verb) ? slow_steps.wait(verb, proc, ctx.signal).then(run) : run();
    };
  return {
    ...real,
    ...Object.fromEntries(slow_verbs.map((verb) => [verb, slowed(verb)])),
    ...backupVerbs(backups, work, overwrite),
    ...snapshotVerbs(work, overwrite),
    ...otherVerbs(work),
    'burnin.disconnect': (node, args, ctx) =>
      real['burnin.disconnect']({ ...node, disconnect: (ms) => disconnect(node, ms, world) }, args, ctx),
  };
}
