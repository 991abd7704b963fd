/**
 * Pure functions that validate the initial settings of a new cluster or a joining node. They use the parsers
 * of the opcodes that would change these settings later.
 */
import type { Cluster, JoinSettings, Params } from '../../../config/model.ts';
import { changesOf, clusterSetParams } from '../../../ops/opcodes/cluster/cluster-set-params.ts';
import { checkHa } from '../../../ops/opcodes/cluster/parameter-input.ts';
import { mergeParams } from '../../../ops/opcodes/common/param-check.ts';
import { changedState } from '../../../ops/opcodes/common/static-state.ts';
import { nodeSetParams } from '../../../ops/opcodes/node/node-set-params.ts';
import { wrongInput } from '../../../ops/params.ts';
import { OpError } from '../../../ops/types.ts';
import { ApiFailure } from '../../base/api/api-server.ts';

type Settings = Readonly<Record<string, unknown>>;

/**
 * Settings that cannot be given to `cluster init`. The secrets need the cluster's encryption key, which does
 * not exist yet, and the others can be applied only by a job.
 */
const not_at_founding = [
  'osparams_private_cluster',
  'cluster_domain_secret',
  'ha',
  'admission_loss',
  'instance_communication_network',
];
const at_joining = ['secondary_ip', 'ndparams', 'hv_state', 'disk_state'];

function reading<T>(command: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw error instanceof OpError
      ? new ApiFailure('invalid', error.message, `skein ${command} --help`)
      : error;
  }
}

/** @throws ApiFailure `invalid` */
export const checkFirstHa = (ha: Params): void => reading('cluster init', () => checkHa(ha));

/**
 * Returns the cluster with its initial settings applied.
 * @param settings Parameters of OP_CLUSTER_SET_PARAMS.
 * @throws ApiFailure `invalid`
 */
export function foundedWith(settings: Settings, cluster: Cluster): Cluster {
  return reading('cluster init', () => {
    const later = not_at_founding.find((key) => key in settings);
    if (later !== undefined)
      throw wrongInput(`setting ${later} can only be changed after the cluster is created`);
    const given = clusterSetParams.parse({ ...settings, OP_ID: clusterSetParams.id });
    return { ...cluster, ...changesOf(cluster, given), ha: cluster.ha };
  });
}

/**
 * Validates the initial settings of a joining node.
 * @param settings A subset of the parameters of OP_NODE_SET_PARAMS.
 * @throws ApiFailure `invalid`
 */
export function joinSettings(settings: Settings): JoinSettings {
  return reading('node add', () => {
    const other = Object.keys(settings).find((key) => !at_joining.includes(key));
    if (other !== undefined) throw wrongInput(`setting ${other}: expected one of ${at_joining.join(', ')}`);
    const given = nodeSetParams.parse({ ...settings, OP_ID: nodeSetParams.id, node_name: 'new' });
    return {
      ...(given.secondary_ip === null ? {} : { secondary_ip: given.secondary_ip }),
      ...(given.ndparams === null ? {} : { ndparams: mergeParams({}, given.ndparams) }),
      ...changedState({}, given),
    };
  });
}
