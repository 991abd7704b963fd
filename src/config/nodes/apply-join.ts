/**
 * The command with which a host joins the cluster as a node. The same Raft log entry consumes the join token.
 * The command also handles a host that joins again with the peer ID of an existing node.
 *
 * Such a host is in one of two situations. Either it never started as a member (the reply was lost, or its
 * disk was full), or it has lost its data and may already have voted. Only `life` distinguishes them: an
 * agent sends the same `life` until it starts as a member. With the same token and `life`, the host gets the
 * same reply as before. Otherwise it becomes a new node that replaces the old one. It gets a new UUID and
 * member number, so that no vote, lease, boot or job step of the old node applies to it. This equals
 * `node-remove` and a join in one entry, and Raft drops the old member number as for any removed node.
 *
 * The command must never give a host a member number that the host may already have used. It must not replace
 * a node that owns an instance, is in use by a job, or is not known to be lost. A second host with the same
 * key may be running, or the host may have joined already and this entry may be a delayed request that it has
 * abandoned.
 *
 * A node that has instances can only be replaced with a token that names that node (see apply-reinstall.ts).
 */

import * as z from 'zod';
import { because } from '../../errors/error-info.ts';
import { forgetUnseen, unseenNodes } from '../cluster/apply-recover.ts';
import { leaveDevicePools } from '../devices/commands.ts';
import { forgetRemovals } from '../disks/pending-removals.ts';
import * as is from '../field-schemas.ts';
import { horizonMs } from '../ha/failover-timeout.ts';
import { meta_key } from '../keys.ts';
import { checkLevel } from '../levels.ts';
import { lifetimeKey, validityOf } from '../lifetimes/lifetime.ts';
import type { JoinToken, Node } from '../model.ts';
import { leavePools } from '../storage/commands.ts';
import { type CommandWith, command } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { refuseIfLastCandidate } from './apply-node.ts';
import { inheritCopies, inheritPlace, needConfirmedOff } from './apply-reinstall.ts';
import { poolIsShort } from './candidates.ts';
import { movedTo } from './node-addresses.ts';
import * as schemas from './node-schemas.ts';

type NodeJoin = CommandWith<typeof node_join_fields>;

export interface NodeJoined {
  readonly uuid: string;
  readonly member: number;
  /**
   * The node's name. It is only set if the host has replaced the node that its token names, and has taken
   * over that node's name.
   */
  readonly name?: string;
}

const node_join_fields = {
  token: is.id,
  secret_hash: is.secretHash,
  peer_id: is.id,
  uuid: is.id,
  name: is.hostName,
  addresses: schemas.addresses,
  primary_ip: is.ip,
  boot: is.count,
  /**
   * Identifies the run of the joining agent, which started as a non-member. Absent in entries of early
   * versions.
   */
  life: z.exactOptional(is.id),
  machine: z.exactOptional(schemas.machine),
};

export const join_commands = {
  /**
   * Adds a host as a node, and consumes the token if it is unused, has not expired by `time`, and matches
   * `secret_hash`. If the same peer has used the token before, with the same `life`, it gets the same result
   * again. A host whose peer ID already belongs to a node replaces that node. Returns `NodeJoined`.
   */
  'node-join': command({ level: 1, fields: node_join_fields, apply: applyNodeJoin }),
};

/**
 * Applies a join. The used token stays in the state and is bound to the peer that used it, so that only this
 * peer can repeat the request.
 */
