/** Reads an instance as attributes. Parameters that it only inherits are left out. */

import {
  cloud_init_params,
  os_image_param,
  os_iso_param,
  os_iso2_param,
  own_os_params,
  usesCloudInit,
  wordsIn,
} from '../../../src/config/instances/os-parameters.ts';
import type { Params } from '../../../src/config/model.ts';
import { type Key, queryRow } from '../../cluster/query.ts';
import { ownProject, type Session } from '../../cluster/session.ts';
import { mapValues, type Values } from '../../model/attributes.ts';
import { missingFrom } from '../../model/compare.ts';
import type { Named } from '../resource.ts';
import {
  drain_tag,
  type Instance,
  isRuleTag,
  type PassedDevice,
  rule_prefix,
  type Slot,
} from './attributes.ts';
import { readFilter } from './filters.ts';
import { deviceBlocks } from './passed-devices.ts';

const texts = ['uuid', 'name', 'description', 'os', 'admin_state', 'disk_template', 'hypervisor'] as const;
const place = [
  'project',
  'pnode',
  'pnode.group',
  'addresses',
  'site_role',
  'reserved_tags',
  'disk.pools',
  'devices',
] as const;
/** The node has to fetch these from the leader. */
const live = ['status', 'guest_addresses'] as const;
const numbers = ['be/maxmem', 'be/minmem', 'be/vcpus'] as const;
const names = ['tags', 'disk.names', 'disk.uuids', 'nic.names', 'nic.uuids'] as const;
const lists = ['disk.sizes', 'nic.macs', 'nic.networks.names', 'nic.addresses', 'custom_nicparams'] as const;
const params = ['custom_hvparams', 'custom_osparams'] as const;
const fields = [...texts, ...place, ...numbers, ...names, ...lists, ...params];

type Having<Fields extends readonly string[], T> = Readonly<Record<Fields[number], T>>;
type Row = Having<typeof fields | typeof live, unknown> &
  Having<typeof texts, string> &
  Having<typeof names, string[]> &
  Having<typeof lists, unknown[]> &
  Having<typeof params, Params>;

/**
 * An unnamed device keeps the name that it had in the last read. Otherwise a device that somebody removes by
 * hand would pass its name, and with it its block, to the next one.
 */
function slotsOf(row: Row, kind: 'disk' | 'nic', state: Values = {}): readonly Slot[] {
  const [own, uuids] = [row[`${kind}.names`], row[`${kind}.uuids`]];
  const known = (state as Partial<Instance>).slots?.[kind] ?? [];
  const earlier = uuids.map((uuid) => known.find((slot) => slot.uuid === uuid));
  const kept = earlier.map((slot, at) => own[at] || (slot && !own.includes(slot.name) ? slot.name : null));
  return uuids.map((uuid, at) => {
    const byPosition = (taken: readonly unknown[]): string =>
      taken.includes(`${kind}${at}`) ? `${kind}-${uuid}` : `${kind}${at}`;
    const [name, before] = [kept[at] ?? byPosition(kept), earlier[at]];
    return {
      uuid,
      name,
      is_named: Boolean(own[at]),
      has_shifted: !own[at] && name !== byPosition(own),
      former_names: before ? missingFrom([name], [...before.former_names, before.name]) : [],
    };
  });
}

function devicesOf(row: Row, state?: Values): Values {
  const slots = { disk: slotsOf(row, 'disk', state), nic: slotsOf(row, 'nic', state) };
  return {
    slots,
    disk: slots.disk.map(({ name }, at) => ({
      name,
      size_mib: row['disk.sizes'][at],
      pool: (row['disk.pools'] as unknown[] | null)?.[at],
    })),
    device: deviceBlocks((row.devices ?? []) as readonly PassedDevice[], state),
    nic: slots.nic.map(({ name }, at) => ({
      ...mapValues(row.custom_nicparams[at] as Params, (value) => String(value) || null),
      ...readFilter(row.custom_nicparams[at] as Params),
      name,
      network: row['nic.networks.names'][at],
      ip: row['nic.addresses'][at],
      mac: row['nic.macs'][at],
    })),
  };
}

function systemOf({ os, custom_osparams: own }: Row): Values {
  const others = Object.entries(own).filter(([key]) => !own_os_params.includes(key));
  const named = (key: string): string | null => String(own[key] ?? '') || null;
  return {
    os: os || null,
    image: named(os_image_param),
    iso: named(os_iso_param),
    second_iso: named(os_iso2_param),
    cloud_init: usesCloudInit(own),
    ssh_keys: named(cloud_init_params.ssh_keys)?.split('\n').filter(Boolean),
    dns_servers: wordsIn(own[cloud_init_params.dns]),
    os_parameters: mapValues(Object.fromEntries(others), String),
  };
}

/**
 * Returns the administrator's tags that are hidden from the state, because a project member cannot remove
 * them. Tags that the state already has are not hidden.
 */
function foreignTags(session: Session, row: Row, state: Values = {}): readonly string[] {
  if (!ownProject(session)) return [];
  const { tags = [], placement_rules = [] } = state as Partial<Instance>;
  const known = [drain_tag, ...tags, ...placement_rules.map((rule) => rule_prefix + rule)];
  return missingFrom(known, (row.reserved_tags as string[] | null) ?? []);
}

export async function readInstance(
  session: Session,
  key: Key,
  with_status = false,
  state?: Named,
): Promise<Named | null> {
  const row = await queryRow<Row>(session, 'instance', with_status ? [...fields, ...live] : fields, key);
  if (row === null) return null;
  const foreign_tags = with_status ? [] : foreignTags(session, row, state);
  const tags = missingFrom(foreign_tags, row.tags);
  const is_stopped_by_drain = row.tags.includes(drain_tag);
  return {
    ...row,
    ...devicesOf(row, state),
    ...systemOf(row),
    id: row.uuid,
    project: row.project ?? '',
    memory_mib: row['be/maxmem'],
    min_memory_mib: row['be/minmem'] === row['be/maxmem'] ? null : row['be/minmem'],
    vcpus: row['be/vcpus'],
    running: row.admin_state === 'up' || is_stopped_by_drain,
    is_stopped_by_drain,
    foreign_tags,
    tags: tags.filter((tag) => tag !== drain_tag && !isRuleTag(tag)),
    placement_rules: tags.filter(isRuleTag).map((tag) => tag.slice(rule_prefix.length)),
    hypervisor_parameters: mapValues(row.custom_hvparams, String),
    node: row.pnode,
    node_group: row['pnode.group'],
  };
}
