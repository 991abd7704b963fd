/**
 * Limits resource usage figures to the nodes and instances that the caller (a token or a user) may read. This
 * file does no I/O.
 */

import { namesAllowed } from '../../../config/access/api-token.ts';
import type { NamedKind } from '../../../ops/rights.ts';
import { type Bearer, hasRole, lacks, mayRead, type Pass, pinned } from '../../base/api/bearer.ts';
import type { NodeFacts } from '../monitor/prometheus/fact-types.ts';
import type { History, Usage } from '../monitor/usage-types.ts';
import { isMember } from './members/reader.ts';
import { seesInstanceNamed } from './members/visible-state.ts';

/** @throws HttpError 403 if the token may read neither a node nor an instance */
function needSomething(who: Bearer): void {
  const kinds = ['node', 'instance'] as const;
  if (!isMember(who) && kinds.every((kind) => namesAllowed(who.token.rights, kind, 'read').length === 0))
    throw lacks(who, 'instance', 'read', 'any of them');
}

export async function guardNodeFacts<P>(who: Bearer, params: P, pass: Pass<P>): Promise<NodeFacts> {
  needSomething(who);
  const facts = (await pass(params)) as NodeFacts;
  const isInstance = seesInstanceNamed(who);
  return {
    ...facts,
    host: mayRead(who, 'node')(facts.node) ? facts.host : null,
    instances: facts.instances.filter(({ name }) => isInstance(name)),
  };
}

export async function guardUsage<P>(who: Bearer, params: P, pass: Pass<P>): Promise<Usage> {
  needSomething(who);
  const { time, unreachable, nodes, instances } = (await pass(params)) as Usage;
  const [isNode, isInstance] = [mayRead(who, 'node'), mayRead(who, 'instance')];
  return {
    time,
    unreachable: unreachable.filter(isNode),
    nodes: nodes.filter(({ name }) => isNode(name)),
    instances: instances.filter(
      ({ name, uuid }) =>
        isInstance(name) ||
        (isMember(who) && hasRole(who, who.state.get('instances', uuid)?.project, 'viewer')),
    ),
  };
}

/** @throws HttpError 403 unless the token may read the node or instance */
export async function guardHistory<P extends { kind: NamedKind; name: string }>(
  who: Bearer,
  params: P,
  pass: Pass<P>,
): Promise<History> {
  const found = (await pass({ ...params, name: pinned(who, params.kind, 'read', params.name) })) as History;
  return { ...found, unreachable: found.unreachable.filter(mayRead(who, 'node')) };
}
