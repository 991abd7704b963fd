/**
 * Adds, modifies, takes over and removes backup targets, which are the directories and S3 buckets that hold
 * backups. None of that deletes a backup.
 */

import {
  type BackupTarget,
  backup_target_kinds,
  checkTargetLocation,
  checkTargetName,
  duplicateRefusal,
  duplicatesOf,
  hasBucketInHost,
} from '../../../config/backups/backups.ts';
import { levelHasCommand } from '../../../config/commands.ts';
import { asAsked, withoutData } from '../../../config/copies/permitted.ts';
import { levelHas } from '../../../config/levels.ts';
import { invalidParameter } from '../../../errors/error-info.ts';
import type { RunContext } from '../../engine/op-context.ts';
import {
  checkParameter,
  flag,
  integer,
  name,
  nullable,
  oneOf,
  optional,
  parser,
  text,
  wrongInput,
} from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { cluster_shared, clusterOf, needNode, unavailableText } from '../common/lookup.ts';
import { isUsable, needTarget, needUnreserved, nodeForTarget, targetLock } from './target-lookup.ts';

const encoding_params = {
  /** The encryption key, as an identity (private key) of the `age` encryption tool. */
  encryption_key_secret: nullable(text),
  /** The caller confirms that a copy of the key is kept outside the cluster. */
  key_saved: optional(flag, false),
  compress: nullable(flag),
  /** The format of new backups. Format 2 is faster, and every release can read format 1. */
  format: nullable(integer(1, 2)),
};

function needFormat({ state }: RunContext, format: number | null): void {
  if (format === 2 && !levelHas(clusterOf(state).feature_level, 'backup format 2'))
    throw wrongInput(
      'backup format 2 needs feature level 6; run skein cluster upgrade',
      invalidParameter('format'),
    );
}

function needSavedKey(given: { encryption_key_secret: string | null; key_saved: boolean }): void {
  if (given.encryption_key_secret === null || given.key_saved) return;
  throw wrongInput(
    'nobody can restore these backups without the encryption key; save it outside the cluster, and confirm that with key_saved',
  );
}

const parseAdd = parser({
  target: name,
  kind: oneOf(...backup_target_kinds),
  location: text,
  node_name: nullable(name),
  region: optional(name, 'us-east-1'),
  access_key: nullable(name),
  s3_key_secret: nullable(text),
  timeout: optional(integer(1, 86_400), 120),
  ...encoding_params,
});

type AddParams = ReturnType<typeof parseAdd>;

/**
 * Validates the request and returns the nodes that will test access to the target. The first of them also
 * prepares the target.
 */
function probingNodes(ctx: RunContext, given: AddParams): readonly string[] {
  const { state } = ctx;
  const { target, kind, location, node_name } = given;
  if (given.encryption_key_secret !== null || given.compress)
    needLevel(ctx, 'an encrypted or compressed target');
  needFormat(ctx, given.format);
  if (hasBucketInHost(location)) needLevel(ctx, 'a bucket in the host name');
  if (!levelHasCommand(clusterOf(state).feature_level, 'backup-target-add'))
    throw wrongInput('backup targets need feature level 3; run skein cluster upgrade');
  if (state.get('backup_targets', target) !== undefined)
    throw new OpError('OpPrereqError', `backup target ${target} already exists`, 'already_exists');
  const nodes =
    node_name === null ? state.list('nodes').filter((node) => node.vm_capable) : [needNode(state, node_name)];
  const place = { name: target, kind, location, node: kind === 'local' ? nodes[0]!.uuid : null };
  const [duplicate] = duplicatesOf(place, state.list('backup_targets'));
  if (duplicate !== undefined)
    throw new OpError(
      'OpPrereqError',
      duplicateRefusal(duplicate),
      'already_exists',
      invalidParameter('location'),
    );
  const usable = nodes.filter(isUsable).map(({ uuid }) => uuid);
  if (usable.length > 0) return usable;
  throw new OpError(
    'OpPrereqError',
    node_name === null
      ? 'every node is offline or down'
      : `node ${node_name} is ${unavailableText(nodes[0]!)}`,
    'wrong_state',
  );
}

