/**
 * Returns detailed information about instances. It reads only what the leader already knows and takes no
 * locks, so it neither waits for other jobs nor blocks them.
 */

import type { RunContext } from '../../engine/op-context.ts';
import { flag, listOf, name, optional, parser } from '../../params.ts';
import { readsListed } from '../../rights.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { clusterOf, needInstance } from '../common/lookup.ts';
import { instanceData } from './instance-data.ts';

/** The number is limited because the result is stored with the job, on every node. */
const max_instances = 1_000;

const parse = parser({
  instances: optional(listOf(name, 100_000), []),
  static: optional(flag, false),
  // No locks are needed, because everything is read from one consistent version of the configuration.
  use_locking: { ...optional(flag, false), unused: true },
});

interface QueryParams {
  /** The instances to query. An empty list means all instances. */
  readonly instances: readonly string[];
  readonly static: boolean;
}

export const instanceQueryData: Opcode<QueryParams> = {
  id: 'OP_INSTANCE_QUERY_DATA',
  version: 1,
  rights: readsListed('instance', 'instances'),
  parse,
  summary: () => summary('OP_INSTANCE_QUERY_DATA', null),
  locks: () => [],
  run({ state, ports }: RunContext, given) {
    const { instances: refs } = given;
    const cluster = clusterOf(state);
    const found = refs.length === 0 ? state.list('instances') : refs.map((ref) => needInstance(state, ref));
    if (found.length > max_instances)
      throw new OpError(
        'OpPrereqError',
        `too many instances (${found.length}): one job can query at most ${max_instances}`,
        'wrong_input',
      );
    const live = given.static ? null : ports.live;
    return Promise.resolve(
      Object.fromEntries(found.map((one) => [one.name, instanceData(state, cluster, one, live)])),
    );
  },
};
