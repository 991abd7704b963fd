/**
 * The API method that lists backups. It reads the backup targets, because only they record which backups
 * exist.
 */

import * as z from 'zod';
import type { StateView } from '../../../config/api.ts';
import { mergeInOrder } from '../../../config/backups/backup-dates.ts';
import { findByIdentity, identityOf, isOfAnother, ownerOf } from '../../../config/backups/backup-owner.ts';
import { type BackupTarget, duplicatesOf, duplicateWarning } from '../../../config/backups/backups.ts';
import { isConfigFolder } from '../../../config/backups/config-backup.ts';
import type { Doubt } from '../../../config/copies/doubt-marks.ts';
import type { Instance } from '../../../config/model.ts';
import { whyReserved } from '../../../config/sites/site-target.ts';
import { checkInstanceName } from '../../../config/validate.ts';
import type { BackupEntry, BackupStore } from '../../../drivers/backup-store/types.ts';
import { findNamedInstance } from '../../../ops/engine/full-names.ts';
import { findVisibleInstance } from '../../../ops/members/object-rules.ts';
import { projectByUuid } from '../../../ops/members/scope.ts';
import { findInstance } from '../../../ops/opcodes/common/lookup.ts';
import { ApiFailure } from '../../base/api/api-server.ts';
import { type Bearer, mayAll, mayRead, needAll, pinned } from '../../base/api/bearer.ts';
import { clusterMethod } from '../../base/api/method.ts';
import { readState } from '../../base/api/read-state.ts';
import type { Member } from '../../base/member-types.ts';
import { entriesOf, hintsOf, readCatalog } from './catalog.ts';
import { needMounted } from './marker.ts';
import { hiddenLocation, type ListingScope, listingScope } from './member-listing.ts';
import { openStore, type StoreWorld } from './stores.ts';
import { checkKey } from './target-key.ts';

/** A user is waiting for the listing, so an unresponsive target gets less time than during a backup. */
const listing_timeout_s = 20;
const folders_at_once = 4;

export const openForListing = (world: StoreWorld, target: BackupTarget): BackupStore =>
  openStore(world, { ...target, timeout_s: Math.min(target.timeout_s, listing_timeout_s) });

/**
 * Lists the backups in a target. Within each folder, the oldest backup comes first.
 * @param now_s The current time. Backups of earlier releases that are dated after it sort as the oldest (see
 * `OrderHints`).
 */
export async function listTarget(
  world: StoreWorld,
  target: BackupTarget,
  names: readonly string[] | undefined,
  now_s = Infinity,
): Promise<readonly BackupEntry[]> {
  const store = openForListing(world, target);
  await needMounted(store, target);
  await checkKey(store, target);
  const folders =
    names === undefined
      ? (await store.folders())
          .filter((each) => checkInstanceName(each) === null && !isConfigFolder(each))
          .sort()
      : names;
  const hints = { ...hintsOf(world.state, target.name), now_s };
  const entries: BackupEntry[] = [];
  for (let at = 0; at < folders.length; at += folders_at_once) {
    const some = folders
      .slice(at, at + folders_at_once)
      .map((folder) => readCatalog({ store, folder }, hints));
    entries.push(...(await Promise.all(some)).flatMap(entriesOf));
  }
  return entries;
}

interface ListedBackup
  extends Omit<BackupEntry, 'original_uuid' | 'project' | 'log' | 'inferred_time' | 'doubt'> {
  /** Why the replica that it was read from was doubtful, or null. */
  readonly doubt: Doubt | null;
  /** The name of the backup's project, or null if it has none or the project no longer exists. */
  readonly project: string | null;
  readonly target: string;
  /** True if the backup does not belong to the instance that currently has this name. */
  readonly other_instance: boolean;
  /** True if the backup's instance no longer exists. */
  readonly removed: boolean;
  /** The current name of the backup's instance if it has been renamed, otherwise null. */
  readonly renamed_to: string | null;
  /**
   * The name under which the backup is stored, if the instance has been renamed since. It is set only when
   * the backups of a single instance are listed.
   */
  readonly former_name: string | null;
}

/**
 * Returns the row for a backup in the listing, or an empty array if the backup is not shown.
 * @param asked The instance whose backups are listed. In the folders of its former names, only its own
 * backups are shown.
 */
function listed(
  state: StateView,
  target: string,
  entry: BackupEntry,
  asked: Instance | undefined,
  lists_all: boolean,
  scope: ListingScope,
): ListedBackup[] {
  if (!scope.showsBackup(target, entry)) return [];
  const visible = (instance?: Instance): Instance | undefined =>
    instance && scope.showsInstance(instance) ? instance : undefined;
  const project = projectByUuid(state, entry.project)?.name ?? null;
  const { original_uuid: _original, log: _log, inferred_time: _inferred, ...shown } = entry;
  const namesake = visible(findInstance(state, entry.instance));
  const owner = ownerOf(entry) === '' ? namesake : visible(findByIdentity(state, ownerOf(entry)));
  const removed = owner === undefined;
  const own = {
    ...shown,
    doubt: entry.doubt ?? null,
    project,
    target,
    removed,
    other_instance: false,
    renamed_to: null,
    former_name: null,
  };
  if (asked !== undefined && asked.name !== entry.instance)
    return ownerOf(entry) === identityOf(asked)
      ? [{ ...own, instance: asked.name, former_name: entry.instance }]
      : [];
  if (namesake === undefined && lists_all && owner?.former_names?.includes(entry.instance))
    return [{ ...own, renamed_to: owner.name }];
  if (!isOfAnother(entry, namesake && identityOf(namesake))) return [own];
  return [{ ...own, other_instance: true, renamed_to: owner?.name ?? null }];
}