export const backupTargetAdd: Opcode<AddParams> = {
  id: 'OP_BACKUP_TARGET_ADD',
  version: 1,
  rights: 'cluster',
  parse(input) {
    const given = parseAdd(input);
    needSavedKey(given);
    const { kind, access_key, s3_key_secret } = given;
    checkParameter('target', checkTargetName(given.target));
    checkParameter('location', checkTargetLocation(kind, given.location));
    if ((kind === 'local') !== (given.node_name !== null))
      throw wrongInput('a local target needs node_name, and no other kind takes it');
    if ([access_key, s3_key_secret].some((value) => (kind === 's3') !== (value !== null)))
      throw wrongInput('an S3 target needs access_key and s3_key_secret, and no other kind takes them');
    return given;
  },
  summary: ({ target }) => summary('OP_BACKUP_TARGET_ADD', target),
  // Targets are added one at a time, so that each is compared with all others. No target can have the name
  // `_new`.
  locks: ({ target }) => [cluster_shared, targetLock(target, true), targetLock('_new', true)],
  async run(ctx: RunContext, given) {
    const [first, ...others] = await ctx.learn('nodes', () => probingNodes(ctx, given));
    const { kind, location, region, access_key, s3_key_secret } = given;
    const target = {
      name: given.target,
      kind,
      location,
      node: kind === 'local' ? first! : null,
      ...(kind === 's3' && { s3: { region, access_key: access_key!, secret_key: s3_key_secret! } }),
      timeout_s: given.timeout,
      ...(given.encryption_key_secret !== null && { encryption_key: given.encryption_key_secret }),
      ...(given.compress && { compress: true }),
      ...(given.format === 2 && { format: 2 as const }),
    };
    const probe = { target, token: await ctx.uuid('token') };
    const undo = { verb: 'backup.probe', args: { ...probe, mode: 'undo' } } as const;
    const found = await ctx.step('prepare', first!, 'backup.probe', { ...probe, mode: 'create' }, { undo });
    await Promise.all(
      others.map((node, at) => ctx.step(`check-${at}`, node, 'backup.probe', { ...probe, mode: 'check' })),
    );
    const time = ctx.wall();
    await ctx.commit(
      'add',
      [{ type: 'backup-target-add', time, target }],
      [withoutData({ type: 'backup-target-remove', time, name: target.name })],
    );
    if (found !== null) await ctx.log(found.read_only, 'warning');
    return null;
  },
};

function needLevel({ state }: RunContext, what: string): void {
  if (!levelHasCommand(clusterOf(state).feature_level, 'backup-target-set'))
    throw wrongInput(`${what} needs feature level 4; run skein cluster upgrade`);
}

const parseModify = parser({
  target: name,
  region: nullable(name),
  access_key: nullable(name),
  s3_key_secret: nullable(text),
  timeout: nullable(integer(1, 86_400)),
  ...encoding_params,
});

type ModifyParams = ReturnType<typeof parseModify>;

/**
 * Returns the changes to encryption, compression and the format. The key can be set only once, because
 * replacing it would make the existing encrypted backups unreadable.
 */
function encodingChanges(
  old: Omit<BackupTarget, 'ctime'>,
  { encryption_key_secret, compress, format }: ModifyParams,
): Pick<BackupTarget, 'encryption_key' | 'compress' | 'format'> {
  if (encryption_key_secret !== null && old.encryption_key !== undefined)
    throw wrongInput(
      `backup target ${old.name} already has an encryption key; for a new key, add a target in another location`,
      invalidParameter('encryption_key_secret'),
    );
  return {
    ...(encryption_key_secret !== null && { encryption_key: encryption_key_secret }),
    ...(compress !== null && compress !== (old.compress ?? false) && { compress }),
    ...((format === 1 || format === 2) && format !== (old.format ?? 1) && { format }),
  };
}

/**
 * Checks that every node that may write a backup has the programs for encryption and compression. Only then
 * is the target marked as encrypted.
 */
async function prepareEncoding(
  ctx: RunContext,
  target: Omit<BackupTarget, 'ctime'>,
  encrypt: boolean,
): Promise<void> {
  const { first, all } = await ctx.learn('encoding-nodes', () => ({
    first: nodeForTarget(ctx, target.name),
    all: ctx.state.list('nodes').flatMap((node) => (node.vm_capable && isUsable(node) ? node.uuid : [])),
  }));
  const probe = { target, token: '' };
  await Promise.all(
    all.map((node, at) => ctx.step(`programs-${at}`, node, 'backup.probe', { ...probe, mode: 'check' })),
  );
  ctx.pointOfNoReturn();
  if (encrypt) await ctx.step('encrypt', first, 'backup.probe', { ...probe, mode: 'encrypt' });
}

/**
 * Returns the modified target, and the node that will test its new S3 settings (null if they do not change).
 */
