/**
 * Tells everything about instances. Reads what this leader knows: nothing waits for it, and it waits for
 * nothing.
 */

import type { RunContext } from '../../engine/op-context.ts';
import { flag, listOf, name, optional, parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { clusterOf, needInstance } from '../common/lookup.ts';
import { instanceData } from './instance-data.ts';

/** The answer is kept with the job, on every node. */
const most_instances = 1_000;

const parse = parser({
  instances: optional(listOf(name, 100_000), []),
  static: optional(flag, false),
  // One index of the log is read: nothing changes meanwhile.
  use_locking: { ...optional(flag, false), unused: true },
});

interface QueryParams {
  /** Empty: all. */
  readonly instances: readonly string[];
  readonly static: boolean;
}

export const instanceQueryData: Opcode<QueryParams> = {
  id: 'OP_INSTANCE_QUERY_DATA',
  version: 1,
  rights: {
    public: false,
    // The route makes this list, not the client.
    permit: (check, op) => ({
      ...op,
      instances: (op['instances'] as unknown[]).map((word) => check.pinned('instance', 'read', word)),
    }),
  },
  parse,
  summary: () => summary('OP_INSTANCE_QUERY_DATA', null),
  locks: () => [],
  run({ state, ports }: RunContext, given) {
    const { instances: refs } = given;
    const cluster = clusterOf(state);
    const found = refs.length === 0 ? state.list('instances') : refs.map((ref) => needInstance(state, ref));
    if (found.length > most_instances)
      throw new OpError(
        'OpPrereqError',
        `too many instances (${found.length}): one job can query at most ${most_instances}`,
        'wrong_input',
      );
    const live = given.static ? null : ports.live;
    return Promise.resolve(
      Object.fromEntries(found.map((one) => [one.name, instanceData(state, cluster, one, live)])),
    );
  },
};
