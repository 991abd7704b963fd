/**
 * Parses the failure scenario that a user asks about: a number of nodes, a failure domain level, or named
 * nodes and domains.
 */
import type { StateView } from '../../config/api.ts';
import { cluster_key } from '../../config/keys.ts';
import { most_lost_nodes, readLoss } from '../../placement/redundancy/loss.ts';
import type { Loss } from '../../placement/redundancy/redundancy-model.ts';
import { failureDomains } from '../../placement/rules/failure-domains.ts';
import { wrongInput } from '../params.ts';

function domainsOf(state: StateView) {
  const tags = state.get('cluster', cluster_key)?.tags ?? [];
  const nodes = state.list('nodes');
  const { levels, of, names } = failureDomains(
    { tags, nodes: nodes.map(({ name, tags: own }) => ({ name, tags: own, failure_domains: [] })) },
    [],
  );
  return { levels: levels.slice(1), of, names, nodes };
}

/**
 * Parses a number of failed nodes, such as `2`, or a failure domain level, such as `rack`.
 * @throws OpError that says what was expected.
 */
export function needLoss(state: StateView, text: string): Loss {
  const loss = readLoss(text);
  const { levels } = domainsOf(state);
  const known =
    'level' in loss ? levels.includes(loss.level) : loss.nodes >= 1 && loss.nodes <= most_lost_nodes;
  if (known) return loss;
  throw wrongInput(`invalid failure scenario ${JSON.stringify(text)}: expected ${expectedLoss(levels)}`);
}

function expectedLoss(levels: readonly string[]): string {
  const numbers = `a number of nodes from 1 to ${most_lost_nodes}`;
  return levels.length === 0
    ? `${numbers}, or a failure domain level (none is defined; tag nodes with skein:domain:rack:NAME)`
    : `${numbers}, or a failure domain level (${levels.join(', ')})`;
}

/**
 * Like {@link needLoss}, but also accepts specific nodes or a specific domain: `n3`, `n3,n4`, `rack:r7`.
 * @throws OpError that says what was expected.
 */
export function readLost(state: StateView, text: string): { readonly lost: readonly string[] } | Loss {
  const { levels, of, names, nodes } = domainsOf(state);
  const parts = text.split(',');
  const found = parts.map((part) => nodes.find(({ name, uuid }) => name === part || uuid === part));
  if (found.every((node) => node !== undefined)) return { lost: found.map(({ uuid }) => uuid) };
  const [level = '', domain] = text.split(':');
  if (domain === undefined && parts.length === 1) {
    if (levels.includes(text) || /^\d+$/.test(text)) return needLoss(state, text);
  } else if (domain !== undefined && levels.includes(level)) {
    const at = levels.indexOf(level) + 1;
    const which = names[at]!.indexOf(domain);
    if (which >= 0)
      return {
        lost: nodes.flatMap(({ uuid }, node) => (of[at * nodes.length + node] === which ? [uuid] : [])),
      };
    throw wrongInput(`no node is in ${level} ${domain}: expected one of ${names[at]!.join(', ')}`);
  }
  const unknown = parts.find((_, at) => found[at] === undefined) ?? text;
  throw wrongInput(
    `there is no node ${JSON.stringify(unknown)}: expected node names (n3,n4), a failure domain (rack:r7), or ${expectedLoss(levels)}`,
  );
}
