/** Adds an image to the catalog: one node fetches and checks it, and others copy it from there. */

import { levelHasCommand } from '../../../config/commands.ts';
import type { Node } from '../../../config/model.ts';
import { needProject } from '../../../config/projects/lookup.ts';
import { checkImageName } from '../../../config/validate.ts';
import { invalidParameter } from '../../../errors/error-info.ts';
import { checksumFor } from '../../../text/checksum.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { projectOfJob } from '../../members/scope.ts';
import { integer, name, nullable, optional, type Param, parser, shorten, wrongInput } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { cluster_shared, clusterOf, needNode, unavailableText } from '../common/lookup.ts';
import { asOpError } from '../common/refusals.ts';
import { isImageLocation } from '../instance/os-image.ts';
import { needCatalogRoom } from '../project/catalog-share.ts';

const checksum: Param<string> = {
  expected: 'a checksum, or lines of a checksum file, of at most 16,384 characters',
  schema: { type: 'string' },
  required: true,
  read: (value) => (typeof value === 'string' && value.length <= 16_384 ? value : undefined),
};

const source: Param<string> = {
  expected: 'an absolute path, or an http or https URL without credentials',
  schema: { type: 'string' },
  required: true,
  read: (value) => (typeof value === 'string' && isImageLocation(value) ? value : undefined),
};

const parse = parser({
  image_name: name,
  source,
  checksum: nullable(checksum),
  node_name: nullable(name),
  copies: optional(integer(1, 16), 2),
  project: nullable(name),
});

type AddParams = ReturnType<typeof parse>;

const isUsable = (node: Node): boolean => !node.offline && node.health === 'member';

/**
 * Returns the node that fetches the image, followed by the nodes that copy it. Nodes with few images are
 * preferred, and then nodes that joined earlier.
 */
function chooseNodes({ state }: RunContext, given: AddParams): readonly string[] {
  const { image_name, node_name, copies, project } = given;
  if (project !== null) asOpError(() => needProject(state, project));
  if (!levelHasCommand(clusterOf(state).feature_level, 'image-add'))
    throw wrongInput('the image catalog needs feature level 3; run skein cluster upgrade');
  if (state.get('images', image_name) !== undefined)
    throw new OpError('OpPrereqError', `image ${image_name} already exists`, 'already_exists');
  needCatalogRoom(state, 'images', project);
  const held = state.list('images').flatMap(({ nodes }) => nodes);
  const load = (uuid: string): number => held.filter((each) => each === uuid).length;
  const named = node_name === null ? [] : [needNode(state, node_name)];
  const unusable = named.find((node) => !isUsable(node));
  if (unusable)
    throw new OpError(
      'OpPrereqError',
      `node ${unusable.name} is ${unavailableText(unusable)}${given.source.startsWith('/') ? '; it has to read the file, so try again later or on another node' : ''}`,
      'wrong_state',
    );
  const others = state
    .list('nodes')
    .filter((node) => isUsable(node) && node.vm_capable)
    .sort((a, b) => load(a.uuid) - load(b.uuid) || a.member - b.member)
    .map(({ uuid }) => uuid);
  const nodes = [...new Set([...named.map(({ uuid }) => uuid), ...others])].slice(0, copies);
  if (nodes.length === 0) throw new OpError('OpPrereqError', 'no node can store the image', 'wrong_state');
  return nodes;
}

export const imageAdd: Opcode<AddParams> = {
  id: 'OP_IMAGE_ADD',
  version: 1,
  rights: 'cluster',
  parse(input) {
    const given = parse(input);
    const wrong = checkImageName(given.image_name);
    if (wrong !== null) throw wrongInput(wrong, invalidParameter('image_name'));
    if (given.source.startsWith('/') && given.node_name === null)
      throw wrongInput(`${shorten(given.source)} is a file, so node_name must say which node has it`);
    try {
      return {
        ...given,
        checksum: given.checksum === null ? null : checksumFor(given.checksum, given.source),
      };
    } catch (error) {
      throw wrongInput(`invalid checksum: ${(error as Error).message}`, invalidParameter('checksum'));
    }
  },
  summary: ({ image_name }) => summary('OP_IMAGE_ADD', image_name),
  locks: ({ image_name }) => [cluster_shared, { name: `image/${image_name}`, exclusive: true }],
  async run(ctx: RunContext, given) {
    const [first, ...others] = await ctx.learn('nodes', () => chooseNodes(ctx, given));
    const uuid = await ctx.uuid('uuid');
    const { image_name, source, checksum, project } = given;
    const upload_of = projectOfJob(ctx)?.uuid;
    const undo = { verb: 'image.prune', args: { image: uuid } } as const;
    if (upload_of === undefined)
      await ctx.log(`reading ${source} on node ${needNode(ctx.state, first!).name}`);
    const file = { image: uuid, source, checksum, ...(upload_of && { upload_of }) };
    const facts = await ctx.step('fetch', first!, 'image.fetch', file, { undo });
    if (checksum === null && !source.startsWith('/'))
      await ctx.log(`no checksum was given, so the download was not verified`, 'warning');
    if (/^(md5|sha1):/.test(checksum ?? ''))
      await ctx.log('MD5 and SHA-1 detect a damaged file, but not a forged one', 'warning');
    const image = {
      uuid,
      name: image_name,
      source,
      ...facts,
      nodes: [first!, ...others],
      ...(project && { project }),
    };
    const time = ctx.wall();
    await ctx.commit(
      'add',
      [{ type: 'image-add', time, image }],
      [{ type: 'image-remove', time, name: image_name }],
    );
    for (const [at, node] of others.entries()) {
      const args = { image: uuid, name: image_name };
      await ctx.step(`copy-${at}`, node, 'image.copy', args, { undo });
    }
    return uuid;
  },
};
