/**
 * Types and pure helpers for the rules that restrict the opcode parameters of project members, who are the
 * users of a tenant.
 */

import type { StateView } from '../../config/api.ts';
import { jobKey } from '../../config/keys.ts';
import type { OpInput, Project } from '../../config/model.ts';
import { because } from '../../errors/error-info.ts';
import { isObject, shorten } from '../params.ts';
import { OpError } from '../types.ts';

export interface Scope {
  readonly state: StateView;
  readonly project: Project;
  readonly op: OpInput;
}

/**
 * Checks one parameter and returns the value to submit, which the opcode's parser still has to validate.
 * @throws OpError
 */
export type Rule = (value: unknown, scope: Scope, what: string) => unknown;
export type Rules = Readonly<Record<string, Rule>>;

export const reserved = (what: string): OpError =>
  new OpError('OpPrereqError', `only a cluster administrator can use ${what}`, 'wrong_input');

/**
 * The error for an object that does not exist or belongs to another project. Both cases get the same message.
 */
export const unavailable = (kind: string, ref: unknown): OpError =>
  new OpError(
    'OpPrereqError',
    `your project has no ${kind} ${shorten(ref)}`,
    'unknown_entity',
    because('not-found', { kind, ...(typeof ref === 'string' && { name: ref }) }),
  );

/**
 * A rule that accepts any value. Use it for values that name no object and affect only the member's own
 * guest.
 */
export const harmless: Rule = (value) => value;

export function among(...allowed: readonly unknown[]): Rule {
  return (value, _scope, what) => {
    if (allowed.includes(value)) return value;
    throw reserved(`${what} with the value ${shorten(value)}`);
  };
}

/**
 * A rule for an object that may have only the given fields. `label` precedes the name of a field in an error
 * message.
 */
export function fields(label: string, rules: Rules): Rule {
  return (given, scope, what) => {
    if (!isObject(given)) throw malformed(what, 'an object');
    const entries = Object.entries(given).map(([key, value]) => {
      if (!Object.hasOwn(rules, key)) throw reserved(`${label} ${shorten(key)}`);
      return [key, value === null ? null : rules[key]!(value, scope, `${label} ${key}`)];
    });
    return Object.fromEntries(entries);
  };
}

export function each(rule: Rule): Rule {
  return (values, scope, what) => {
    if (!Array.isArray(values)) throw malformed(what, 'a list');
    return values.map((value) => rule(value, scope, what));
  };
}

export const malformed = (what: string, expected: string): OpError =>
  new OpError('ParameterError', `${what} is invalid: expected ${expected}`, 'wrong_input');

export const projectByUuid = (state: StateView, uuid: string | undefined): Project | undefined =>
  uuid === undefined ? undefined : state.list('projects').find((project) => project.uuid === uuid);

/**
 * Returns the project on whose behalf a job runs and to which it is restricted, or undefined if the job has
 * none.
 * @throws OpError if the project was removed.
 */
export function projectOfJob({
  state,
  job,
}: {
  readonly state: StateView;
  readonly job: number;
}): Project | undefined {
  const uuid = state.get('jobs', jobKey(job))?.project;
  const project = projectByUuid(state, uuid);
  if (uuid === undefined || project !== undefined) return project;
  throw new OpError('OpPrereqError', 'the project of this job has been removed', 'wrong_state');
}
