/** The command that adds and removes tags on the cluster, node groups, nodes, instances and networks. */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { cluster_key } from '../keys.ts';
import { beginTagLifetimes } from '../lifetimes/timed-tags.ts';
import { type CommandWith, command } from '../store/declare-command.ts';
import { type Draft, touched } from '../store/draft.ts';
import { refuse, shown } from '../store/refused.ts';
import { checkTagCount } from '../validate.ts';

const tags_fields = {
  kind: z.enum(['cluster', 'nodegroup', 'node', 'instance', 'network']),
  uuid: z.union([z.literal(''), is.id]),
  add: is.tags,
  remove: is.tags,
};

export const tags_commands = {
  /**
   * Adds tags first, and then removes tags. Removing a tag that the object lacks is refused. Returns the
   * resulting tags.
   */
  tags: command({
    level: 1,
    fields: tags_fields,
    apply(draft, command): readonly string[] {
      const before = tagsOf(draft, command.kind, command.uuid);
      const tags = new Set([...before, ...command.add]);
      const wrong = checkTagCount(command.kind, tags.size);
      if (wrong !== null) refuse('invalid', wrong);
      for (const tag of command.remove) {
        if (!tags.delete(tag)) refuse('not-found', `the ${command.kind} has no tag ${shown(tag)}`);
      }
      const after = [...tags].sort();
      const same = after.length === before.length && after.every((tag, at) => tag === before[at]);
      if (!same) putTags(draft, command, after);
      if (command.kind !== 'network') beginTagLifetimes(draft, command.add, command.time);
      return after;
    },
  }),
};

function tagsOf(
  draft: Draft,
  kind: CommandWith<typeof tags_fields>['kind'],
  uuid: string,
): readonly string[] {
  switch (kind) {
    case 'cluster': {
      const cluster = draft.cluster();
      if (uuid !== '' && uuid !== cluster.uuid)
        refuse('not-found', `there is no cluster ${uuid}: this one is ${cluster.uuid}`);
      return cluster.tags;
    }
    case 'nodegroup':
      return draft.group(uuid).tags;
    case 'node':
      return draft.node(uuid).tags;
    case 'instance':
      return draft.instance(uuid).tags;
    case 'network':
      return draft.network(uuid).tags;
    default:
      return kind satisfies never;
  }
}

function putTags(draft: Draft, command: CommandWith<typeof tags_fields>, tags: readonly string[]): void {
  const { kind, uuid, time } = command;
  switch (kind) {
    case 'cluster':
      draft.put('cluster', cluster_key, touched({ ...draft.cluster(), tags }, time));
      break;
    case 'nodegroup':
      draft.put('groups', uuid, touched({ ...draft.group(uuid), tags }, time));
      break;
    case 'node':
      draft.put('nodes', uuid, touched({ ...draft.node(uuid), tags }, time));
      break;
    case 'instance':
      draft.put('instances', uuid, touched({ ...draft.instance(uuid), tags }, time));
      break;
    case 'network':
      draft.put('networks', uuid, touched({ ...draft.network(uuid), tags }, time));
      break;
    default:
      kind satisfies never;
  }
}
