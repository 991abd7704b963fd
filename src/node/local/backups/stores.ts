/**
 * Opens a backup target from this node. Also gives other nodes access to the targets that are directories on
 * this node.
 */

import type { StateView } from '../../../config/api.ts';
import type { BackupTarget } from '../../../config/backups/backups.ts';
import { cluster_key } from '../../../config/keys.ts';
import type { BackupStore, BackupStoreDriver, RemoteDirectory } from '../../../drivers/backup-store/types.ts';
import { DriverError } from '../../../drivers/types.ts';
import { invalidParameter, withInfo } from '../../../errors/error-info.ts';
import type { SeriesRef } from '../../../ops/verbs/backup-verbs.ts';
import { age_key_expected, parseAgeKey } from '../../../text/age-key.ts';
import type { Drivers } from '../../base/host/drivers.ts';
import type { DirectoryCall } from '../../base/peer-calls.ts';
import { findOpenStep } from '../../base/steps/open-step.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import type { Mesh } from '../../base/typed-mesh.ts';
import { catchUpToJudge } from '../disks/disk-copy.ts';
import { isPartCall } from '../sites/transfer/part-files.ts';
import { ownerFileName } from './marker.ts';

export type StoreWorld = Pick<ActionWorld, 'state' | 'drivers' | 'node_uuid' | 'unseal' | 'ask'>;

/**
 * The number of files that one call reads from another node. This many backup manifests of the maximum size
 * fit into one message.
 */
const texts_per_call = 3;
const max_piece_bytes = 2 << 20;

export function storeDriver({ backup_stores }: Pick<Drivers, 'backup_stores'>): BackupStoreDriver {
  if (backup_stores === undefined)
    throw new DriverError('unsupported', 'this node cannot use backup targets');
  return backup_stores;
}

export function needTarget(state: StateView, name: string): BackupTarget {
  const target = state.get('backup_targets', name);
  if (target === undefined) throw new Error(`there is no backup target ${name}`);
  return target;
}

function remoteDirectory(
  { state, ask }: StoreWorld,
  { name, node, timeout_s }: Omit<BackupTarget, 'ctime'>,
): RemoteDirectory {
  const forward =
    <C extends keyof RemoteDirectory>(call: C) =>
    (...args: Parameters<RemoteDirectory[C]>) =>
      ask(node!, 'backup.directory', { target: name, call, args }, timeout_s * 1000).catch((error: Error) => {
        throw new Error(
          `node ${state.get('nodes', node!)?.name ?? node}, which has the target: ${error.message}`,
        );
      }) as ReturnType<RemoteDirectory[C]>;
  return {
    folders: forward('folders'),
    files: forward('files'),
    async readTexts(folder, names) {
      const texts: (string | null)[] = [];
      for (let at = 0; at < names.length; at += texts_per_call)
        texts.push(...(await forward('readTexts')(folder, names.slice(at, at + texts_per_call))));
      return texts;
    },
    writeText: forward('writeText'),
    remove: forward('remove'),
    readPiece: forward('readPiece'),
    writePiece: forward('writePiece'),
    sync: forward('sync'),
    rename: forward('rename'),
    space: forward('space'),
  };
}

/** Opens a target that is a directory for raw access to its files, without decryption or decompression. */
export function openDirectory(world: StoreWorld, target: BackupTarget): RemoteDirectory {
  const { location, node, timeout_s } = target;
  if (node !== null && node !== world.node_uuid) return remoteDirectory(world, target);
  return storeDriver(world.drivers).directory(location, timeout_s);
}

/**
 * @param until If given, calls to the store keep retrying during an outage of an S3 service, until this
 * signal aborts.
 */
export function openStore(
  world: StoreWorld,
  target: Omit<BackupTarget, 'ctime'>,
  until?: AbortSignal,
): BackupStore {
  const { encryption_key, compress = false } = target;
  const key = encryption_key === undefined ? null : parseAgeKey(world.unseal(encryption_key));
  if (encryption_key !== undefined && key === null)
    throw withInfo(
      new Error(`invalid encryption key: ${age_key_expected}`),
      invalidParameter('encryption_key_secret'),
    );
  return storeDriver(world.drivers).encoded(openLocation(world, target, until), { key, compress });
}

