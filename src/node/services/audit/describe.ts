/**
 * Turns API calls and jobs into audit events. Error messages are left out, because they may quote any input.
 */
import { submitterOf } from '../../../config/jobs/reason-trail.ts';
import { limits } from '../../../config/limits.ts';
import type { Job } from '../../../config/model.ts';
import { fillPhrase, objectParams, phraseOf } from '../../../text/audit/fill-phrase.ts';
import { redactSecrets } from '../../../text/redact.ts';
import { type MethodRule, opcode_rule, recorded_methods } from './method-rules.ts';
import { type AuditEvent, type AuditRecord, makeRecord, type Subject } from './record.ts';

/** Values are cut to this length before they are searched for secrets. It is more than a record keeps. */
const max_value_chars = 1_024;

/** The parameters of a refused call were never validated, so they may have any shape. */
export const fieldOf = (value: unknown, name: string): unknown =>
  (value as Record<string, unknown> | null | undefined)?.[name];

export const listOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : []);

export function actionOf(op: unknown): string {
  return /^OP_([A-Z\d_]+)$/.exec(valuesOf([op], 'OP_ID')[0] ?? '')?.[1] ?? 'UNKNOWN';
}

const uuid_params: ReadonlyMap<string, string> = new Map([
  ['instance_name', 'instance_uuid'],
  ['node_name', 'node_uuid'],
]);
const plain_types = ['string', 'number', 'boolean'];

/**
 * Returns the distinct values of a parameter in all sources. The name `a.b` means the field `b` of the
 * parameter `a`. For an instance or a node, its UUID is used if the name is missing.
 */
export function valuesOf(sources: readonly unknown[], name: string): readonly string[] {
  let values = sources;
  for (const key of name.includes('.') ? name.split('.') : [name]) {
    const by_uuid = uuid_params.get(key) ?? key;
    const inner: unknown[] = [];
    for (const source of values) {
      const value = fieldOf(source, key) ?? fieldOf(source, by_uuid);
      if (Array.isArray(value)) for (const item of value) inner.push(item);
      else if (value !== undefined) inner.push(value);
    }
    values = inner;
  }
  const plain = values.filter((value) => plain_types.includes(typeof value)).map(String);
  return plain.length > 1 ? [...new Set(plain)] : plain;
}

function allowedBy(rule: MethodRule, sources: readonly unknown[]): Pick<AuditRecord, 'objects' | 'details'> {
  const { objects = [], details = [] } = rule;
  const shown = [...objects, ...details, 'OP_ID', 'request_id', 'job'];
  const others = sources
    .flatMap((source) => Object.entries(source ?? {}))
    .filter(([name, value]) => value !== undefined && /^[a-z_\d]+$/.test(name) && !shown.includes(name))
    .map(([name]) => name);
  const entries = [
    ...details.map((name) => [name, valuesOf(sources, name).join(' ')] as const),
    ['parameters', [...new Set(others)].join(' ')] as const,
  ];
  return {
    objects: objects.flatMap((name) => valuesOf(sources, name)),
    details: Object.fromEntries(entries.filter(([, value]) => value !== '')),
  };
}

/**
 * Describes the actions for the audit trail: the parameters whose values may be recorded, a readable summary
 * of each action, and the objects that they name.
 */
function described(
  rule: MethodRule,
  sources: readonly unknown[],
  nameOf: (source: unknown) => string,
): Omit<Subject, 'action'> {
  const phrased = sources.flatMap((source) => {
    const phrase = phraseOf(nameOf(source), (name) => fieldOf(source, name));
    return phrase === undefined ? [] : { source, phrase };
  });
  const { objects, details } = allowedBy(rule, sources);
  const safeValues = (source: unknown, name: string): readonly string[] =>
    redactSecrets(valuesOf([source], name).flatMap((value) => value.slice(0, max_value_chars) || []));
  const named = phrased.flatMap(({ source, phrase }) =>
    objectParams(phrase).flatMap((name) => safeValues(source, name)),
  );
  const summary = phrased.map(({ source, phrase }) => fillPhrase(phrase, (name) => safeValues(source, name)));
  return {
    objects: [...new Set([...objects, ...named])],
    details,
    ...(summary.length > 0 && { summary: [...new Set(summary)] }),
  };
}

function describeOps(ops: readonly unknown[]): Subject {
  const names = valuesOf(ops, 'OP_ID').map((OP_ID) => actionOf({ OP_ID }));
  return { action: names.join(',') || 'submit', ...described(opcode_rule, ops, actionOf) };
}

/**
 * Yields one subject for each job of a submission, and one for any other call. Each is computed when it is
 * asked for.
 */
export function* subjectsOf(method: string, params: unknown, result: unknown): Generator<Subject, void> {
  const numberOf = (value: unknown): number | null => (Number.isSafeInteger(value) ? Number(value) : null);
  if (method !== 'submit') {
    const job = numberOf(fieldOf(params, 'job'));
    yield { action: method, job, ...described(recorded_methods[method] ?? {}, [params], () => method) };
    return;
  }
  for (const [index, job] of listOf(fieldOf(params, 'jobs')).entries())
    yield {
      // Describe only as many opcodes as a valid job can have, because a refused job may have any number.
      ...describeOps(listOf(fieldOf(job, 'ops')).slice(0, limits.ops_per_job)),
      job: numberOf(listOf(fieldOf(result, 'jobs'))[index]),
    };
}

export function describeCall(method: string, params: unknown, result: unknown): readonly Subject[] {
  return [...subjectsOf(method, params, result)];
}

/**
 * Returns the record of a finished job. Its ID depends only on the job, so the records that different nodes
 * create for it count as one.
 */
export function endOfJob(
  job: Job,
  project: AuditEvent['project'],
  changes: AuditEvent['changes'] = [],
): AuditRecord {
  const subject = describeOps(job.ops.map(({ input }) => input));
  const duty = job.reason.find(([source]) => /^skein(:|$)/.test(source))?.[0];
  const user = submitterOf(job.reason) || (duty ?? '').replace('skein', 'cluster').replace(':', ' ');
  return makeRecord(
    { ...subject, project, changes, kind: 'job', user, address: '', job: job.id, result: job.status },
    // The job ID alone is not unique, because a recovered cluster may use it again.
    `job ${job.id} ${job.request_id} ${job.end_timestamp}`,
    job.end_timestamp ?? job.received_timestamp,
    '',
  );
}