function applyNodeJoin(draft: Draft, request: NodeJoin): NodeJoined {
  const { feature_level } = draft.cluster();
  if (request.machine) checkLevel('the machine of a node', feature_level);
  const token = tokenFor(draft, request);
  const present = nodeOf(draft, request.peer_id);
  const replaced = replacedNode(draft, token);
  const named = token.replaces === undefined ? null : (replaced ?? present);
  const command = { ...request, name: named?.name ?? request.name };
  const name = named && { name: named.name };
  if (token.used_by !== '') {
    if (present === null)
      return refuse(
        'denied',
        `join token ${token.id} was used by a node that has since been removed; create a new one with skein node add`,
      );
    // Raft log entries of early versions have no `life`. They are treated as repeated requests, as those
    // versions did.
    if (command.life === undefined || command.life === present.joined_in)
      return { uuid: present.uuid, member: present.member, ...name };
    refuseExpired(draft, token, command);
  }
  const former = replaced ?? (command.life !== undefined && present?.name === command.name ? present : null);
  if (former !== null && replaced === null) refuseIfItHasInstances(draft, former);
  if (former !== null) refuseUnlessGone(draft, former, command);
  refuseTaken(draft, command, former);
  draft.group(token.group);

  const meta = draft.meta();
  draft.put('meta', meta_key, { ...meta, next_member: meta.next_member + 1 });
  draft.put('tokens', token.id, { ...token, used_by: command.peer_id });
  if (replaced !== null) inheritPlace(draft, replaced, command.uuid, command.time);
  else if (former !== null) inheritCopies(draft, former, command.uuid);
  if (former !== null) {
    forgetUnseen(draft, former.uuid);
    forgetRemovals(draft, former.uuid);
    leavePools(draft, former.uuid, command.uuid, command.time);
    leaveDevicePools(draft, former.uuid, command.uuid, command.time);
    draft.delete('nodes', former.uuid);
    // The host keeps its detached disks, which must now refer to its new UUID.
    for (const disk of draft.find('disks', `detached ${former.uuid}`))
      draft.put('disks', disk.uuid, { ...disk, detached: { ...disk.detached!, node: command.uuid } });
  }
  const master_candidate = (replaced ?? token).master_capable && poolIsShort(draft);
  if (former?.master_candidate === true && !master_candidate) refuseIfLastCandidate(draft, former);
  draft.put('nodes', command.uuid, {
    uuid: command.uuid,
    serial_no: 1,
    ctime: command.time,
    mtime: command.time,
    // Keep the settings that administrators made for the old node, because the token does not contain them.
    tags: former?.tags ?? [],
    ndparams: former?.ndparams ?? {},
    name: command.name,
    member: meta.next_member,
    peer_id: command.peer_id,
    ...(command.life === undefined ? {} : { joined_in: command.life }),
    addresses: command.addresses,
    primary_ip: command.primary_ip,
    secondary_ip: command.primary_ip,
    group: token.group,
    offline: false,
    drained: false,
    master_candidate,
    master_capable: token.master_capable,
    vm_capable: token.vm_capable,
    boot: command.boot,
    ...(command.machine && { machine: command.machine }),
    health: 'member',
    health_since: command.time,
    health_reason: '',
    ...(replaced && settingsOf(replaced, command)),
    ...token.node,
  });
  return { uuid: command.uuid, member: meta.next_member, ...name };
}

/**
 * Returns the node that the joining host replaces, if the token is unused and names a node. Returns null for
 * any other token.
 */
function replacedNode(draft: Draft, { id, replaces, used_by }: JoinToken): Node | null {
  if (replaces === undefined || used_by !== '') return null;
  const node =
    draft.get('nodes', replaces) ??
    refuse('denied', `join token ${id} is for a node that has since been removed or replaced`);
  needConfirmedOff(node);
  for (const instance of draft.find('instances', `owner ${node.uuid}`))
    for (const job of draft.find('jobs', 'open'))
      if (job.locks.some(({ name }) => name === `instance/${instance.name}`))
        refuse(
          'in-use',
          `instance ${instance.name} of node ${node.name} is in use by job ${job.id}: try again when the job has ended`,
        );
  return node;
}

/**
 * Returns the settings of the replaced node that a reinstalled host keeps, besides its tags and node
 * parameters.
 */
function settingsOf(replaced: Node, { primary_ip }: NodeJoin): Partial<Node> {
  const { group, master_capable, vm_capable, hv_state_static, disk_state_static } = replaced;
  return {
    secondary_ip: movedTo(replaced, primary_ip, null).secondary_ip,
    ...(hv_state_static && { hv_state_static }),
    ...(disk_state_static && { disk_state_static }),
    group,
    master_capable,
    vm_capable,
  };
}

/**
 * Returns the join token, or refuses. The token must be unused and not expired, or the same peer must have
 * used it before. In that case it may have expired since.
 */
function tokenFor(draft: Draft, command: NodeJoin): JoinToken {
  const token = draft.get('tokens', command.token);
  // An unknown ID and a wrong secret get the same message, so that nobody can find out which IDs exist.
  if (token === undefined || token.secret_hash !== command.secret_hash) {
    return refuse(
      'denied',
      `join token ${command.token} is not valid: it is wrong, revoked or from another cluster; create a new one with skein node add`,
    );
  }
  if (token.used_by === command.peer_id) return token;
  if (token.used_by !== '')
    refuse('denied', `join token ${token.id} was used by another host; create a new one with skein node add`);
  refuseExpired(draft, token, command);
  return token;
}

