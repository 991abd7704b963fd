/**
 * Pure functions that remove the names of other tenants' objects, and details of the cluster's capacity, from
 * the log and the errors of a project member's job.
 */

import type { StateView } from '../../config/api.ts';
import { jobKey } from '../../config/keys.ts';
import type { Project } from '../../config/model.ts';
import { memberMessageFor } from '../../errors/advice.ts';
import { because, type ErrorInfo } from '../../errors/error-info.ts';
import { introducesName, introducesUser, withoutClusterDetails } from '../../errors/released-messages.ts';
import type { Failure } from '../engine/op-result.ts';
import { findInstance, findNetwork } from '../opcodes/common/lookup.ts';
import { projectByUuid } from './scope.ts';

const word_pattern = /\w(?:[\w.-]*\w)?/g;

function isForeign(state: StateView, project: Project | undefined, word: string): boolean {
  const [instance, network] = [findInstance(state, word), findNetwork(state, word)];
  const catalog = [state.get('images', word), state.get('security_groups', word)];
  return (
    (instance !== undefined && (project === undefined || instance.project !== project.name)) ||
    (network !== undefined && !project?.networks.includes(network.uuid)) ||
    catalog.some((object) => object?.project !== undefined && object.project !== project?.name)
  );
}

/**
 * Returns the text in the form that the job may record, with foreign names hidden. Words that the member
 * typed are kept, because hiding one would reveal that such an object exists.
 */
export function memberText(state: StateView, id: number, text: string): string {
  const job = state.get('jobs', jobKey(id));
  if (job?.project === undefined) return text;
  const project = projectByUuid(state, job.project);
  const typed = new Set(JSON.stringify(job.ops.map(({ input }) => input)).match(word_pattern));
  return withoutClusterDetails(text).replace(word_pattern, (word: string, at: number) => {
    const before = text.slice(Math.max(0, at - 20), at);
    // An instance may be named like an ordinary word of the message. Plain words and numbers therefore only
    // count as names after a word such as "instance".
    const may_be_name = !/^([a-z]+|\d+)$/i.test(word) || introducesName(before);
    const is_echo = typed.has(word) && !introducesUser(before);
    return may_be_name && !is_echo && isForeign(state, project, word) ? '(hidden)' : word;
  });
}

/** Drops every field with a value that the member's message does not show. */
export function shownFields({ reason, fields }: ErrorInfo, shown: string): ErrorInfo {
  const words = new Set<string>(shown.match(word_pattern));
  const isShown = (value: unknown): boolean =>
    String(value)
      .match(word_pattern)
      ?.every((word) => words.has(word)) ?? true;
  return because(reason, Object.fromEntries(Object.entries(fields).filter(([, value]) => isShown(value))));
}

/** Returns the failure as a member may see it. Its `result` stays the same object if that hides nothing. */
export function memberFailure(state: StateView, id: number, failure: Failure): Failure {
  const { result, error = because('other') } = failure;
  if (typeof result === 'string' || state.get('jobs', jobKey(id))?.project === undefined) return failure;
  const [kind, [message, ecode]] = result;
  const text = memberMessageFor(error) ?? memberText(state, id, message);
  return {
    ...failure,
    result: text === message ? result : [kind, ecode === undefined ? [text] : [text, ecode]],
    error: shownFields(error, text),
  };
}