function planModify(
  ctx: RunContext,
  given: ModifyParams,
): { target: Omit<BackupTarget, 'ctime'>; node: string | null } {
  needLevel(ctx, 'modifying a backup target');
  needFormat(ctx, given.format);
  if (given.encryption_key_secret !== null || given.compress || given.format === 2)
    needUnreserved(ctx.state, given.target);
  // The node that holds a local target may be down, because only the configuration changes.
  const { ctime: _ctime, ...old } =
    ctx.state.get('backup_targets', given.target) ?? needTarget(ctx.state, given.target);
  const target = { ...old, ...encodingChanges(old, given), timeout_s: given.timeout ?? old.timeout_s };
  const { region, access_key, s3_key_secret } = given;
  if ((region ?? s3_key_secret) === null) return { target, node: null };
  if (old.s3 === undefined)
    throw wrongInput(`backup target ${old.name} is a directory, which has no key or region`);
  const s3 = {
    region: region ?? old.s3.region,
    access_key: access_key ?? old.s3.access_key,
    secret_key: s3_key_secret ?? old.s3.secret_key,
  };
  return { target: { ...target, s3 }, node: nodeForTarget(ctx, old.name) };
}

export const backupTargetSetParams: Opcode<ModifyParams> = {
  id: 'OP_BACKUP_TARGET_SET_PARAMS',
  version: 1,
  rights: 'cluster',
  parse(input) {
    const given = parseModify(input);
    needSavedKey(given);
    if (given.access_key !== null && given.s3_key_secret === null)
      throw wrongInput('a new access_key needs its s3_key_secret', invalidParameter('s3_key_secret'));
    if (
      (given.region ??
        given.s3_key_secret ??
        given.timeout ??
        given.encryption_key_secret ??
        given.format ??
        given.compress) === null
    )
      throw wrongInput('nothing to change: expected a key, a region, a timeout, a format or compress');
    return given;
  },
  summary: ({ target }) => summary('OP_BACKUP_TARGET_SET_PARAMS', target),
  locks: ({ target }) => [cluster_shared, targetLock(target, true)],
  async run(ctx: RunContext, given) {
    const { target, node } = await ctx.learn('plan', () => planModify(ctx, given));
    if (node !== null) await ctx.step('check', node, 'backup.probe', { target, mode: 'check', token: '' });
    const { encryption_key_secret: encryption_key } = given;
    if (encryption_key !== null || given.compress)
      await prepareEncoding(ctx, target, encryption_key !== null);
    const { s3, timeout_s, compress, format } = target;
    const changes = {
      timeout_s,
      ...(s3 && { s3 }),
      ...(encryption_key !== null && { encryption_key }),
      ...(compress !== undefined && { compress }),
      ...(given.format && format !== undefined && { format }),
    };
    ctx.pointOfNoReturn();
    await ctx.commit('set', [{ type: 'backup-target-set', time: ctx.wall(), name: target.name, changes }]);
    return null;
  },
};

const parseName = parser({ target: name });

export const backupTargetTakeOver: Opcode<ReturnType<typeof parseName>> = {
  id: 'OP_BACKUP_TARGET_TAKE_OVER',
  version: 1,
  rights: 'cluster',
  parse: parseName,
  summary: ({ target }) => summary('OP_BACKUP_TARGET_TAKE_OVER', target),
  locks: ({ target }) => [cluster_shared, targetLock(target, true)],
  async run(ctx: RunContext, { target }) {
    const node = await ctx.learn('node', () => {
      needLevel(ctx, 'taking over a backup target');
      return nodeForTarget(ctx, target);
    });
    ctx.pointOfNoReturn();
    await ctx.step('take-over', node, 'backup.take-over', { target });
    return null;
  },
};

export const backupTargetRemove: Opcode<ReturnType<typeof parseName>> = {
  id: 'OP_BACKUP_TARGET_REMOVE',
  version: 1,
  rights: 'cluster',
  parse: parseName,
  summary: ({ target }) => summary('OP_BACKUP_TARGET_REMOVE', target),
  locks: ({ target }) => [cluster_shared, targetLock(target, true)],
  async run(ctx: RunContext, { target }) {
    const { node = null, location } = ctx.state.get('backup_targets', target) ?? {};
    const holder = ctx.state.get('nodes', node ?? '');
    await ctx.commit('remove', [asAsked({ type: 'backup-target-remove', time: ctx.wall(), name: target })]);
    ctx.pointOfNoReturn();
    if (holder !== undefined)
      await ctx.log(
        `its backups stay in ${location} on node ${holder.name}, and no longer prevent the removal of that node`,
      );
    return null;
  },
};