function refuseExpired(draft: Draft, token: JoinToken, command: NodeJoin): void {
  const validity = validityOf(draft, lifetimeKey('join-token', token.id), token.expires, command.time);
  if (validity === 'early')
    refuse(
      'denied',
      `join token ${token.id} was created at a later time than the clock shows now; correct the clocks, or create a new one with skein node add`,
    );
  if (validity === 'expired')
    refuse('denied', `join token ${token.id} has expired; create a new one with skein node add`);
}

function nodeOf(draft: Draft, peer_id: string): Node | null {
  for (const node of draft.values('nodes')) if (node.peer_id === peer_id) return node;
  return null;
}

/**
 * Refuses the join if another node has the new node's UUID, name, peer ID or address.
 * @param former The node that is being replaced. The new node may reuse its name, peer ID and address.
 */
function refuseTaken(draft: Draft, command: NodeJoin, former: Node | null): void {
  for (const node of draft.values('nodes')) {
    if (node.uuid === command.uuid)
      refuse('exists', `the UUID ${command.uuid} is already used by node ${node.name}`);
    if (node.uuid === former?.uuid) continue;
    if (node.name === command.name)
      refuse(
        'exists',
        `node ${command.name} already exists; ${readding(node)}; otherwise use skein join --name OTHER, or ${removing(node)}`,
        because('node-not-replaceable', { node: node.name }),
      );
    if (node.peer_id === command.peer_id)
      refuse(
        'exists',
        `this host is already a member, as node ${node.name}; use skein join --name ${node.name}, or ${removing(node)}`,
      );
    if (node.primary_ip === command.primary_ip)
      refuse(
        'exists',
        `the address ${command.primary_ip} is already used by node ${node.name}; ${removing(node)}`,
      );
  }
}

const removing = (node: Node): string => `remove that node first: skein node remove ${node.name}`;

const readding = ({ name }: Node): string =>
  `to give this host the place and the disks of ${name}, run on another node: skein node confirm-off ${name}, then skein node add --readd ${name}`;

function refuseIfItHasInstances(draft: Draft, node: Node): void {
  for (const { name } of draft.find('instances', `owner ${node.uuid}`))
    refuse(
      'in-use',
      `node ${node.name} cannot rejoin while it is the primary node of instance ${name}; move the instance first: skein instance failover ${name}; or, ${readding(node)}`,
      because('node-not-replaceable', { node: node.name }),
    );
}

/**
 * Refuses to replace a node that is in use by a job or is not known to be down. The joining host may have the
 * node's key, but that does not prove that no other host still runs with this key. Only the recorded health
 * of the node is trusted for that.
 */
function refuseUnlessGone(draft: Draft, node: Node, command: NodeJoin): void {
  const no = (why: string): never => refuse('in-use', `node ${node.name} ${why}`);
  // If the node has not been seen since a cluster recovery, a job waits until it is seen or confirmed to be
  // off.
  const awaited = unseenNodes(draft.meta().recovery).get(node.uuid) === false;
  const wait = (job: number): string =>
    awaited
      ? `the job waits for that node, which has been unreachable since the cluster was recovered; if nothing runs on it any more: skein cluster recover --off ${node.name}`
      : `try again when the job has ended (skein job watch ${job})`;
  for (const job of draft.find('jobs', 'open')) {
    // The job may still have to undo an action on this node, which only the host that executed the action can
    // do.
    const works = job.locks.some((lock) => lock.name === `node/${node.uuid}`);
    if (works) no(`is locked by job ${job.id}: ${wait(job.id)}`);
  }
  for (const { node: acts, job } of draft.values('steps'))
    if (acts === node.uuid) no(`is in use by job ${job}: ${wait(job)}`);
  if (node.health === 'lost' || node.health === 'fenced') return;
  const { ha } = draft.cluster();
  const timeout_s = Math.ceil(horizonMs(ha, ha) / 1000);
  const sooner =
    command.life === node.joined_in ? 'retry now with the token that it joined with' : removing(node);
  no(
    `is not known to be down (its health is ${node.health}): it can rejoin after ${timeout_s} s without a heartbeat; try again then, or ${sooner}`,
  );
}
