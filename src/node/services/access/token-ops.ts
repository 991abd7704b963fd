/**
 * Decides which opcodes (job operations) the holder of an API token, or a user, may submit. An opcode or
 * parameter that the opcode's declared `rights` do not cover needs the right `cluster:modify`. This file does
 * no I/O.
 */

import { isAmong, namesAllowed } from '../../../config/access/api-token.ts';
import { isFilterName, namesFilters } from '../../../config/firewall/filter-params.ts';
import { os_image_param } from '../../../config/instances/os-parameters.ts';
import type { Disk, OpInput } from '../../../config/model.ts';
import { findNamedInstance } from '../../../ops/engine/full-names.ts';
import { namesOwnPool } from '../../../ops/members/own-pool.ts';
import { findNetwork } from '../../../ops/opcodes/common/lookup.ts';
import { findDetached } from '../../../ops/opcodes/disk/detached-disks.ts';
import { disk_changes, nic_changes } from '../../../ops/opcodes/instance/instance-devices.ts';
import { opcodes } from '../../../ops/opcodes/registry.ts';
import { isObject, paramsOf } from '../../../ops/params.ts';
import type { RightsCheck } from '../../../ops/rights.ts';
import { type Bearer, lacks, mayAll, needAll, needName, pinned } from '../../base/api/bearer.ts';
import { HttpError, shortened } from '../../base/api/http-error.ts';

const everywhere = [
  'OP_ID',
  'dry_run',
  'comment',
  'iallocator',
  'opportunistic_locking',
  'shutdown_timeout',
  'skein_if_primary',
];

const isEmpty = (value: unknown): boolean =>
  value === undefined || value === null || (typeof value === 'object' && Object.keys(value).length === 0);

/**
 * Requires `cluster:modify` for each parameter that is not in `allowed`. Empty and default values are exempt,
 * because clients also send parameters that the user has not set.
 */
function needParams(who: Bearer, op: OpInput, allowed: readonly string[]): void {
  const table = paramsOf(opcodes.get(op.OP_ID)!);
  for (const [key, value] of Object.entries(op)) {
    if (everywhere.includes(key) || allowed.includes(key)) continue;
    const param = Object.hasOwn(table, key) ? table[key] : undefined;
    const is_default = param?.fallback !== undefined && param.read(value) === param.fallback;
    if (!isEmpty(value) && !is_default) needAll(who, 'cluster', 'modify', `the parameter ${shortened(key)}`);
  }
}

/**
 * Checks the fields of new or changed NICs. Naming a bridge or a MAC address needs `cluster:modify`, because
 * it can give access to the traffic of other guests.
 */
function needNics(who: Bearer, nics: unknown): void {
  for (const [key, value] of [nics].flat(2).filter(isObject).flatMap(Object.entries)) {
    // Null normally means "not set". For a packet filter setting, such as the NIC's security groups, it
    // removes the setting, so it must be checked.
    if (value === null && !isFilterName(key)) continue;
    if (key === 'name' || key === 'ip' || (key === 'mac' && value === 'auto')) continue;
    if (key !== 'network') needAll(who, 'cluster', 'modify', `${shortened(key)} of a NIC`);
    else needName(who, 'network', 'use', findNetwork(who.state, value)?.name ?? value);
  }
}

/**
 * Requires `cluster:modify` for NIC changes other than a rename if a NIC of the instance has packet filters,
 * such as security groups. A new or replaced NIC would evade the filters that an administrator has set, and a
 * changed address would be accepted by them.
 */
function needFilteredNics(who: Bearer, op: OpInput): void {
  const changes = nic_changes.read(op['nics']) ?? [];
  if (
    changes.every(
      ({ verb, fields }) => verb === 'modify' && Object.keys(fields).every((key) => key === 'name'),
    )
  )
    return;
  const ref = pinned(who, 'instance', 'modify', op['instance_name']);
  if (findNamedInstance(who.state, String(ref))?.nics.some(({ nicparams }) => namesFilters(nicparams)))
    needAll(who, 'cluster', 'modify', 'changing the NICs of an instance that has filters');
}

/**
 * Requires `cluster:modify` for all but the basic fields of a disk and the cluster's own pools. The others
 * can name any volume of a host, a storage server, or the parameters of a script that root runs.
 */
function needDisks(who: Bearer, op: OpInput): void {
  for (const [key, value] of [op['disks']].flat(2).filter(isObject).flatMap(Object.entries)) {
    if (key === 'pool' && namesOwnPool(who.state, op, value)) continue;
    if (value !== null && !['size', 'mode', 'name', 'uuid', 'skein_from'].includes(key))
      needAll(who, 'cluster', 'modify', `${shortened(key)} of a disk`);
  }
}

