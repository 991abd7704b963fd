/**
 * Records the history of node failures. The commands that handle a failure call these functions, so the
 * history needs no Raft log entries of its own, and every node has it. These functions never refuse a
 * command.
 */

import { limits } from '../limits.ts';
import type { Evidence, Instance, JobOp, Node } from '../model.ts';
import type { Draft } from '../store/draft.ts';
import {
  type Failover,
  type FailoverInstance,
  failover_history_level,
  isRestarted,
  type NodeEvent,
} from './failovers.ts';

const starting_opcodes = ['OP_INSTANCE_FAILOVER', 'OP_INSTANCE_STARTUP', 'OP_INSTANCE_REMAKE'];

const keyOf = (id: number): string => String(id).padStart(10, '0');
const save = (draft: Draft, record: Failover): void => draft.put('failovers', keyOf(record.id), record);
const isClosed = ({ events }: Failover): boolean => events.at(-1)?.kind === 'member';
const shortened = (text: string): string => text.slice(0, limits.failover_text_chars);

/** Returns the node's latest failure record if the node has not recovered from that failure yet. */
function openRecord(draft: Draft, node_uuid: string): Failover | undefined {
  const last = [...draft.values('failovers')].findLast((record) => record.node_uuid === node_uuid);
  return last && isClosed(last) ? undefined : last;
}

function beginRecord(
  draft: Draft,
  node: Node,
  boot: number,
  event: NodeEvent,
  last_heartbeat_time: number | null,
): void {
  if (draft.cluster().feature_level < failover_history_level) return;
  const records = [...draft.values('failovers')];
  for (const { id } of records.slice(0, 1 - limits.failovers)) draft.delete('failovers', keyOf(id));
  const instances = draft
    .find('instances', `owner ${node.uuid}`)
    .filter(({ admin_state, forthcoming }) => admin_state === 'up' && !forthcoming)
    .filter(({ owner }) => owner.boot <= boot)
    .map(({ name, uuid }) => ({ name, uuid, assigned: null, start: null }));
  save(draft, {
    id: (records.at(-1)?.id ?? 0) + 1,
    node: node.name,
    node_uuid: node.uuid,
    boot,
    last_heartbeat: last_heartbeat_time,
    events: [event],
    instances: instances.slice(0, limits.failover_instances),
    instances_omitted: Math.max(0, instances.length - limits.failover_instances),
  });
}

/**
 * Records a change of a node's health in the history. Call it whenever the health changes.
 * @param node The node as it was before the change.
 */
export function recordHealth(
  draft: Draft,
  node: Node,
  change: NodeEvent,
  last_heartbeat_time: number | null,
): void {
  const event = { ...change, text: shortened(change.text) };
  const was_away = node.health === 'lost' || node.health === 'fenced';
  if (!was_away && (event.kind === 'lost' || event.kind === 'fenced')) {
    beginRecord(draft, node, node.boot, event, last_heartbeat_time);
    return;
  }
  const record = openRecord(draft, node.uuid);
  if (record && record.events.length < limits.failover_events)
    save(draft, { ...record, events: [...record.events, event] });
}

/**
 * Records in the history that an instance of a failed node is assigned to the node `to`. Call it before the
 * instance gets its new owner.
 */
export function recordOwner(
  draft: Draft,
  before: Instance,
  to: Node,
  time: number,
  evidence: Evidence,
): void {
  const from = draft.get('nodes', before.owner.node);
  const text = shortened(evidence.text);
  // A host that reboots within the failover timeout is never declared lost, but its guests may still fail
  // over. A record is then started here.
  const leaves_rebooted = evidence.kind === 'boot' && before.admin_state === 'up' && from?.uuid !== to.uuid;
  if (from && leaves_rebooted && !waiting(draft, ({ uuid }) => uuid === before.uuid))
    beginRecord(draft, from, before.owner.boot, { time, kind: 'rebooted', text }, null);
  const found = waiting(draft, ({ uuid }) => uuid === before.uuid);
  if (!found) return;
  // After a failed start, the instance may be assigned to yet another node. The time of the first assignment,
  // and its proof that the old guest had stopped, are kept.
  const first = found.instance.assigned ?? { time, evidence: { kind: evidence.kind, text } };
  update(draft, found, { assigned: { ...first, node: to.name } });
}

/**
 * Records the result of an opcode that tried to restart an instance of a failed node. Call it whenever an
 * opcode has ended.
 */
export function recordStart(draft: Draft, job: number, { input, status, result }: JobOp, time: number): void {
  if (!starting_opcodes.includes(input.OP_ID) || status === 'canceled' || input['dry_run']) return;
  const given = input['instance_uuid'] ?? input['instance_name'];
  const short = typeof given === 'string' && !given.includes('.') ? `${given}.` : null;
  const found = waiting(
    draft,
    ({ name, uuid }) => uuid === given || name === given || (short !== null && name.startsWith(short)),
  );
  if (!found) return;
  // The failover of a stopped instance does not start it, so no start is recorded.
  if (status === 'success' && draft.get('instances', found.instance.uuid)?.admin_state !== 'up') return;
  const message: unknown =
    Array.isArray(result) && Array.isArray(result[1]) ? result[1][0] : 'the job failed';
  update(draft, found, {
    start: { time, job, error: status === 'success' ? null : shortened(`${message}`) },
  });
}

interface Waiting {
  readonly record: Failover;
  readonly instance: FailoverInstance;
}

/**
 * Finds the latest failure record that lists a matching instance. Returns null if there is none, or if the
 * instance has been restarted or its node has recovered since.
 */
function waiting(draft: Draft, matches: (instance: FailoverInstance) => boolean): Waiting | null {
  for (const record of [...draft.values('failovers')].reverse()) {
    const instance = record.instances.find(matches);
    if (instance) return isRestarted(instance) || isClosed(record) ? null : { record, instance };
  }
  return null;
}

function update(draft: Draft, { record, instance }: Waiting, changes: Partial<FailoverInstance>): void {
  const instances = record.instances.map((one) => (one === instance ? { ...one, ...changes } : one));
  save(draft, { ...record, instances });
}
