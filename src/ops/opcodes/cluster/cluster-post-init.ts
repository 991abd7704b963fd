/**
 * Runs the `cluster-init` hooks and does nothing else. The node that creates a cluster runs them
 * automatically; this opcode runs them again.
 */
import { clusterHooks } from '../../hooks/declare-hooks.ts';
import { parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { cluster_shared } from '../common/lookup.ts';

/** The result is always true. */
export const clusterPostInit: Opcode<unknown> = {
  id: 'OP_CLUSTER_POST_INIT',
  version: 1,
  rights: 'internal',
  hooks: clusterHooks('cluster-init', { pre: 'nobody' }),
  parse: parser({}),
  summary: () => summary('OP_CLUSTER_POST_INIT', null),
  locks: () => [cluster_shared],
  run: () => Promise.resolve(true),
};
