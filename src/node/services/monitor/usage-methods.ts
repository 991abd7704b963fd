/** The API methods that report what nodes and instances use. None of them needs a leader. */
import * as z from 'zod';
import { findNamed, findNamedInstance } from '../../../ops/engine/full-names.ts';
import { ApiFailure } from '../../base/api/api-server.ts';
import { clusterMethod, no_params } from '../../base/api/method.ts';
import type { Member } from '../../base/member-types.ts';
import { guardHistory, guardNodeFacts, guardUsage } from '../access/token-usage.ts';
import { gatherHistory } from './cluster-usage.ts';
import type { NodeFacts } from './prometheus/fact-types.ts';
import { type History, max_history_s, type Usage } from './usage-types.ts';

interface UsageDeps {
  readonly member: Member;
  usage(): Promise<Usage>;
  facts(): Promise<NodeFacts>;
}

export const usage_methods = {
  /** What nodes and instances use now. */
  usage: clusterMethod({
    params: no_params,
    access: guardUsage,
    run: ({ usage }: UsageDeps): Promise<Usage> => usage(),
  }),
  /** The figures of this node for Prometheus. */
  'metrics.node': clusterMethod({
    params: no_params,
    access: guardNodeFacts,
    run: ({ facts }: UsageDeps): Promise<NodeFacts> => facts(),
  }),
  'usage.history': clusterMethod({
    params: z.object({
      kind: z.enum(['node', 'instance']),
      name: z.string().max(255),
      seconds: z.number().int().min(1).max(max_history_s),
    }),
    access: guardHistory,
    async run({ member }: UsageDeps, { kind, name, seconds }): Promise<History> {
      const found =
        kind === 'node' ? findNamed(member.state.list('nodes'), name) : findNamedInstance(member.state, name);
      if (found) return await gatherHistory(member, kind, found.uuid, seconds);
      throw new ApiFailure(
        'not-found',
        `${kind} ${JSON.stringify(name)} does not exist`,
        `skein ${kind} list`,
      );
    },
  }),
};
