/** Sets, removes and reads the tags of the cluster, a node group, a node, an instance or a network. */

import type { StateView } from '../../../config/api.ts';
import type { TagKind } from '../../../config/commands.ts';
import type { JobCommand } from '../../../config/copies/permitted.ts';
import type { LockRequest, OpInput } from '../../../config/model.ts';
import { checkTag } from '../../../config/validate.ts';
import { because } from '../../../errors/error-info.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { flag, listOf, nullable, oneOf, optional, parser, text, wrongInput } from '../../params.ts';
import { admitChange } from '../../planning/admit-change.ts';
import { leastMemory } from '../../planning/ballooning.ts';
import { ignoredTags } from '../../planning/ignored-tags.ts';
import { newRuleProblem } from '../../planning/rule-check.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { checkExclusive, checkExclusiveGroup } from '../common/exclusive-check.ts';
import {
  cluster_params,
  cluster_shared,
  clusterOf,
  findInstance,
  findNode,
  needInstance,
  needNetwork,
  needNode,
  networkLock,
  nodeLock,
} from '../common/lookup.ts';

const where = {
  kind: oneOf<TagKind>('cluster', 'nodegroup', 'node', 'instance', 'network'),
  name: nullable(text),
};
const parseChange = parser({ ...where, tags: listOf(text, 4_096) });
const parseGet = parser({ ...where, use_locking: { ...optional(flag, false), unused: true } });

interface TagTarget {
  readonly kind: TagKind;
  readonly name: string;
}
interface TagChange extends TagTarget {
  readonly tags: readonly string[];
}

function targetOf(input: OpInput, given: { kind: TagKind; name: string | null }): TagTarget {
  if (given.kind === 'cluster') return { kind: 'cluster', name: '' };
  if (!given.name)
    throw wrongInput(
      `${input.OP_ID}: parameter name is missing: expected the name or the UUID of a ${given.kind}`,
    );
  return { kind: given.kind, name: given.name };
}

function find(
  state: StateView,
  { kind, name }: TagTarget,
): { readonly uuid: string; readonly tags: readonly string[] } {
  switch (kind) {
    case 'cluster':
      return { uuid: '', tags: clusterOf(state).tags };
    case 'node':
      return needNode(state, name);
    case 'instance':
      return needInstance(state, name);
    case 'nodegroup': {
      const group = state.get('groups', name) ?? state.list('groups').find((each) => each.name === name);
      if (!group)
        throw new OpError(
          'OpPrereqError',
          `there is no node group ${JSON.stringify(name)}`,
          'unknown_entity',
          because('not-found', { kind: 'group', name }),
        );
      return group;
    }
    case 'network':
      return needNetwork(state, name);
    default:
      return kind satisfies never;
  }
}

function locks({ kind, name }: TagTarget, state: StateView): readonly LockRequest[] {
  switch (kind) {
    case 'cluster':
      return [cluster_shared, cluster_params];
    case 'node': {
      // The node lock is shared, because every job of an instance on the node holds it. Waiting for it
      // exclusively would block all of these jobs.
      const node = nodeLock(findNode(state, name)?.uuid ?? name, false);
      return [cluster_shared, node, { name: `${node.name}/tags`, exclusive: true }];
    }
    case 'instance':
      return [
        cluster_shared,
        { name: `instance/${findInstance(state, name)?.name ?? name}`, exclusive: true },
      ];
    case 'nodegroup': {
      const group = state.get('groups', name) ?? state.list('groups').find((each) => each.name === name);
      return [cluster_shared, { name: `group/${group?.uuid ?? name}`, exclusive: true }];
    }
    case 'network':
      return [cluster_shared, networkLock(state, name, true)];
    default:
      return kind satisfies never;
  }
}

function tagChange(id: 'OP_TAGS_SET' | 'OP_TAGS_DEL'): Opcode<TagChange> {
  return {
    id,
    version: 1,
    rights: {
      public: true,
      permit(check, op) {
        // The cast is safe, because the routes of the remote API have validated `kind`.
        const kind = op['kind'] as TagKind;
        if (kind !== 'cluster')
          return { ...op, name: check.pinned(kind === 'nodegroup' ? 'group' : kind, 'tag', op['name']) };
        check.needAll(kind, 'tag', 'its tags');
        return op;
      },
    },
    parse(input) {
      const { tags, ...given } = parseChange(input);
      for (const tag of tags) {
        const wrong = checkTag(tag);
        if (wrong !== null) throw wrongInput(`${id}: ${wrong}`);
      }
      return { ...targetOf(input, given), tags };
    },
    summary: (given) => summary(id, given.name || given.kind),
    locks,
    effectOnGuest: () => 'none',
    async run(ctx: RunContext, given) {
      const [add, remove] = id === 'OP_TAGS_SET' ? [given.tags, []] : [[], given.tags];
      const { uuid, problem } = await ctx.learn('target', async () => {
        const found = find(ctx.state, given);
        const missing = given.tags.filter((tag) => !found.tags.includes(tag));
        if (id === 'OP_TAGS_DEL' && missing.length > 0) {
          throw new OpError(
            'OpPrereqError',
            `${given.kind} ${given.name} has no tag ${missing.join(', ')}`,
            'unknown_entity',
          );
        }
        const { kind } = given;
        if (kind === 'nodegroup') checkExclusiveGroup(ctx, found, add);
        if (kind === 'instance') {
          const before = needInstance(ctx.state, given.name);
          const after = { ...before, tags: [...before.tags, ...add] };
          const { node } = before.owner;
          checkExclusive(ctx, node, after, before);
          if (leastMemory(ctx.state, after, node) > leastMemory(ctx.state, before, node))
            await admitChange(ctx, 'instances', after);
        }
        return {
          uuid: found.uuid,
          problem: newRuleProblem(ctx.state, { kind, uuid: found.uuid, add, remove }),
        };
      });
      // Removing tags only causes a warning, because the removal may be a necessary step towards valid
      // placement rules.
      if (problem !== null && add.length > 0) throw wrongInput(problem);
      if (problem !== null) await ctx.log(`placement ignores these rules: ${problem}`, 'warning');
      const command: JobCommand = { type: 'tags', time: ctx.wall(), kind: given.kind, uuid, add, remove };
      await ctx.commit('tags', [command]);
      for (const warning of ignoredTags(add)) await ctx.log(warning, 'warning');
      return null;
    },
  };
}

export const tagsSet = tagChange('OP_TAGS_SET');
export const tagsDel = tagChange('OP_TAGS_DEL');

export const tagsGet: Opcode<TagTarget> = {
  id: 'OP_TAGS_GET',
  version: 1,
  rights: 'internal',
  parse: (input) => targetOf(input, parseGet(input)),
  summary: (given) => summary('OP_TAGS_GET', given.name || given.kind),
  locks: () => [cluster_shared],
  run: (ctx: RunContext, given) => ctx.learn('tags', () => find(ctx.state, given).tags),
};