/**
 * Checks the disks that an opcode attaches. A detached disk still belongs to its last instance, so attaching
 * it to another instance needs the rights `modify` and `export` for the last one. Returns the changes with
 * each attached disk pinned to the UUID that was checked. A missing disk gets the same refusal as a forbidden
 * one.
 */
function pinnedDisks(who: Bearer, op: OpInput): unknown {
  // Check the right to the instance first. Otherwise a refusal would reveal the disks of another instance.
  pinned(who, 'instance', 'modify', op['instance_name']);
  const changes = disk_changes.read(op['disks']);
  if (!changes?.some(({ verb }) => verb === 'attach')) return op['disks'];
  const verbs = ['modify', 'export'] as const;
  if (verbs.every((verb) => mayAll(who, 'instance', verb))) return op['disks'];
  const target = findNamedInstance(who.state, String(op['instance_name']));
  function isOwn({ detached }: Disk): boolean {
    const last = who.state.get('instances', detached?.from ?? '');
    if (last === undefined) return false;
    return (
      last.uuid === target?.uuid ||
      verbs.every((verb) => isAmong(last.name, namesAllowed(who.token.rights, 'instance', verb)))
    );
  }
  return changes.map(({ verb, which, fields }) => {
    if (verb !== 'attach') return [verb, which, fields];
    const ref = fields['uuid'] ?? fields['name'];
    const [disk, another] = typeof ref === 'string' ? findDetached(who.state, ref).filter(isOwn) : [];
    if (!disk)
      throw lacks(
        who,
        'instance',
        'export',
        `the last instance of disk ${shortened(ref)}, or instance:modify`,
      );
    if (another) throw new HttpError(400, `several disks are named ${shortened(ref)}: expected a uuid`);
    return [verb, which, { ...fields, uuid: disk.uuid, skein_from: disk.detached?.from }];
  });
}

const checksOf = (who: Bearer): RightsCheck => ({
  state: who.state,
  mayAll: (...args) => mayAll(who, ...args),
  needAll: (...args) => needAll(who, ...args),
  needName: (...args) => needName(who, ...args),
  needParams: (...args) => needParams(who, ...args),
  pinned: (...args) => pinned(who, ...args),
  pinnedDisks: (op) => pinnedDisks(who, op),
  permitOp: (op) => permitOp(who, op),
});

/**
 * Checks the caller's rights for an opcode, and returns it in the form in which it is submitted. Project
 * roles do not count here, because they allow fewer parameters.
 * @throws HttpError 403
 */
export function permitOp({ roles: _roles, ...who }: Bearer, op: OpInput): OpInput {
  const rights = opcodes.get(op.OP_ID)?.rights ?? 'internal';
  if (rights === 'internal' || rights === 'cluster') {
    needAll(who, 'cluster', 'modify', op.OP_ID);
    return op;
  }
  if (!('kind' in rights)) return rights.permit(checksOf(who), op);
  const { kind, verb, params = [] } = rights;
  const key = `${kind}_name`;
  needParams(who, op, [key, ...params]);
  needNics(who, op['nics']);
  if (kind === 'instance' && verb === 'modify') needFilteredNics(who, op);
  needDisks(who, op);
  // An image path or URL needs `cluster:modify`. Root on a host would otherwise copy any file or URL into a
  // disk that the caller can read.
  if (isObject(op['osparams']) && String(op['osparams'][os_image_param] ?? '').includes('/'))
    needAll(who, 'cluster', 'modify', `the OS parameter ${os_image_param}`);
  const permitted = rights.permit ? rights.permit(checksOf(who), op) : op;
  // A new name needs rights for both names. Otherwise a token could rename or copy an object to a name for
  // which it has more rights.
  if ('new_name' in op) {
    pinned(who, kind, rights.copies ? 'export' : 'remove', op[key]);
    needName(who, kind, 'create', op['new_name']);
  }
  if (verb !== 'create') return { ...permitted, [key]: pinned(who, kind, verb, op[key]) };
  needName(who, kind, verb, op[key]);
  // With `commit`, the opcode creates an instance that was reserved earlier (a forthcoming instance). That
  // also needs `modify`, because somebody else may have reserved it, with their NICs and private parameters.
  if (op['commit']) needName(who, kind, 'modify', op[key]);
  if (!isEmpty(op['tags'])) needName(who, kind, 'tag', op[key]);
  if ((op['mode'] ?? 'create') !== 'create') needAll(who, 'cluster', 'modify', 'an import');
  return permitted;
}
