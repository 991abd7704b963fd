/** Adds an image to the catalog: one node fetches and checks it, and others copy it from there. */

import { levelHasCommand } from '../../../config/commands.ts';
import { max_former_uuids } from '../../../config/images/image-schemas.ts';
import { isReleaseName } from '../../../config/images/named-images.ts';
import { levelHas } from '../../../config/levels.ts';
import type { Image, Node } from '../../../config/model.ts';
import { needProject } from '../../../config/projects/lookup.ts';
import { checkImageName } from '../../../config/validate.ts';
import { invalidParameter } from '../../../errors/error-info.ts';
import { checksumFor } from '../../../text/checksum.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { projectOfJob } from '../../members/scope.ts';
import {
  flag,
  integer,
  name,
  nullable,
  optional,
  type Param,
  parser,
  shorten,
  wrongInput,
} from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { cluster_shared, clusterOf, needNode, unavailableText } from '../common/lookup.ts';
import { asOpError } from '../common/refusals.ts';
import { isImageLocation } from '../instance/os-image.ts';
import { needCatalogRoom } from '../project/catalog-share.ts';
import { needNamedImage } from './image-sources.ts';

const checksum: Param<string> = {
  expected: 'a checksum, or lines of a checksum file, of at most 16,384 characters',
  schema: { type: 'string' },
  required: true,
  read: (value) => (typeof value === 'string' && value.length <= 16_384 ? value : undefined),
};

const source: Param<string> = {
  expected: 'an absolute path, or an http or https URL without credentials, or a name such as debian/13',
  schema: { type: 'string' },
  required: true,
  read: (value) =>
    typeof value === 'string' && (isImageLocation(value) || isReleaseName(value)) ? value : undefined,
};

const parse = parser({
  image_name: name,
  source,
  checksum: nullable(checksum),
  node_name: nullable(name),
  copies: optional(integer(1, 16), 2),
  project: nullable(name),
  refresh: optional(flag, false),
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
  if (state.get('images', image_name) === undefined) needCatalogRoom(state, 'images', project);
  else if (!given.refresh)
    throw new OpError('OpPrereqError', `image ${image_name} already exists`, 'already_exists');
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

type NewImage = Omit<Image, 'ctime'>;

const pruning = (image: string) => ({ undo: { verb: 'image.prune', args: { image } } }) as const;

async function fetchImage(ctx: RunContext, given: AddParams, nodes: readonly string[]): Promise<NewImage> {
  const first = nodes[0]!;
  const uuid = await ctx.uuid('uuid');
  const { image_name, source, checksum, project } = given;
  const upload_of = projectOfJob(ctx)?.uuid;
  if (upload_of === undefined) await ctx.log(`reading ${source} on node ${needNode(ctx.state, first).name}`);
  const file = { image: uuid, source, checksum, ...(upload_of && { upload_of }) };
  const facts = await ctx.step('fetch', first, 'image.fetch', file, pruning(uuid));
  if (checksum === null && !source.startsWith('/'))
    await ctx.log(`no checksum was given, so the download was not verified`, 'warning');
  if (/^(md5|sha1):/.test(checksum ?? ''))
    await ctx.log('MD5 and SHA-1 detect a damaged file, but not a forged one', 'warning');
  return { uuid, name: image_name, source, ...facts, nodes, ...(project && { project }) };
}

async function copyToOthers(ctx: RunContext, { uuid, name, nodes }: NewImage): Promise<void> {
  for (const [at, node] of nodes.slice(1).entries())
    await ctx.step(`copy-${at}`, node, 'image.copy', { image: uuid, name }, pruning(uuid));
}

async function addToCatalog(ctx: RunContext, image: NewImage): Promise<string> {
  const time = ctx.wall();
  await ctx.commit(
    'add',
    [{ type: 'image-add', time, image }],
    [{ type: 'image-remove', time, name: image.name }],
  );
  await copyToOthers(ctx, image);
  return image.uuid;
}

/** Exchanges the entry in one commit, so that the name always has an image. */
async function replaceInCatalog(ctx: RunContext, old: Image, image: NewImage): Promise<string> {
  if (old.sha256 === image.sha256) {
    await ctx.step('discard', image.nodes[0]!, 'image.prune', { image: image.uuid });
    await ctx.log(`image ${old.name} is up to date`);
    return old.uuid;
  }
  const online = await ctx.learn('online', () =>
    ctx.state
      .list('nodes')
      .filter(isUsable)
      .map(({ uuid }) => uuid),
  );
  const time = ctx.wall();
  const former_uuids = [old.uuid, ...(old.former_uuids ?? [])].slice(0, max_former_uuids);
  const remembers = levelHas(clusterOf(ctx.state).feature_level, 'the former UUIDs of an image');
  ctx.pointOfNoReturn();
  await ctx.commit('replace', [
    { type: 'image-remove', time, name: old.name },
    { type: 'image-add', time, image: remembers ? { ...image, former_uuids } : image },
  ]);
  await copyToOthers(ctx, image);
  await Promise.all(
    online.map((node, at) =>
      ctx.step(`prune-${at}`, node, 'image.prune', { image: old.uuid }, { tolerate_lost: true }),
    ),
  );
  return image.uuid;
}

/** Returns the image that already has the name, if it may stand in for the download or be replaced by it. */
function earlierImage({ state }: RunContext, { image_name, project, refresh }: AddParams): Image | null {
  const old = state.get('images', image_name);
  if (old === undefined) return null;
  const refusal = (why: string): OpError =>
    new OpError(
      'OpPrereqError',
      `image ${image_name} already exists, and ${why}; remove it first`,
      'already_exists',
    );
  if ((old.project ?? null) !== project)
    throw refusal(old.project ? `belongs to project ${old.project}` : 'belongs to no project');
  if (old.format === 'iso') throw refusal('is an ISO');
  if (refresh && old.source.startsWith('/')) throw refusal('may be the only copy of a file');
  return old;
}

/** Downloads a cloud image unless the catalog has it, so that several jobs can ask for it at once. */
async function addByName(ctx: RunContext, given: AddParams): Promise<string> {
  const { url, checksum_url, old } = await ctx.learn('named', () => ({
    ...needNamedImage(ctx.state, given.source),
    old: earlierImage(ctx, given),
  }));
  if (old !== null && !given.refresh) {
    await ctx.log(`image ${old.name} is already in the catalog`);
    return old.uuid;
  }
  const copies = Math.max(given.copies, old?.nodes.length ?? 0);
  const nodes = await ctx.learn('nodes', () => chooseNodes(ctx, { ...given, copies }));
  const checksum =
    given.checksum ??
    (await ctx.step('checksum', nodes[0]!, 'image.checksum', { url: checksum_url, source: url }));
  const image = await fetchImage(ctx, { ...given, source: url, checksum }, nodes);
  await ctx.log('the checksum of the download is correct');
  return old === null ? addToCatalog(ctx, image) : replaceInCatalog(ctx, old, image);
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
    if (given.refresh && !isReleaseName(given.source))
      throw wrongInput(
        'only an image with a name such as debian/13 can be refreshed',
        invalidParameter('refresh'),
      );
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
    if (isReleaseName(given.source)) return addByName(ctx, given);
    const nodes = await ctx.learn('nodes', () => chooseNodes(ctx, given));
    return addToCatalog(ctx, await fetchImage(ctx, given, nodes));
  },
};
