/**
 * Stand-ins for the node operations (verbs) that move the bytes of recovery points. A recovery point is a
 * backup that one cluster (site) sends to another, which writes it to its stopped copy of the instance (the
 * standby). The calls before and after a transfer are the real ones.
 */

import { guestSettings } from '../../../src/config/sites/guest-settings.ts';
import {
  type ActionContext,
  type Actions,
  type ActionWorld,
  instanceOf,
} from '../../../src/node/base/steps/types.ts';
import { newBackupId, timeOfId } from '../../../src/node/local/backups/manifest.ts';
import { withOverwrittenDisks } from '../../../src/node/local/disks/overwrite.ts';
import { backupOf } from '../../../src/node/local/exports/backup.ts';
import { needNoGuest } from '../../../src/node/local/guests/instance.ts';
import { needStandby } from '../../../src/node/local/sites/points/point-store.ts';
import { createSend } from '../../../src/node/local/sites/transfer/send.ts';
import type { StoredBackup } from '../../../src/ops/verbs/backup-verbs.ts';
import type { DriversDeps } from '../host/sim-drivers.ts';
import { type Copy, type SiteOracle, torn } from './oracle.ts';

export interface SimPoint extends StoredBackup {
  readonly content: number;
}

/** What one site has on its storage. */
export class PointStore {
  /** The received transfers, and (in `points`) the recovery points that were created from them, by ID. */
  readonly uploads = new Map<string, SimPoint>();
  readonly points = new Map<string, SimPoint>();
  /** The ID of the increment that is partly written, by volume. */
  readonly unfinished = new Map<string, string>();
  /** The IDs of the recovery points with which a disk has been compared. */
  readonly compared = new Set<string>();
  /** How long one piece of work takes. A change also affects the work that is under way. */
  work_ms = 300;
}

export interface PointDeps extends Pick<DriversDeps, 'proc' | 'knobs'> {
  readonly oracle: SiteOracle;
  readonly here: PointStore;
  readonly there: PointStore;
  isCut(): boolean;
  copyOf(node: ActionWorld, uuid: string): Copy;
}

const size_bytes = 1;

async function work({ proc, here }: PointDeps, { signal }: ActionContext): Promise<void> {
  for (let spent_ms = 0; spent_ms < here.work_ms; spent_ms += 300) {
    await proc.sleep(300);
    signal.throwIfAborted();
  }
}

function need(points: ReadonlyMap<string, SimPoint>, id: string | null): SimPoint {
  const point = points.get(id ?? '');
  if (point === undefined) throw new Error(`there is no recovery point ${id}`);
  return point;
}

function capture(
  deps: PointDeps,
  node: ActionWorld,
  uuid: string,
  id: string,
  ctx: ActionContext,
): Promise<SimPoint> {
  return node.captures.run(uuid, async () => {
    const instance = instanceOf(node, uuid);
    const settings = backupOf(node.state, instance, timeOfId(id));
    const guest = guestSettings(node.state, instance);
    const content = deps.oracle.capture(deps.copyOf(node, uuid));
    await work(deps, ctx);
    return { id, owner: uuid, settings, guest, same_cluster: false, content };
  });
}

/**
 * Writes a recovery point to a standby's disks. An increment gives the right content only on top of its base,
 * or when it is repeated.
 */
function createLoad(deps: PointDeps): Actions['replica.load'] {
  const { oracle, here } = deps;
  return (node, { instance, id, from }, ctx) =>
    withOverwrittenDisks(node, instance, ctx, async () => {
      needStandby(node.state, instance);
      const copy = deps.copyOf(node, instance);
      const [{ content }, base] = [need(here.points, id), here.points.get(from ?? '')];
      const write = (volume: string, value: number): void => {
        // On a real host, the writing process is killed when the host's lease expires.
        if (node.mayStart() !== null) throw new Error('the writer was fenced');
        oracle.load(copy, volume, value);
      };
      oracle.loadBegins(copy, content);
      for (const volume of copy.volumes) {
        const is_repeated = here.unfinished.get(volume) === id;
        const fits = !base || is_repeated || [base.content, content].includes(oracle.contentOf([volume]));
        write(volume, torn);
        here.unfinished.set(volume, base && fits ? id : '');
        await work(deps, ctx);
        write(volume, fits ? content : torn);
        here.unfinished.delete(volume);
      }
      return null;
    });
}

export function pointVerbs(others: Actions, deps: PointDeps): Partial<Actions> {
  const { oracle, here, there, knobs } = deps;
  return {
    'replica.send': createSend(async (node, { transfer: { instance, id } }, ctx) => {
      const live = oracle.sitesRunning(instance).includes(deps.copyOf(node, instance).site);
      const point = await capture(deps, node, instance, id, ctx);
      if (deps.isCut()) throw new Error('the link is cut');
      there.uploads.set(id, point);
      return { id, time: timeOfId(id), size_bytes, live, method: 'it is simulated' };
    }),
    async 'replica.accept'(_node, { id }, ctx) {
      await work(deps, ctx);
      const point = need(here.uploads, id);
      here.points.set(id, point);
      return { size_bytes, settings: point.settings, compact: knobs.chance(0.1) };
    },
    'replica.load': createLoad(deps),
    'replica.compact': (_node, _args, ctx) => work(deps, ctx).then(() => ({ intact: true })),
    async 'replica.verify'(node, { instance, id, disk }, ctx) {
      await work(deps, ctx);
      const volume = deps.copyOf(node, instance).volumes[disk]!;
      const is_equal = oracle.contentOf([volume]) === need(here.points, id).content;
      // Some first comparisons fail, so that the repair of standbys is also tested under the workload's
      // faults.
      const is_unreadable = !here.compared.has(id) && knobs.chance(0.2);
      here.compared.add(id);
      return { differing_bytes: is_equal && !is_unreadable ? 0 : 1 };
    },
    async 'replica.seed'(node, { instance }, ctx) {
      await needNoGuest(node, instanceOf(node, instance));
      const id = newBackupId(node.env.wall_s(), node.env.uuid());
      here.points.set(id, await capture(deps, node, instance, id, ctx));
      return { id, time: timeOfId(id), size_bytes };
    },
    async 'replica.prune'(node, { instance, ids }) {
      for (const id of ids.filter((each) => here.points.has(each))) {
        const own = [...here.points.values()].filter(({ owner }) => owner === instance);
        const newer = own.length - 1 - own.findIndex((point) => point.id === id);
        oracle.pointDeleted(id, node.env.wall_s() - timeOfId(id), newer);
        here.points.delete(id);
      }
      return null;
    },
    'instance.await-ready': (_node, _args, ctx) => work(deps, ctx).then(() => 'wrote'),
    'backup.find': async (_node, { id }) => need(here.points, id),
    'backup.load'(node, args, ctx) {
      need(here.points, args.id);
      oracle.writtenByOther(deps.copyOf(node, args.instance));
      return others['backup.load'](node, args, ctx);
    },
  };
}
