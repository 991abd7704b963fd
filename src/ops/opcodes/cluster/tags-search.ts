/**
 * Finds all tags that match a regular expression. Each tag is returned with Ganeti's path of the tagged
 * object.
 */
import { RE2JS } from 're2js';
import { name, parser, shorten, wrongInput } from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { cluster_shared, clusterOf } from '../common/lookup.ts';

const parse = parser({ pattern: name });
const paths = [
  ['groups', 'nodegroups'],
  ['nodes', 'nodes'],
  ['instances', 'instances'],
  ['networks', 'networks'],
] as const;
/** The result is limited because it is stored in a Raft log entry. */
const max_results = 10_000;

export const tagsSearch: Opcode<RE2JS> = {
  id: 'OP_TAGS_SEARCH',
  version: 1,
  rights: 'internal',
  parse(input) {
    const { pattern } = parse(input);
    try {
      return RE2JS.compile(pattern);
    } catch (error) {
      throw wrongInput(
        `OP_TAGS_SEARCH: parameter pattern is ${shorten(pattern)}: expected a regular expression (${(error as Error).message})`,
      );
    }
  },
  summary: (pattern) => summary('OP_TAGS_SEARCH', pattern.pattern()),
  locks: () => [cluster_shared],
  run: (ctx, pattern) =>
    ctx.learn('tags', () => {
      const on = (path: string, tags: readonly string[]) =>
        tags.filter((tag) => pattern.matcher(tag).find()).map((tag) => [path, tag]);
      const found = [
        ...on('/cluster', clusterOf(ctx.state).tags),
        ...paths.flatMap(([table, path]) =>
          ctx.state.list(table).flatMap((each) => on(`/${path}/${each.name}`, each.tags)),
        ),
      ];
      if (found.length <= max_results) return found;
      throw wrongInput(
        `${found.length} tags match: a job result is limited to ${max_results}; use skein tag search to see all`,
      );
    }),
};
