/** Checks the input of OP_CLUSTER_SET_PARAMS against the tables of cluster and HA parameters. */
import {
  type ClusterParameterName,
  type ClusterParameterWith,
  cluster_parameter_list,
} from '../../../config/cluster/cluster-parameters.ts';
import { ha_parameter_list } from '../../../config/ha/ha-parameters.ts';
import type { Cluster, Params } from '../../../config/model.ts';
import type { ValueType } from '../../../config/value-types.ts';
import {
  flag,
  integer,
  nullable,
  number,
  oneOf,
  type Param,
  shorten,
  text,
  wrongInput,
} from '../../params.ts';

type ScalarName = Exclude<ClusterParameterName, ClusterParameterWith<{ type: { kind: 'structured' } }>>;

function paramOf(type: Exclude<ValueType, { kind: 'structured' }>): Param<unknown> {
  switch (type.kind) {
    case 'boolean':
      return flag;
    case 'integer':
      return integer(type.min, type.max);
    case 'number':
      return number(type.min, type.max);
    case 'choice':
      return oneOf(...type.values);
    case 'text':
      return text;
  }
}

/** An opcode parameter for each cluster parameter that is not structured. null leaves it unchanged. */
export const scalar_parameters = Object.fromEntries(
  cluster_parameter_list.flatMap(([name, { type }]) =>
    type.kind === 'structured' ? [] : [[name, nullable(paramOf(type))]],
  ),
) as { readonly [K in ScalarName]: Param<NonNullable<Cluster[K]> | null> };

/**
 * Checks each HA value by itself. The state machine checks the combination, because it also knows the values
 * that do not change.
 */
export function checkHa(ha: Params): void {
  for (const [key, value] of Object.entries(ha)) {
    const [, row] = ha_parameter_list.find(([name]) => name === key) ?? [];
    if (row === undefined) {
      const names = ha_parameter_list.map(([name]) => name).join(', ');
      throw wrongInput(`unknown HA parameter ${JSON.stringify(key)}: expected one of ${names}`);
    }
    const { read, expected } = paramOf(row.type);
    if (read(value) !== undefined) continue;
    const unit = row.unit === 'ms' ? ' (milliseconds)' : '';
    throw wrongInput(`HA parameter ${key} is ${shorten(value)}: expected ${expected}${unit}`);
  }
}
