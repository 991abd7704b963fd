/**
 * Rolls back a disk that a lost node created on shared storage, by removing it through another node as a step
 * of the same opcode. Otherwise the file would stay forever if the lost node were removed from the cluster
 * before it returns.
 *
 * This is safe because the leader has proof that the lost node is fenced, the same proof on which it gave up
 * waiting for that node:
 * - Its lease has expired, so it no longer begins to create disks or start guests. Its OS installers and
 *   HA-managed guests have ended or are paused.
 * - The path contains the disk's UUID, which is never reused. Whatever is at that path belongs to this job,
 *   and the same rollback removes its instance.
 * - A guest that is not HA-managed may still run on the lost node. Its data is discarded too, and it is
 *   killed when its host returns.
 *
 * An expired lease does not stop a file creation that is already under way. A host that froze during it
 * creates the file late, and removes it by itself once it is healthy again (node/local/disks/leftovers.ts).
 *
 * Any leader can resume the removal. Each attempt is a separate recorded step, which is found again by its
 * name. A missing file is not an error.
 */

import { usesProviders } from '../../../config/disk-templates.ts';
import { isReachableEverywhere } from '../../../config/ha/protected.ts';
import { cluster_key } from '../../../config/keys.ts';
import type { Node, Step } from '../../../config/model.ts';
import { argsHash, toPlain } from '../../engine/args-hash.ts';
import { nodeName } from '../../engine/node-step.ts';
import { CommandRefused } from '../../engine/op-result.ts';
import type { Session } from '../../engine/session.ts';
import { callUndo } from '../../engine/undo-call.ts';
import type { NodeVerbs, VerbName } from '../../verbs/node-verbs.ts';

/** The number of nodes that are tried before the removal is given up. */
const nodes_tried = 3;

function templatesToRemove({ undo }: Step): readonly string[] {
  if (undo?.verb === 'disk.discard')
    return (undo.args as NodeVerbs['disk.discard']['args']).disks.map(({ template }) => template);
  return undo?.verb === 'disk.remove' ? [(undo.args as NodeVerbs['disk.remove']['args']).template] : [];
}

/**
 * Whether another node may roll this step back. The lost node may still be zeroing or filling the new volume.
 * That is harmless in a deleted file or RBD image, but a storage provider may give the same blocks to another
 * guest.
 */
export function canUndoElsewhere(step: Step): boolean {
  const templates = templatesToRemove(step);
  return (
    !templates.some(usesProviders) &&
    templates.some((disk_template) => isReachableEverywhere({ disk_template }, []))
  );
}

/**
 * Returns null once the disk is removed and the removal is recorded. Otherwise returns the reason for the
 * failure.
 */
export async function removeElsewhere(session: Session, step: Step): Promise<string | null> {
  for (;;) {
    const tries = stepsOfOp(session, step).filter((each) => each.name === nameOf(step));
    if (tries.some((each) => each.status === 'done')) return null;
    const begun = tries.find((each) => each.status === 'open');
    if (begun === undefined && tries.length >= nodes_tried) return problemOf(session, tries);
    try {
      const open = begun ?? (await beginTry(session, step, tries));
      if (open === null) return problemOf(session, tries);
      await finishTry(session, open);
    } catch (error) {
      // Either the node was removed in the meantime, or this leader no longer runs the job. The caller
      // detects the latter too.
      if (!(error instanceof CommandRefused)) throw error;
      return error.message;
    }
  }
}

/** The name is unique within the opcode, because it contains the number of the step that is undone. */
const nameOf = (step: Step): string => `undo-${step.step}-elsewhere`;

function stepsOfOp(session: Session, { job, op }: Step): readonly Step[] {
  return session.ports.state.list('steps').filter((each) => each.job === job && each.op === op);
}

/**
 * Returns why the last attempt failed. The reason comes from the recorded steps, because an earlier leader
 * may have made the attempt.
 */
function problemOf(session: Session, tries: readonly Step[]): string {
  const last = tries.toSorted((a, b) => a.step - b.step).at(-1);
  if (last === undefined) return 'no other node in its group is healthy';
  return `${nodeName(session.ports.state, last.node)}: ${(last.result as { error: string }).error}`;
}

/** Records the start of an attempt on another node. Returns null if no node is available. */
async function beginTry(session: Session, step: Step, tries: readonly Step[]): Promise<Step | null> {
  const node = await findNode(session, step.node, new Set(tries.map((each) => each.node)));
  if (node === null) return null;
  const { job, op } = step;
  const args = toPlain(step.undo!.args);
  const verb = step.undo!.verb;
  const begin = {
    job,
    op,
    step: Math.max(...stepsOfOp(session, step).map((each) => each.step)) + 1,
    name: nameOf(step),
    node: node.uuid,
    verb,
    args,
    args_hash: argsHash(verb, node.uuid, args),
    undo: null,
  };
  await session.propose({ type: 'step-begin', time: session.ports.wall_s(), step: begin });
  return { ...begin, status: 'open', result: null };
}

async function finishTry(session: Session, open: Step): Promise<void> {
  const { job, op, step, node, args, verb } = open;
  const key = { job, op, step, undo: false };
  const { index } = session.ports.state;
  const outcome = await callUndo(session, node, key, index, verb as VerbName, args);
  const release = outcome.status === 'node-lost' ? session.barLease(node) : undefined;
  await session
    .propose({
      type: 'step-end',
      time: session.ports.wall_s(),
      job,
      op,
      step,
      begin: null,
      status: outcome.status,
      result: outcome.status === 'done' ? toPlain(outcome.result) : { error: outcome.why },
      commands: [],
    })
    .finally(release);
}

/**
 * Returns the first healthy node, by name, in the lost node's group. Other groups are excluded because
 * storage may be shared only within a group.
 */
async function findNode(session: Session, lost: string, asked: ReadonlySet<string>): Promise<Node | null> {
  const { ports } = session;
  const { lease_ms } = ports.state.get('cluster', cluster_key)!.ha;
  const isReachable = ({ uuid }: Node): boolean => {
    const age_ms = ports.live(uuid)?.age_ms ?? Number.POSITIVE_INFINITY;
    return age_ms <= lease_ms && ports.evidence(uuid) === null;
  };
  const able = (): readonly Node[] => {
    const group = ports.state.get('nodes', lost)?.group;
    return ports.state
      .list('nodes')
      .filter((node) => node.uuid !== lost && !asked.has(node.uuid))
      .filter((node) => group === undefined || node.group === group)
      .filter((node) => node.vm_capable && !node.offline && node.health === 'member')
      .sort((a, b) => (a.name < b.name ? -1 : 1));
  };
  await session.until(() => able().length === 0 || able().some(isReachable), lease_ms);
  return able().find(isReachable) ?? null;
}
