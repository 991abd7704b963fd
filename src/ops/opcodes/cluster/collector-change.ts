/** The parameters of OP_CLUSTER_SET_PARAMS that configure the data collectors. */

import {
  changedSettings,
  collector_names,
  default_interval_us,
  max_interval_us,
} from '../../../config/cluster/data-collectors.ts';
import type { Cluster } from '../../../config/model.ts';
import { sameData } from '../../../config/store/canonical.ts';
import { flag, integer, isObject, nullable, type Param } from '../../params.ts';

type ByCollector<T> = Readonly<Record<string, T>>;

function byCollector<T>(each: Param<T>, what: string): Param<ByCollector<T>> {
  const isValid = ([name, value]: readonly [string, unknown]): boolean =>
    collector_names.some((known) => known === name) && each.read(value) === value;
  return {
    expected: `${what} for any of ${collector_names.join(', ')}`,
    required: true,
    read: (given) =>
      isObject(given) && Object.entries(given).every(isValid) ? (given as ByCollector<T>) : undefined,
  };
}

export const collector_params = {
  enabled_data_collectors: nullable(byCollector(flag, 'true or false')),
  data_collector_interval: nullable(
    byCollector(integer(1, max_interval_us), 'a number of microseconds, up to an hour,'),
  ),
};

/** Leaves out a setting that does not change, so that repeating a default works at any feature level. */
export function changedCollectors(
  cluster: Cluster,
  enabled: ByCollector<boolean> | null,
  intervals: ByCollector<number> | null,
): Pick<Cluster, 'enabled_data_collectors' | 'data_collector_interval'> {
  const { enabled_data_collectors: was_enabled = {}, data_collector_interval: old_intervals = {} } = cluster;
  const enabled_data_collectors = changedSettings(was_enabled, enabled ?? {}, true);
  const data_collector_interval = changedSettings(old_intervals, intervals ?? {}, default_interval_us);
  return {
    ...(!sameData(enabled_data_collectors, was_enabled) && { enabled_data_collectors }),
    ...(!sameData(data_collector_interval, old_intervals) && { data_collector_interval }),
  };
}
