/**
 * How a host becomes a node: with a token, which is consumed by the same entry; and how a host that is a node
 * already, by its PeerId, is let in anew.
 *
 * Whoever asks again has begun nothing yet (its answer was lost, its disk was full), or it lost what it kept,
 * and may have voted. Only the `life` tells: an agent names the same one until it begins as a member. For the
 * same token and life the answer is that of before; everybody else becomes a new node in place of the former
 * one, with another uuid and another member number, so that no vote, lease, boot or step of the former says
 * anything of it. It is what `node-remove` and a join would make, in one entry; the Raft group lets the
 * former number go as that of any node that is gone.
 *
 * It must never give a number to a host that may have spoken under it, nor the place of a node that owns an
 * instance, is being worked on, or is not proven lost: a second host with its key may be about, or its host
 * may be in already and this entry be a late one, of an asking that it gave up.
 *
 * Only a token that names a node gives away a place with instances (apply-reinstall.ts).
 */

import * as z from 'zod';
import { because } from '../../errors/error-info.ts';
import { forgetUnseen, unseenNodes } from '../cluster/apply-recover.ts';
import * as is from '../field-schemas.ts';
import { horizonMs } from '../ha/failover-timeout.ts';
import { meta_key } from '../keys.ts';
import { checkLevel } from '../levels.ts';
import { lifetimeKey, validityOf } from '../lifetimes/lifetime.ts';
import type { JoinToken, Node } from '../model.ts';
import { type CommandWith, command } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { refuseIfLastCandidate } from './apply-node.ts';
import { inheritPlace, needConfirmedOff } from './apply-reinstall.ts';
import { poolIsShort } from './candidates.ts';
import { movedTo } from './node-addresses.ts';
import * as schemas from './node-schemas.ts';

type NodeJoin = CommandWith<typeof node_join_fields>;

export interface NodeJoined {
  readonly uuid: string;
  readonly member: number;
  /** Only if the host has taken a node's place, and with it that node's name. */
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
   * Consumes the token if it is unused, has not expired by `time`, and matches `secret_hash`. If the same
   * peer has used it before, in the same `life`, the result is the same member again. A host whose peer id
   * already belongs to a node replaces that node. Result: `NodeJoined`.
   */
  'node-join': command({ level: 1, fields: node_join_fields, apply: applyNodeJoin }),
};

/**
 * Uses up a join token. The token stays, bound to the peer that used it: this peer may ask again, and no
 * other.
 */
function applyNodeJoin(draft: Draft, asked: NodeJoin): NodeJoined {
  const { feature_level } = draft.cluster();
  if (asked.machine) checkLevel('the machine of a node', feature_level);
  const token = tokenFor(draft, asked);
  const present = nodeOf(draft, asked.peer_id);
  const replaced = replacedNode(draft, token);
  const named = token.replaces === undefined ? null : (replaced ?? present);
  const command = { ...asked, name: named?.name ?? asked.name };
  const name = named && { name: named.name };
  if (token.used_by !== '') {
    if (present === null)
      return refuse(
        'denied',
        `join token ${token.id} was used by a node that has since been removed; create a new one with skein node add`,
      );
    // Entries of before lives were said are applied as they were then.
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
  if (former !== null) {
    forgetUnseen(draft, former.uuid);
    draft.delete('nodes', former.uuid);
    // It is the same host, under another uuid.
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
    // What people said about the host, and no token says.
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

/** The node whose place an unused token gives away; null for any other token. */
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

/** What a reinstalled host keeps besides the tags and parameters. */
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

/** One that is unused, or was used by the same peer, and then perhaps long ago. */
function tokenFor(draft: Draft, command: NodeJoin): JoinToken {
  const token = draft.get('tokens', command.token);
  // One answer for both, so that nobody learns which ids exist.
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

/** @param former whose name, PeerId and address the new node may have */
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
 * The host that asks has this node's key. Whether it is this node's host, and alone with that key, is for the
 * log to say.
 */
function refuseUnlessGone(draft: Draft, node: Node, command: NodeJoin): void {
  const no = (why: string): never => refuse('in-use', `node ${node.name} ${why}`);
  // A job waits for a node that was not seen since a recovery until it is, or is said to be off.
  const awaited = unseenNodes(draft.meta().recovery).get(node.uuid) === false;
  const wait = (job: number): string =>
    awaited
      ? `the job waits for that node, which has been unreachable since the cluster was recovered; if nothing runs on it any more: skein cluster recover --off ${node.name}`
      : `try again when the job has ended (skein job watch ${job})`;
  for (const job of draft.find('jobs', 'open')) {
    // A step that was done may be undone there yet, by a host that knows what it did.
    const works = job.locks.some((lock) => lock.name === `node/${node.uuid}`);
    if (works) no(`is locked by job ${job.id}: ${wait(job.id)}`);
  }
  for (const { node: acts, job } of draft.values('steps'))
    if (acts === node.uuid) no(`is in use by job ${job}: ${wait(job)}`);
  if (node.health === 'lost' || node.health === 'fenced') return;
  const { ha } = draft.cluster();
  const silence_s = Math.ceil(horizonMs(ha, ha) / 1000);
  const sooner =
    command.life === node.joined_in ? 'retry now with the token that it joined with' : removing(node);
  no(
    `is not known to be down (its health is ${node.health}): it can rejoin after ${silence_s} s without a heartbeat; try again then, or ${sooner}`,
  );
}
