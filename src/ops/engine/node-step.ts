import type { StateView } from '../../config/api.ts';
import type { Step } from '../../config/model.ts';
import { because, infoOf } from '../../errors/error-info.ts';
import { receivedInfo } from '../../errors/received.ts';
import { backoffDelay } from '../../runtime/backoff.ts';
import { NodeCallError, OpError, type Progress, type StepKey, type StepOptions } from '../types.ts';
import { type NodeVerbs, type VerbName, verbTraits } from '../verbs/node-verbs.ts';
import { toPlain } from './args-hash.ts';
import {
  CommandRefused,
  EngineStopped,
  opErrorOfRefusal,
  ReplayMismatch,
  storesReasons,
} from './op-result.ts';
import { messageOf, type Session } from './session.ts';
import { refusable, type StepBegin, type StepJournal } from './step-journal.ts';
import { stepWait, tellWait } from './waiting.ts';

/**
 * How often a call is retried when the node refuses it because the node has no lease from the leader yet, or
 * is in another Raft term. The delay starts at 250 ms and doubles, which makes 16 s in total.
 */
const refused_retries = 6;

/**
 * Returns what the job records for a failed call to a node: the message and, from feature level 6 on, the
 * machine-readable reason with its fields.
 */
function failedResult(state: StateView, error: unknown): { readonly error: string } {
  return { error: messageOf(error), ...(storesReasons(state) && infoOf(error)) };
}

async function call(
  session: Session,
  journal: StepJournal,
  step: StepBegin,
  index: number,
  verb: VerbName,
): Promise<unknown> {
  const { ports } = session;
  const { job, op } = step;
  const key: StepKey = { job, op, step: step.step, undo: false };
  const signal = verbTraits(verb).abortable
    ? AbortSignal.any([session.signal, journal.interrupted])
    : session.signal;
  const notify = (progress: Progress) => session.progress({ job, op, step: step.name, progress });
  const wait = stepWait(step.name, nodeName(ports.state, step.node), verb, step.args);
  for (let attempt = 0; ; attempt++) {
    const stopNotice = tellWait(ports, wait, notify);
    // Progress from the node is more informative than the generic "waiting for" notice, so it stops that
    // notice.
    const relay = (progress: Progress) => {
      stopNotice();
      notify(progress);
    };
    try {
      return await session.wait(ports.call(step.node, key, index, verb, step.args, relay, signal));
    } catch (error) {
      const again = error instanceof NodeCallError && error.code === 'refused' && attempt < refused_retries;
      if (!again) throw error;
      const pause_ms = backoffDelay(250, Infinity, attempt);
      await session.pause(pause_ms, signal === session.signal ? undefined : journal.interrupted);
    } finally {
      stopNotice();
    }
  }
}

export async function runNodeStep<V extends VerbName>(
  session: Session,
  journal: StepJournal,
  asked: StepBegin,
  verb: V,
  options: StepOptions<V>,
): Promise<NodeVerbs[V]['result']> {
  const { ports } = session;
  const found = journal.recall(asked);
  if (found && found.status !== 'open') return outcome<V>(ports.state, found, options);
  let index = ports.state.index;
  if (!found) {
    journal.checkCanceled();
    index = (await refusable(session.propose({ type: 'step-begin', time: ports.wall_s(), step: asked })))
      .index;
    journal.opened(asked);
  }
  let result: NodeVerbs[V]['result'];
  try {
    result = toPlain((await call(session, journal, asked, index, verb)) as NodeVerbs[V]['result']);
  } catch (error) {
    if (error instanceof EngineStopped) throw error;
    const lost = error instanceof NodeCallError && error.code === 'node-lost';
    const failed = failedResult(ports.state, error);
    // Block the renewal of the node's lease in the same event loop turn in which the proof of its loss
    // arrived. If the node got a lease before this Raft log entry is applied, it would continue the step that
    // the entry declares lost.
    const release = lost ? session.barLease(asked.node) : undefined;
    await journal.end(asked, false, lost ? 'node-lost' : 'failed', failed, []).finally(release);
    if (error instanceof NodeCallError && error.code === 'canceled') journal.checkCanceled();
    return outcome<V>(ports.state, journal.records.get(asked.step)!, options);
  }
  try {
    await journal.end(asked, false, 'done', result, options.commit?.(result) ?? []);
  } catch (error) {
    if (error instanceof EngineStopped) throw error;
    const failed = failedResult(ports.state, error);
    await journal.end(asked, false, 'failed', failed, []);
    throw error instanceof CommandRefused ? opErrorOfRefusal(error) : error;
  }
  return result;
}

function outcome<V extends VerbName>(
  state: StateView,
  step: Step,
  options: StepOptions<V>,
): NodeVerbs[V]['result'] {
  switch (step.status) {
    case 'done':
      return step.result as NodeVerbs[V]['result'];
    case 'node-lost':
      if (options.tolerate_lost) return null as NodeVerbs[V]['result'];
      throw new OpError(
        'OpExecError',
        `${step.name} failed because its node was lost: ${failureText(step)}`,
        'environment_error',
        because('node-lost'),
      );
    case 'failed':
      throw new OpError(
        'OpExecError',
        `${step.name} failed on ${nodeName(state, step.node)}: ${failureText(step)}`,
        'environment_error',
        receivedInfo(step.result, failureText(step)),
      );
    case 'open':
    case 'undone':
      throw new ReplayMismatch(
        `job ${step.job} op ${step.op} step ${step.step} "${step.name}" is ${step.status} where it must have ended`,
      );
    default:
      return step.status satisfies never;
  }
}

function failureText(step: Step): string {
  const { result } = step;
  return typeof result === 'object' && result !== null && 'error' in result
    ? String(result.error)
    : String(result);
}

/** Returns how messages refer to a node: by its name, or by its UUID if it has left the cluster. */
export function nodeName(state: StateView, uuid: string): string {
  const name = state.get('nodes', uuid)?.name;
  return name ? `node ${name}` : `a node that is no longer a member (${uuid})`;
}
