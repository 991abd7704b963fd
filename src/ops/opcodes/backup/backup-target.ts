/** Adds a backup target after the nodes have tried it, and removes one. Neither deletes a backup. */

import { backup_target_kinds, checkTargetLocation, checkTargetName } from '../../../config/backups.ts';
import { levelHas } from '../../../config/levels.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { integer, name, nullable, oneOf, optional, parser, text, wrongInput } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { cluster_shared, clusterOf, needNode } from '../common/lookup.ts';
import { isUsable, targetLock } from './target-lookup.ts';

const parseAdd = parser({
  target: name,
  kind: oneOf(...backup_target_kinds),
  location: text,
  node_name: nullable(name),
  region: optional(name, 'us-east-1'),
  access_key: nullable(name),
  s3_key_secret: nullable(text),
  timeout: optional(integer(1, 86_400), 120),
});

type AddParams = ReturnType<typeof parseAdd>;

/** The nodes that try the target. The first one prepares it. */
function probingNodes({ state }: RunContext, { target, node_name }: AddParams): readonly string[] {
  if (!levelHas(clusterOf(state).feature_level, 'backup-target-add'))
    throw wrongInput('backup targets need feature level 3; run skein cluster upgrade');
  if (state.get('backup_targets', target) !== undefined)
    throw new OpError('OpPrereqError', `backup target ${target} already exists`, 'already_exists');
  const nodes =
    node_name === null ? state.list('nodes').filter((node) => node.vm_capable) : [needNode(state, node_name)];
  const usable = nodes.filter(isUsable).map(({ uuid }) => uuid);
  if (usable.length > 0) return usable;
  throw new OpError(
    'OpPrereqError',
    `${node_name === null ? 'every node' : `node ${node_name}`} is offline or down`,
    'wrong_state',
  );
}

export const backupTargetAdd: Opcode<AddParams> = {
  id: 'OP_BACKUP_TARGET_ADD',
  version: 1,
  parse(input) {
    const given = parseAdd(input);
    const { kind, access_key, s3_key_secret } = given;
    const wrong = checkTargetName(given.target) ?? checkTargetLocation(kind, given.location);
    if (wrong !== null) throw wrongInput(wrong);
    if ((kind === 'local') !== (given.node_name !== null))
      throw wrongInput('a local target needs node_name, and no other kind takes it');
    if ([access_key, s3_key_secret].some((value) => (kind === 's3') !== (value !== null)))
      throw wrongInput('an S3 target needs access_key and s3_key_secret, and no other kind takes them');
    return given;
  },
  summary: ({ target }) => summary('OP_BACKUP_TARGET_ADD', target),
  locks: ({ target }) => [cluster_shared, targetLock(target, true)],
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
    };
    const probe = { target, token: await ctx.uuid('token') };
    const undo = { verb: 'backup.probe', args: { ...probe, mode: 'undo' } } as const;
    await ctx.step('prepare', first!, 'backup.probe', { ...probe, mode: 'create' }, { undo });
    await Promise.all(
      others.map((node, at) => ctx.step(`check-${at}`, node, 'backup.probe', { ...probe, mode: 'check' })),
    );
    const time = ctx.wall();
    await ctx.commit(
      'add',
      [{ type: 'backup-target-add', time, target }],
      [{ type: 'backup-target-remove', time, name: target.name }],
    );
    return null;
  },
};

const parseRemove = parser({ target: name });

export const backupTargetRemove: Opcode<ReturnType<typeof parseRemove>> = {
  id: 'OP_BACKUP_TARGET_REMOVE',
  version: 1,
  parse: parseRemove,
  summary: ({ target }) => summary('OP_BACKUP_TARGET_REMOVE', target),
  locks: ({ target }) => [cluster_shared, targetLock(target, true)],
  async run(ctx: RunContext, { target }) {
    await ctx.commit('remove', [{ type: 'backup-target-remove', time: ctx.wall(), name: target }]);
    ctx.pointOfNoReturn();
    return null;
  },
};
