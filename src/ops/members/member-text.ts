/** Keeps other tenants and the cluster's capacity out of the log and the errors of a member's job. Pure. */

import type { StateView } from '../../config/api.ts';
import { jobKey } from '../../config/keys.ts';
import type { Project } from '../../config/model.ts';
import type { Failure } from '../engine/op-result.ts';
import { findInstance, findNetwork } from '../opcodes/common/lookup.ts';
import { projectByUuid } from './scope.ts';

const word_pattern = /\w(?:[\w.-]*\w)?/g;
/** What follows these phrases describes nodes and their guests. */
const cluster_details = /(survive the failure of [^:]*|may not be in force yet):.*/s;
const before_name = /\b(instance|network|image|group|rule of|drive of|eject|used by) "?$/;
const shortages = ['memory', 'disk', 'CPU', 'policy', 'network'];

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
 * The text as the job may record it. Words that the member typed stay, or their absence would show what
 * exists.
 */
export function memberText(state: StateView, id: number, text: string): string {
  const job = state.get('jobs', jobKey(id));
  if (job?.project === undefined) return text;
  const project = projectByUuid(state, job.project);
  const typed = new Set(JSON.stringify(job.ops.map(({ input }) => input)).match(word_pattern));
  return text.replace(cluster_details, '$1').replace(word_pattern, (word: string, at: number) => {
    const before = text.slice(Math.max(0, at - 20), at);
    // An instance may be named like an ordinary word of the message.
    const may_be_name = !/^([a-z]+|\d+)$/i.test(word) || before_name.test(before);
    const is_echo = typed.has(word) && !before.endsWith('by instance ');
    return may_be_name && !is_echo && isForeign(state, project, word) ? '(hidden)' : word;
  });
}

function capacityText(message: string): string {
  const causes = shortages.filter((cause) => message.includes(cause)).join(', ');
  return `no node can take this request${causes && ` (${causes})`}; ask for less, or ask a cluster administrator`;
}

/** Returns the same object if there is nothing to hide. */
export function memberFailure(state: StateView, id: number, failure: Failure): Failure {
  if (typeof failure.result === 'string' || state.get('jobs', jobKey(id))?.project === undefined)
    return failure;
  const [kind, [message, ecode]] = failure.result;
  const is_capacity = ecode === 'insufficient_resources' && !message.includes('would exceed its quota');
  const text = is_capacity ? capacityText(message) : memberText(state, id, message);
  return text === message
    ? failure
    : { ...failure, result: [kind, ecode === undefined ? [text] : [text, ecode]] };
}
