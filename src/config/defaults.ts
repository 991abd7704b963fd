/**
 * The built-in defaults of parameters, which apply when no level of inheritance sets a value. They are
 * Ganeti's values, except where noted.
 */

import { template_names, templateOf } from './disk-templates.ts';
import { type HaValues, ha_parameter_list } from './ha/ha-parameters.ts';
import type { Balancing, HaParams, Params } from './model.ts';
import type { RateParams } from './networks/nic-rates.ts';

export interface BeParams {
  /** The maximum memory in MiB. */
  readonly maxmem: number;
  /** The minimum memory in MiB. */
  readonly minmem: number;
  readonly vcpus: number;
  readonly auto_balance: boolean;
  readonly always_failover: boolean;
  readonly spindle_use: number;
}

export interface NicParams extends RateParams {
  /**
   * One of `bridged`, `routed`, `openvswitch` and `user`. `user` is QEMU's user-mode network for hosts
   * without root access; Ganeti does not have it.
   */
  readonly mode: string;
  readonly link: string;
  readonly vlan: string;
}

export const default_beparams: BeParams = {
  maxmem: 128,
  minmem: 128,
  vcpus: 1,
  auto_balance: true,
  always_failover: false,
  spindle_use: 1,
};

/** Debian's builds of Ganeti also use `br0` as the default link. */
export const default_nicparams: NicParams = { mode: 'bridged', link: 'br0', vlan: '' };

export const default_ndparams: Params = {
  oob_program: '',
  spindle_count: 1,
  exclusive_storage: false,
  ovs: false,
  ovs_name: 'switch1',
  ovs_link: '',
  ssh_port: 22,
  cpu_speed: 1.0,
};

/** The default disk parameters by disk template. Templates without parameters are omitted. */
export const default_diskparams: { readonly [template: string]: Params } = Object.fromEntries(
  template_names.flatMap((name) => {
    const { params } = templateOf(name);
    return params === undefined ? [] : [[name, params]];
  }),
);

/** The settings that apply when automatic balancing is turned on without further options. */
export const default_balancing: Balancing = {
  moves_per_hour: 6,
  start_gain: 0.1,
  min_gain: 0.01,
  gain_per_gib: 0,
  gain_per_down_s: 0,
  allow_restart: false,
};

/** These settings are stored only while `measured_load` is on, because they need feature level 6. */
export const default_load_balancing: Required<Pick<Balancing, 'measured_load' | 'busy_percent'>> = {
  measured_load: false,
  busy_percent: 60,
};

export const default_ha: HaParams = Object.fromEntries(
  ha_parameter_list.filter(([, row]) => row.level === undefined).map(([name, row]) => [name, row.default]),
) as HaValues;

/** The default HA parameters with shorter times, for tests and labs on a single, lightly loaded machine. */
export const scaled_ha: HaParams = {
  ...default_ha,
  renew_ms: 200,
  lease_ms: 2_000,
  guard_slack_ms: 500,
  kill_ms: 1_000,
  margin_ms: 500,
  fix_storage_after_ms: 120_000,
  drain_after_losses: 0,
};

/** The keys that `hv_state` may have for each hypervisor. */
export const hv_state_keys = ['mem_total', 'mem_node', 'mem_hv', 'cpu_total', 'cpu_node'];
/** The keys that `disk_state` may have for each storage unit. */
export const disk_state_keys = ['disk_total', 'disk_reserved', 'disk_overhead'];
