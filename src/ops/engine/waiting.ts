/**
 * Sends "waiting for …" progress messages to the watchers of a job once a wait has lasted a few seconds. The
 * messages are not recorded.
 */

import { startTask } from '../../runtime/task.ts';
import type { OpsPorts, Progress } from '../types.ts';
import type { NodeVerbs, VerbName } from '../verbs/node-verbs.ts';

/** The message is repeated at this interval, because a watcher may connect at any time. */
export const tell_wait_every_ms = 5_000;

export interface Wait {
  /** Completes the message "waiting for …". */
  readonly what: string;
  /** Infinity if the awaited work has its own timeout, or if the wait is for a person's decision. */
  readonly timeout_ms: number;
}

export function waitProgress({ what, timeout_ms }: Wait, waited_ms = 0): Progress {
  const has_limit = Number.isFinite(timeout_ms);
  const seconds = Math.ceil(timeout_ms / 1000);
  const limit = seconds > 300 ? `${Math.ceil(seconds / 60)} min` : `${seconds} s`;
  const text = `waiting ${has_limit ? `up to ${limit} ` : ''}for ${what}`;
  const eta_s = has_limit ? Math.max(0, timeout_ms - waited_ms) / 1000 : null;
  return { text, done: null, total: null, unit: '', eta_s };
}

/** Sends progress messages about the wait until the returned function is called. */
export function tellWait(
  ports: Pick<OpsPorts, 'after'>,
  wait: Wait,
  notify: (progress: Progress) => void,
): () => void {
  let waited_ms = 0;
  const again = (): void => {
    waited_ms += tell_wait_every_ms;
    notify(waitProgress(wait, waited_ms));
  };
  return startTask(ports, null, { every_ms: tell_wait_every_ms, run: again }).stop;
}

/**
 * Describes the wait for a step that runs on a node.
 * @param node The node as it appears in the message, such as `node n2`.
 */
export function stepWait(step: string, node: string, verb: VerbName, args: unknown): Wait {
  if (verb === 'instance.stop') {
    const { name, timeout_ms } = args as NodeVerbs['instance.stop']['args'];
    if (timeout_ms > 0) return { what: `instance ${name} to shut down on ${node}`, timeout_ms };
  }
  if (verb === 'helper.run') {
    const { timeout_ms } = args as NodeVerbs['helper.run']['args'];
    return { what: `the helper guest on ${node} to finish`, timeout_ms };
  }
  return { what: `${node} to finish the step "${step}"`, timeout_ms: Number.POSITIVE_INFINITY };
}