function openLocation(
  world: StoreWorld,
  target: Omit<BackupTarget, 'ctime'>,
  until?: AbortSignal,
): BackupStore {
  const driver = storeDriver(world.drivers);
  const { location, node, s3, timeout_s } = target;
  if (s3)
    return driver.s3({ ...s3, url: location, secret_key: world.unseal(s3.secret_key) }, timeout_s, until);
  if (node === null || node === world.node_uuid) return driver.directory(location, timeout_s);
  return driver.relay(remoteDirectory(world, target));
}

type DirectoryVerb =
  | 'backup.create'
  | 'backup.await-boot'
  | 'replica.seed'
  | 'replica.compact'
  | 'replica.verify'
  | 'replica.load';

const savers: readonly DirectoryVerb[] = [
  'backup.create',
  'replica.seed',
  'replica.compact',
  'replica.verify',
];

/**
 * For each operation on a backup directory, the node actions (verbs) that permit it: a job must currently be
 * running one of these actions on the calling node. Every node may list and read, because browsing a backup
 * is not a job.
 */
const allowed_by: Readonly<Record<keyof RemoteDirectory, readonly DirectoryVerb[] | 'anybody'>> = {
  folders: 'anybody',
  files: 'anybody',
  readTexts: 'anybody',
  readPiece: 'anybody',
  writeText: [...savers, 'backup.await-boot', 'replica.load'],
  writePiece: savers,
  sync: savers,
  space: 'anybody',
  rename: [],
  remove: ['backup.create'],
};

function seriesOf(state: StateView, args: SeriesRef | { readonly instance: string }): SeriesRef | undefined {
  if ('target' in args) return args;
  const replica = state.get('site_replicas', args.instance);
  const site = replica && state.get('sites', replica.site);
  return site && { target: site.target, name: replica.folder };
}

function isAllowed(state: StateView, member: number, asked: DirectoryCall): boolean {
  const { target, call } = asked;
  const [folder, file] = asked.args;
  const verbs = Object.hasOwn(allowed_by, call) ? allowed_by[call] : [];
  if (verbs === 'anybody' || isPartCall(state, asked)) return true;
  const is_claim =
    call === 'writeText' && folder === '' && file === ownerFileName(state.get('cluster', cluster_key)!.uuid);
  const matches = (series: SeriesRef | undefined, verb: DirectoryVerb): boolean =>
    series?.target === target && (is_claim ? savers.includes(verb) : series.name === folder);
  return (
    findOpenStep(state, member, verbs, (args, verb) => matches(seriesOf(state, args), verb)) !== undefined
  );
}

export function serveBackupDirectories(deps: {
  readonly state: StateView;
  readonly drivers: Drivers;
  readonly mesh: Pick<Mesh, 'handle'>;
  readonly node_uuid: string;
  catchUp(): Promise<void>;
}): void {
  const { state, drivers, mesh, node_uuid } = deps;
  mesh.handle('backup.directory', async (member, asked) => {
    const isKnown = () => state.get('backup_targets', asked.target)?.node === node_uuid;
    if (!isKnown() || !isAllowed(state, member, asked)) await catchUpToJudge(deps.catchUp);
    if (!isKnown()) throw new Error(`this node does not have the backup target ${asked.target}`);
    if (!isAllowed(state, member, asked)) throw new Error(`no job of member ${member} is using this backup`);
    if (asked.call === 'readPiece' && !(Number(asked.args[3]) <= max_piece_bytes))
      throw new Error(`expected a length of at most ${max_piece_bytes} bytes`);
    const { location, timeout_s } = needTarget(state, asked.target);
    const call = storeDriver(drivers).directory(location, timeout_s)[asked.call];
    return (await (call as (...args: readonly unknown[]) => Promise<unknown>)(...asked.args)) ?? null;
  });
}
