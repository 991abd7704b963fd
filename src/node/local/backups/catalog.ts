/**
 * Reads the catalog of an instance's folder in a backup target: its files, manifests and verification
 * results. The list of backups, the base of the next backup and the unused files are all derived from the
 * catalog.
 */

import type { StateView } from '../../../config/api.ts';
import { isDatedAhead } from '../../../config/backups/backup-dates.ts';
import { isOfAnother, otherInstanceRefusal } from '../../../config/backups/backup-owner.ts';
import type { Doubt } from '../../../config/copies/doubt-marks.ts';
import type {
  BackupEntry,
  BackupFormat,
  Series,
  StoredFile,
  Verification,
} from '../../../drivers/backup-store/types.ts';
import {
  idOfFile,
  type Manifest,
  manifestName,
  max_incrementals,
  max_manifest_bytes,
  ownBytes,
  parseManifest,
  parseVerification,
  storedBytes,
  timeOfId,
  verificationName,
} from './manifest.ts';
import { inOrder, nextPosition, type Orderable, type OrderHints, type Position } from './order.ts';

export interface Catalog {
  readonly folder: string;
  /** The suffix for compression and encryption that the files of the next backup will get. */
  readonly suffix?: string;
  /** The size of each file in bytes, by file name. */
  readonly files: ReadonlyMap<string, number>;
  /** The manifests by backup ID. For an invalid manifest, the value is a string with the reason. */
  readonly manifests: ReadonlyMap<string, Manifest | string>;
  /** The verification results by backup ID. Deleted backups whose files are still needed are included. */
  readonly verifications: ReadonlyMap<string, Verification>;
  readonly hints?: OrderHints;
}

export const sizesByName = (files: readonly StoredFile[]): ReadonlyMap<string, number> =>
  new Map(files.map(({ name, size_bytes }) => [name, size_bytes]));

/**
 * Returns the IDs of the last successful backups in this target, as the replicated state records them. They
 * help to sort the target's backups.
 */
export function hintsOf(state: Pick<StateView, 'list'>, target: string): OrderHints {
  const statuses = state.list('backup_status').filter((status) => status.target === target);
  return { last_successes: new Set(statuses.flatMap(({ success }) => success?.id ?? [])) };
}

export async function readCatalog({ store, folder }: Series, hints: OrderHints = {}): Promise<Catalog> {
  const files = sizesByName(await store.files(folder));
  const names = [...files].flatMap(([name, size]) =>
    name.endsWith('.json') && idOfFile(name) !== undefined && size <= max_manifest_bytes ? [name] : [],
  );
  const texts = new Map((await store.readTexts(folder, names)).map((text, at) => [names[at]!, text]));
  const { suffix = '' } = store;
  const unreadable = suffix.endsWith('.age')
    ? "it is damaged, or was not written with the target's key"
    : 'it cannot be read';
  const manifests = new Map<string, Manifest | string>();
  const verifications = new Map<string, Verification>();
  for (const id of new Set([...files.keys()].flatMap((name) => idOfFile(name) ?? []))) {
    const text = texts.get(manifestName(id)) ?? null;
    if (files.has(manifestName(id))) manifests.set(id, text === null ? unreadable : parseManifest(id, text));
    const verification = parseVerification(texts.get(verificationName(id)) ?? '');
    if (verification !== null) verifications.set(id, verification);
  }
  return { folder, suffix, files, manifests, verifications, hints };
}

/**
 * Returns why the backup's chain (its own disk files and those of the backups that it builds on) is broken,
 * or null. Only the names and sizes of the files are checked.
 */
export function chainProblem(files: Catalog['files'], { chains }: Manifest): string | null {
  const wrong = chains.flat().find((layer) => files.get(layer.name) !== storedBytes(layer));
  if (wrong === undefined) return null;
  return `the file ${wrong.name}${wrong.stored?.suffix ?? ''} ${files.has(wrong.name) ? 'has the wrong size' : 'is missing'}`;
}

/**
 * An earlier release records no doubt, although its incremental backup keeps the blocks of a doubtful one.
 */
export function doubtOfBackup({ manifests }: Pick<Catalog, 'manifests'>, manifest: Manifest): Doubt | null {
  if (manifest.doubt !== undefined) return manifest.doubt;
  const bases = idsOf(manifest).map((id) => manifests.get(id));
  return bases.flatMap((base) => (typeof base === 'object' ? (base.doubt ?? []) : []))[0] ?? null;
}

function entryOf(
  { folder, files, verifications, manifests }: Catalog,
  id: string,
  manifest: Manifest | string,
): BackupEntry {
  const known = { id, instance: folder, verified: verifications.get(id) ?? null };
  if (typeof manifest === 'string') {
    const unknown = {
      instance_uuid: '',
      kind: 'full',
      size_bytes: 0,
      full_reason: null,
      consistency: 'crash',
    } as const;
    return { ...known, ...unknown, time: timeOfId(id), problem: `its manifest is not valid (${manifest})` };
  }
  const { instance_uuid, original_uuid, project, time, full_reason, consistency } = manifest;
  const { cluster_uuid, log_index } = manifest;
  const kind = full_reason === null ? 'incremental' : 'full';
  const problem = chainProblem(files, manifest);
  const doubt = doubtOfBackup({ manifests }, manifest);
  return {
    ...known,
    instance_uuid,
    ...(original_uuid && { original_uuid }),
    ...(project && { project }),
    time,
    ...(log_index !== undefined && { log: { cluster_uuid, index: log_index } }),
    kind,
    size_bytes: ownBytes(manifest),
    full_reason,
    consistency,
    ...(doubt && { doubt }),
    problem,
  };
}

