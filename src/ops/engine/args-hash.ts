/**
 * Hashes the request of a job step, which is one recorded action of a job. A new leader resumes a job by
 * replaying its code against the recorded steps. The engine uses the hash to detect a replay that makes a
 * different request under the same step number. Equal requests have equal hashes, whatever the order of their
 * keys.
 */
import { createHash } from 'node:crypto';

/** JSON with sorted keys; `undefined` members are left out, as they are when recorded. */
export function canonicalJson(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map((item) => canonicalJson(item ?? null)).join(',')}]`;
  if (typeof value === 'object' && value !== null) {
    const members = Object.entries(value)
      .filter(([, member]) => member !== undefined)
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([key, member]) => `${JSON.stringify(key)}:${canonicalJson(member)}`);
    return `{${members.join(',')}}`;
  }
  return JSON.stringify(value ?? null);
}

/** Returns a hash of the verb (the name of the action), the node and the arguments, as 32 hex digits. */
export function argsHash(verb: string, node: string, args: unknown): string {
  return createHash('sha256')
    .update(canonicalJson([verb, node, args]))
    .digest('hex')
    .slice(0, 32);
}

/**
 * Converts a value to the plain JSON data that would be recorded, so that the first run sees exactly what a
 * replay will see.
 */
export function toPlain<T>(value: T): T {
  if (value === undefined || value === null) return null as T;
  return JSON.parse(JSON.stringify(value)) as T;
}
