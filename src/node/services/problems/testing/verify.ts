/** Runs the catalogue as `cluster verify` does, on a state and on answers that a test gives. */

import type { StateView } from '../../../../config/api.ts';
import type { Verdict, VerifyAsk } from '../../../../ops/opcodes/verify/finding.ts';
import { aReport } from '../../../../ops/testing/placement-state.ts';
import type { LiveNode } from '../../../../ops/types.ts';
import type { NodeVerifyReport } from '../../../../ops/verbs/host-verbs.ts';
import { runAtOnce } from '../../../base/api/paced.ts';
import { verifyCluster } from '../verify-view.ts';

export interface Verification {
  /** What the nodes answer, by UUID. The others answer that they have no guests and no faults. */
  readonly answers?: Readonly<Record<string, Partial<NodeVerifyReport>>>;
  /** The UUIDs of the nodes that are asked. The default is all nodes. */
  readonly asked?: readonly string[];
  readonly live?: Readonly<Record<string, Partial<LiveNode>>>;
  readonly wall_s?: number;
  readonly stranded?: VerifyAsk['stranded'];
  /** Only the lines with these codes are returned. */
  readonly codes?: readonly string[];
}

export function verified(state: StateView, given: Verification = {}): readonly Verdict['line'][] {
  const { answers = {}, wall_s = 0, stranded = null, codes, asked } = given;
  const nodes = state.list('nodes');
  const healthy: NodeVerifyReport = {
    guests: [],
    orphan_files: [],
    missing_disks: [],
    applied_index: 1,
    state_hash_at: { index: 1, hash: 'a' },
    version: '1',
    wall_time: wall_s,
    hypervisors: {},
    free_mib: {},
  };
  const reports = nodes
    .filter(({ uuid }) => asked?.includes(uuid) ?? true)
    .map(({ uuid, name }) => ({
      uuid,
      name,
      problem: '',
      report: { ...healthy, ...answers[uuid] },
    }));
  const live = new Map(nodes.map(({ uuid }) => [uuid, aReport(given.live?.[uuid])]));
  const view = { state, live, wall_s, voters: nodes.map(({ member }) => member) };
  return runAtOnce(verifyCluster(view, { scope: 'all', reports, stranded }))
    .map(({ line }) => line)
    .filter(([, code]) => codes?.includes(code) ?? true);
}

/** Returns the lines of the half of a verification that reads only the configuration. */
export function verifiedConfiguration(state: StateView): readonly Verdict['line'][] {
  const view = { state, live: new Map(), wall_s: 0, voters: state.list('nodes').map(({ member }) => member) };
  return runAtOnce(verifyCluster(view, { scope: 'configuration', reports: [], stranded: null })).map(
    ({ line }) => line,
  );
}