const idsOf = ({ chains }: Manifest): readonly string[] => chains.flat().map(({ name }) => idOfFile(name)!);

function orderables({ manifests }: Catalog): readonly Orderable[] {
  const dated = (id: string): { id: string; time: number } => {
    const manifest = manifests.get(id);
    return { id, time: typeof manifest === 'object' ? manifest.time : timeOfId(id) };
  };
  return [...manifests].map(([id, manifest]) => {
    if (typeof manifest === 'string') return dated(id);
    const { position, cluster_uuid, instance_uuid } = manifest;
    if (position !== undefined) return { ...dated(id), position };
    const bases = [...new Set(idsOf(manifest))].filter((base) => base !== id).map(dated);
    return { ...dated(id), bases, origin: `${cluster_uuid} ${instance_uuid}` };
  });
}

/** Returns the position, in the order of the folder's backups, for a new backup taken at `time`. */
export const positionAfter = (catalog: Catalog, time: number): Position =>
  nextPosition(orderables(catalog), time);

/** Lists the backups of the catalog, oldest first. */
export function entriesOf(catalog: Catalog): readonly BackupEntry[] {
  return inOrder(orderables(catalog), catalog.hints).map(({ id, time, position, bases = [] }) => ({
    ...entryOf(catalog, id, catalog.manifests.get(id)!),
    ...(position === undefined && { inferred_time: Math.max(time, ...bases.map((base) => base.time)) }),
  }));
}

/**
 * @param project The UUID of a project, or undefined to list all backups, whether or not they belong to a
 * project.
 */
export const entriesOfProject = (catalog: Catalog, project: string | undefined): readonly BackupEntry[] =>
  entriesOf(catalog).filter((entry) => project === undefined || entry.project === project);

/**
 * The backup that the next one can build on, or why the next one must be full.
 * @param is_doubtful Whether the next one will be marked as doubtful.
 */
export function chooseBase(
  catalog: Catalog,
  instance_uuid: string,
  disks: readonly { readonly uuid: string; readonly size: number }[],
  format: BackupFormat = 1,
  is_doubtful = false,
): Manifest | string {
  const last = entriesOf(catalog).at(-1);
  if (last === undefined) return 'the target has no earlier backup under this name';
  if (last.problem !== null) return `the previous backup is broken: ${last.problem}`;
  if (last.doubt && !is_doubtful) return 'the previous backup was read from a doubtful replica';
  const base = catalog.manifests.get(last.id) as Manifest;
  if (base.instance_uuid !== instance_uuid)
    return 'the instance was re-created after the previous backup, or that backup is of another instance';
  if (base.chains.flat().some(({ stored }) => (stored?.suffix ?? '') !== (catalog.suffix ?? '')))
    return "the target's encryption or compression was changed";
  // Format 1 promises that earlier releases can read the whole chain.
  if (format === 1 && base.format !== 'skein-backup-1') return "the target's format was changed to 1";
  const shapeOf = (all: typeof disks): string => all.map(({ uuid, size }) => `${uuid}:${size}`).join();
  if (shapeOf(base.instance.disks) !== shapeOf(disks))
    return 'disks were added, removed, moved, replaced or resized';
  // Only a verification that failed without a boot test proves that the files are damaged. If the
  // verification included booting the backup, the failure may have another cause.
  const damaged = idsOf(base).find((id) => {
    const verification = catalog.verifications.get(id);
    return verification?.booted === false && verification.error !== null;
  });
  if (damaged !== undefined) return `backup ${damaged} failed its verification`;
  if (base.chains.some((chain) => chain.length > max_incrementals))
    return `the chain has reached its limit of ${max_incrementals} incremental backups`;
  return base;
}

/**
 * Returns the files of deleted and unfinished backups that no manifest refers to. Returns no files while any
 * manifest is unreadable.
 * @param before_s The files of backups dated slightly after this time are kept, because their job may still
 * be running. A much later date comes from a wrong clock, and does not protect the files.
 */
export function garbageOf({ files, manifests }: Catalog, before_s: number): readonly string[] {
  const needed = new Set(manifests.keys());
  for (const manifest of manifests.values()) {
    if (typeof manifest === 'string') return [];
    for (const id of idsOf(manifest)) needed.add(id);
  }
  return [...files.keys()].filter((name) => {
    const id = idOfFile(name);
    if (id === undefined || needed.has(id)) return false;
    return timeOfId(id) <= before_s || isDatedAhead(timeOfId(id), before_s);
  });
}

/**
 * Returns the manifest of a usable backup.
 * @param id The ID of the backup, or null for the newest backup of the instance whose identity is `owner`.
 * @throws Error if the backup does not exist, belongs to another instance, or lacks a file.
 */
export function needBackup(catalog: Catalog, id: string | null, owner?: string, project?: string): Manifest {
  const matching = entriesOfProject(catalog, project).filter((each) => id === null || each.id === id);
  const entry = matching.findLast((each) => !isOfAnother(each, owner));
  if (entry === undefined && matching.length > 0)
    throw new Error(otherInstanceRefusal(matching.at(-1)!.id, catalog.folder));
  if (entry === undefined)
    throw new Error(
      `the target has no backup ${id === null ? '' : `${id} `}of ${catalog.folder}; see skein backup list`,
    );
  if (entry.problem !== null) throw new Error(`backup ${entry.id} is broken: ${entry.problem}`);
  return catalog.manifests.get(entry.id) as Manifest;
}
