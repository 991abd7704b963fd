/**
 * Runs hooks as a separate job. This is used for a node's join, which is not a job, and for a repair, which
 * cannot wait for its hooks (docs/reference/hooks.md).
 */

import type { RunContext } from '../../engine/op-context.ts';
import { runPost, runPre } from '../../hooks/run-hooked.ts';
import { listOf, name, oneOf, optional, params, parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { cluster_shared } from '../common/lookup.ts';

const parse = parser({
  hook: name,
  phase: optional(oneOf('pre', 'post'), 'post'),
  nodes: listOf(name, 1_000),
  env: params,
});

export const hooksRun: Opcode<ReturnType<typeof parse>> = {
  id: 'OP_HOOKS_RUN',
  version: 1,
  rights: 'internal',
  parse,
  summary: ({ hook }) => summary('OP_HOOKS_RUN', hook),
  locks: () => [cluster_shared],
  async run(ctx: RunContext, { hook, phase, nodes, env }) {
    const texts = Object.fromEntries(Object.entries(env).map(([key, value]) => [key, String(value)]));
    await (phase === 'pre' ? runPre : runPost)(ctx, hook, texts, nodes);
    return null;
  },
};
