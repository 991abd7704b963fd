/**
 * Turns the forecast of what each node's failure would cause into findings of `cluster verify`. The functions
 * are pure.
 */
import type { StateView } from '../../../config/api.ts';
import { tooFewHosts, tooSmallPool } from '../../../config/ha/protected.ts';
import { toStranded } from '../../../placement/redundancy/stranded.ts';
import { named } from '../../../text/names.ts';
import { counted } from '../../../text/quantities.ts';
import type { FailureForecast } from '../../planning/failure-forecast.ts';
import { clusterOf } from '../common/lookup.ts';
import type { Finding, Notice } from './finding.ts';
import { strandedFinding } from './verify-checks.ts';

function verifyQuorum(state: StateView, forecasts: readonly FailureForecast[]): readonly Finding[] {
  const cluster = clusterOf(state);
  const essential = forecasts.filter(({ quorum }) => !quorum.survives);
  // A cluster with too few hosts is skipped here, because the configuration check already warns of it.
  if (essential.length === 0 || tooFewHosts(state.list('nodes')) !== '') return [];
  const reason = essential.find(({ quorum }) => quorum.reason !== null)?.quorum.reason;
  if (!reason) {
    const text = tooSmallPool(cluster);
    return text === '' ? [] : [['WARNING', 'ENODEN1', 'cluster', cluster.cluster_name, text]];
  }
  const names = essential.map(({ node }) => node).sort();
  const text = `would lose its quorum if ${names.join(' or ')} failed, because ${reason}`;
  return [['WARNING', 'ENODEN1', 'cluster', cluster.cluster_name, text]];
}

export function verifyFailures(
  state: StateView,
  forecasts: readonly FailureForecast[],
): readonly (Finding | Notice)[] {
  const notices = forecasts
    .filter(({ unprotected }) => unprotected.length > 0)
    .map(({ node, unprotected }): Notice => {
      const guests = `${counted(unprotected.length, 'instance')} would stay down if it failed`;
      return [
        'NOTICE',
        'ENODEN1',
        'node',
        node,
        `${guests}: ${named(unprotected)}; see skein ha what-if ${node}`,
      ];
    });
  return [
    ...verifyQuorum(state, forecasts),
    ...forecasts.flatMap(({ node, shortfalls }) => toStranded(node, shortfalls)).map(strandedFinding),
    ...notices,
  ];
}
