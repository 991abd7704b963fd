/**
 * The only file that may match the text of Skein's own messages (`npm run check` refuses that elsewhere).
 * Releases up to 0.2.0 send errors without a reason, jobs store none below feature level 6, and some stored
 * records have only a text. The patterns describe what those releases wrote, so they never change.
 *
 * Those releases also match the messages of this one. released-messages.test.ts pins their wording.
 */
import { because, type ErrorInfo } from './error-info.ts';
import type { Reason } from './reasons.ts';

/** The first match counts, so causes come before their effects. Named groups become fields. */
const patterns: readonly (readonly [RegExp, Reason, fields?: object])[] = [
  [/^project (?<project>\S+) would exceed its quota/, 'quota-exceeded'],
  [/would exceed its quota/, 'quota-exceeded'],
  [/^node (?<node>\S+) cannot take instance (?<instance>\S+):/, 'node-unsuitable'],
  [/^(?<opcode>OP_\w+): /, 'invalid-parameter'],
  [/^unknown method|there is no call/, 'unknown-method'],
  [/after SIGKILL/, 'killed-but-blocked'],
  [/no leader answered|no quorum confirmed|cluster has no leader/, 'no-quorum'],
  [/no other host can take its place|to give this host the place and the disks of/, 'node-not-replaceable'],
  [/its node was lost|is down, so nothing was removed/, 'node-lost'],
  [/^node (?<node>\S+) of instance \S+ is (lost|fenced):/, 'node-down'],
  [/must be fenced before a removal$/, 'node-not-fenced'],
  [/replicas of instance (?<instance>\S+) on .* are not removed yet/, 'replicas-not-removed'],
  [/no room for "|cannot be written: .*no space left/is, 'replica-unwritable', { problem: 'no-space' }],
  [/cannot be written: .*read-only/is, 'replica-unwritable', { problem: 'read-only' }],
  [/cannot be written: .*(input\/output|i\/o) error/is, 'replica-unwritable', { problem: 'io-error' }],
  [/not enough space|no space left on device/i, 'no-space'],
  [/ violates policy: /, 'policy-violated'],
  [/^instance (?<instance>\S+) .*must be stopped/, 'instance-running'],
  [/^(there is|your project has) no (?<kind>[\w ]+) "(?<name>[^"\\]*)"/, 'not-found'],
];

const shortages = ['memory', 'disk', 'CPU', 'policy', 'network'];

/**
 * Returns the reason that this release would have given for the message.
 * @param code Ganeti's error code, if the error is that of a job.
 */
export function releasedInfo(message: string, code?: unknown): ErrorInfo {
  const found = patterns.find(([pattern]) => pattern.test(message));
  if (code === 'insufficient_resources' && found?.[1] !== 'quota-exceeded')
    return because('no-capacity', { shortages: shortages.filter((cause) => message.includes(cause)) });
  if (found === undefined) return because('other');
  const [pattern, reason, fields] = found;
  return because(reason, { ...pattern.exec(message)?.groups, ...fields });
}

/** Whether a message already names a command to run, so that a general hint would only distract. */
export const namesCommand = (message: string): boolean =>
  /\bskein [a-z]+ [a-z]|`instance [a-z]/.test(message);

/**
 * Removes the description of nodes and their guests from a warning. A member's job can resume from a plan
 * that a released leader has recorded with the whole warning.
 */
export const withoutClusterDetails = (warning: string): string =>
  warning.replace(/(survive the failure of [^:]*|may not be in force yet):.*/s, '$1');

/** Whether the next word after this text is the name of an object, even if it is an ordinary word. */
export const introducesName = (before: string): boolean =>
  /\b(instance|network|image|group|rule of|drive of|eject|used by) "?$/.test(before);

/**
 * Whether the next word names the instance that uses something, which says more than that the name exists.
 */
export const introducesUser = (before: string): boolean => before.endsWith('by instance ');

/** Puts the opcode's ID before an error of its parameters. Some of those messages already begin with it. */
export const withOpcodePrefix = (op_id: string, message: string): string =>
  message.startsWith(`${op_id}:`) ? message : `${op_id}: ${message}`;
