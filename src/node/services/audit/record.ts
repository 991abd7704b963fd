/** The records of the audit trail, their order, and the filters that select them. */
import { createHash } from 'node:crypto';
import * as z from 'zod';
import { oneLine, printable } from '../../../text/escape.ts';
import { redacted } from '../../../text/redact.ts';

const kind = z.enum(['job', 'change', 'login', 'console', 'refusal']);

export const record_schema = z.object({
  id: z.string().describe('The same on every node.'),
  time: z.number().describe('Seconds since 1970.'),
  kind,
  user: z
    .string()
    .describe('Such as "user alice", "token ci", "local root" or "cluster repair". Empty if unknown.'),
  address: z.string().describe('The IP address of the client, or "socket". Empty for the end of a job.'),
  node: z.string().describe('The node that took the request. Empty for the end of a job.'),
  action: z.string(),
  objects: z.array(z.string()).readonly(),
  project: z.string().optional().describe('The name of the project that the objects belong to.'),
  project_uuid: z.string().optional(),
  details: z.record(z.string(), z.string()),
  summary: z
    .array(z.string())
    .readonly()
    .optional()
    .describe('What was requested, in words such as "remove instance web1".'),
  changes: z
    .array(z.object({ name: z.string(), old: z.string().nullable(), new: z.string().nullable() }))
    .readonly()
    .optional()
    .describe(
      'The settings that have changed. A value is null if it is not set, and "<redacted>" if it may be secret.',
    ),
  result: z.string(),
  job: z.number().nullable(),
  count: z.number().describe('How many refusals the record stands for; otherwise 1.'),
});
export type AuditRecord = Readonly<z.infer<typeof record_schema>>;

export interface Actor extends Pick<AuditRecord, 'user' | 'address'> {
  /**
   * The names of the projects in which the caller has a role. It is only set for a caller who has no other
   * rights.
   */
  readonly member_of?: readonly string[];
}
export interface Subject
  extends Partial<Pick<AuditRecord, 'objects' | 'details' | 'job' | 'summary' | 'changes'>> {
  readonly action: string;
}
export interface AuditEvent extends Actor, Subject, Pick<AuditRecord, 'kind' | 'result'> {
  readonly count?: number;
  /** The opcodes or parameters from which the project is determined. They are never stored. */
  readonly sources?: readonly unknown[];
  readonly project?: { readonly name: string; readonly uuid: string } | undefined;
}
/** Resolves when the event is stored, or after a short time. Never rejects. */
export type Recorder = (event: AuditEvent) => Promise<void>;
/**
 * Is called before an API method runs. The function that it returns is called afterwards, and returns the
 * changed values.
 */
export type ChangeWatcher = (
  method: string,
  params: object,
) => Promise<(() => Promise<AuditRecord['changes']>) | undefined>;

const max_text_chars = 255;
const max_objects = 100;
const max_changes = 40;
const max_phrases = 4;

export const filter_schema = z.object({
  object: z.string().max(max_text_chars).optional(),
  user: z.string().max(max_text_chars).optional(),
  /**
   * A project's name or UUID. A name also matches earlier projects that had this name, and a UUID does not.
   */
  project: z.string().max(max_text_chars).optional(),
  kind: kind.optional(),
  job: z.int().positive().optional(),
  since: z.number().optional(),
  until: z.number().optional(),
  cursor: z
    .string()
    .regex(/^\d{14}-[0-9a-f]{16}$/, 'expected the cursor of an earlier page')
    .optional(),
  limit: z.int().min(1).max(1000).default(50),
});
export type AuditFilter = Readonly<z.infer<typeof filter_schema>>;

export const page_schema = z.object({
  records: z.array(record_schema).readonly().describe('The newest record comes first.'),
  cursor: z.string().nullable().describe('Pass it as the parameter cursor to get older records.'),
  warnings: z.array(z.string()).readonly().describe('Why records may be missing.'),
});
export type AuditPage = Readonly<z.infer<typeof page_schema>>;

export const shortHash = (text: string): string =>
  createHash('sha256').update(text).digest('hex').slice(0, 16);

const clean = (text: string): string => printable(oneLine(text.slice(0, max_text_chars)));

function shortened(text: string): string {
  const safe = clean(text);
  return Math.max(text.length, safe.length) > max_text_chars ? `${safe.slice(0, max_text_chars - 1)}…` : safe;
}

function wordsOf({ summary = [], changes = [] }: AuditEvent): Pick<AuditRecord, 'summary' | 'changes'> {
  const phrases = summary.slice(0, max_phrases).map(shortened);
  if (summary.length > max_phrases)
    phrases[max_phrases - 1] = `run ${summary.length - max_phrases + 1} more operations`;
  const kept = changes.slice(0, max_changes).map(({ name, old, new: value }) => ({
    name: shortened(name),
    old: old && shortened(old),
    new: value && shortened(value),
  }));
  if (changes.length > max_changes)
    kept.push({ name: `${changes.length - max_changes} more settings`, old: redacted, new: redacted });
  return { ...(phrases.length > 0 && { summary: phrases }), ...(kept.length > 0 && { changes: kept }) };
}

/**
 * @param key Identifies the event. Nodes that record the same event use the same key, so their records get
 * the same ID.
 */
export function makeRecord(event: AuditEvent, key: string, time_s: number, node: string): AuditRecord {
  const { kind, project, objects = [], details = {}, job = null, count = 1 } = event;
  return {
    id: shortHash(key),
    time: Math.round(time_s * 1000) / 1000,
    kind,
    user: clean(event.user),
    address: event.address,
    node,
    action: clean(event.action),
    objects: [...new Set(objects)].slice(0, max_objects).map(clean),
    ...(project && { project: project.name, project_uuid: project.uuid }),
    details: Object.fromEntries(Object.entries(details).map(([name, value]) => [name, clean(value)])),
    ...wordsOf(event),
    result: event.result,
    job,
    count,
  };
}

/** Returns a record's cursor. Sorting cursors as text sorts them by time. */
export const cursorOf = ({ time, id }: AuditRecord): string =>
  `${String(Math.round(time * 1000)).padStart(14, '0')}-${id}`;

/**
 * Rates how detailed a record is, to choose among duplicates. A node that was away, or that runs an earlier
 * release, records less about the end of a job.
 */
const knowledgeOf = ({ summary, changes = [] }: AuditRecord): number => (summary ? 1 : 0) + changes.length;

/** The newest distinct records, with the newest first. */
export function newest(records: readonly AuditRecord[], limit: number): AuditRecord[] {
  const distinct = new Map(
    records.toSorted((a, b) => knowledgeOf(a) - knowledgeOf(b)).map((record) => [record.id, record]),
  );
  return [...distinct.values()].sort((a, b) => b.time - a.time || (a.id < b.id ? 1 : -1)).slice(0, limit);
}

export function matches(record: AuditRecord, filter: AuditFilter): boolean {
  const { object, user, project, kind, job, since = 0, until = Infinity, cursor } = filter;
  return (
    record.time >= since &&
    record.time < until &&
    (kind === undefined || record.kind === kind) &&
    (project === undefined || record.project === project || record.project_uuid === project) &&
    (job === undefined || record.job === job) &&
    (user === undefined ||
      record.user === user ||
      `${record.user.replace(/^\w+ /, '')}:`.startsWith(`${user}:`)) &&
    // Commands accept short names, so either the filter or the record may have only the first part of the
    // name.
    (object === undefined ||
      record.objects.some((name) => `${name}.`.startsWith(`${object}.`) || object.startsWith(`${name}.`))) &&
    (cursor === undefined || cursorOf(record) < cursor)
  );
}