/**
 * Sorts by instance name. The backups of each instance, from all targets and former names, are merged oldest
 * first.
 */
function inListOrder(
  found: readonly (Pick<BackupEntry, 'time' | 'log'> & { readonly backup: ListedBackup })[],
  now_s: number,
): ListedBackup[] {
  return [...Map.groupBy(found, ({ backup }) => backup.instance)]
    .sort(([a], [b]) => a.localeCompare(b))
    .flatMap(([, own]) => {
      const folders = Map.groupBy(own, ({ backup }) => `${backup.target}/${backup.former_name}`);
      return mergeInOrder([...folders.values()], now_s).map(({ backup }) => backup);
    });
}

export function warningOf(state: StateView, target: BackupTarget): string | null {
  const [duplicate] = duplicatesOf(target, state.list('backup_targets'));
  return duplicate === undefined ? null : duplicateWarning(target.name, duplicate);
}

export function worldOf({ state, drivers, node_uuid, unseal, mesh }: Member): StoreWorld {
  const ask: StoreWorld['ask'] = async (uuid, method, params, timeout_ms = listing_timeout_s * 1000) => {
    const node = state.get('nodes', uuid);
    if (node === undefined) throw new Error('it was removed from the cluster');
    return mesh.call(node.member, method, params, { timeout_ms });
  };
  return { state, drivers, node_uuid, unseal, ask };
}

function hasRightToList(who: Bearer, instance: string | undefined): boolean {
  const found = instance === undefined ? undefined : findNamedInstance(who.state, instance);
  return mayAll(who, 'instance', 'read') || (found !== undefined && mayRead(who, 'instance')(found.name));
}

export const backup_methods = {
  /** Lists backups by instance, oldest first. With `targets_only`, no target is read. */
  'backup.list': clusterMethod({
    params: z.object({
      instance: z.string().optional(),
      target: z.string().optional(),
      targets_only: z.boolean().optional(),
      /** Leaves out backups that belong to another instance of the same name (`other_instance`). */
      own_only: z.boolean().optional(),
      /** Shows only what the members of these projects may see. */
      projects: z.array(z.string()).optional(),
      stale: z.boolean().optional(),
    }),
    access: (who, params, pass) => {
      if (who.roles?.size && !hasRightToList(who, params.instance))
        return pass({ ...params, projects: [...who.roles.keys()] });
      const own_only = !mayAll(who, 'cluster', 'modify');
      if (params.instance !== undefined)
        return pass({ ...params, instance: pinned(who, 'instance', 'read', params.instance), own_only });
      needAll(who, 'instance', 'read', 'the backups of all instances');
      return pass({ ...params, own_only });
    },
    async run(member, { instance, target: wanted, targets_only, own_only, projects, stale = false }) {
      const { state } = member;
      await readState(member, stale);
      const scope = listingScope(state, projects);
      const asked = findVisibleInstance(state, instance, scope.showsInstance);
      const name = asked?.name ?? instance;
      const names = name === undefined ? undefined : [name, ...(asked?.former_names ?? [])];
      const wrong = name === undefined ? null : checkInstanceName(name);
      if (wrong !== null) throw new ApiFailure('invalid', wrong);
      const targets = state
        .list('backup_targets')
        .filter((each) => scope.showsTarget(each.name) && (wanted === undefined || each.name === wanted));
      if (wanted !== undefined && targets.length === 0)
        throw new ApiFailure(
          'not-found',
          `there is no backup target ${JSON.stringify(wanted)}`,
          'skein backup target list',
        );
      const now_s = member.env.wall_s();
      const listings = await Promise.allSettled(
        targets.map(async (target) =>
          targets_only ? [] : listTarget(worldOf(member), target, names, now_s),
        ),
      );
      const found = listings.flatMap((listing, at) =>
        (listing.status === 'fulfilled' ? listing.value : []).flatMap((entry) =>
          listed(state, targets[at]!.name, entry, asked, name === undefined, scope).map((backup) => ({
            ...entry,
            backup,
          })),
        ),
      );
      return {
        backups: inListOrder(found, now_s).filter(({ other_instance }) => !(own_only && other_instance)),
        targets: targets.map(
          ({ name, kind, location, node, encryption_key, compress = false, format = 1 }, at) => ({
            name,
            kind,
            location,
            encrypted: encryption_key !== undefined,
            compress,
            format,
            node: node === null ? null : (state.get('nodes', node)?.name ?? node),
            reserved: whyReserved(state.list('sites'), name) !== null,
            warning: warningOf(state, targets[at]!),
            error: listings[at]!.status === 'rejected' ? (listings[at]!.reason as Error).message : null,
            ...(projects && hiddenLocation(listings[at]!.status === 'rejected')),
          }),
        ),
      };
    },
  }),
};
