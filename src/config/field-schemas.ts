/**
 * The schemas of fields that are shared by several parts of the replicated state. All schemas of objects and
 * commands are strict. An unknown field is refused, because a node that knows the field and a node that does
 * not would reach different states.
 */

import * as z from 'zod';
import { limits } from './limits.ts';
import { checkHostName, checkId, checkInstanceName, checkIp, checkTag, type Verdict } from './validate.ts';
import type { Params } from './value-types.ts';

export function checked(check: (text: string) => Verdict): z.ZodString {
  return z.string().check((context) => {
    const wrong = check(context.value);
    if (wrong !== null) context.issues.push({ code: 'custom', message: wrong, input: context.value });
  });
}

export const hostName = checked(checkHostName);
export const instanceName = checked(checkInstanceName);
export const id = checked(checkId);
export const tag = checked(checkTag);
export const ip = checked(checkIp);
export const text = z.string().max(limits.text_chars);
export const name = z.string().min(1).max(limits.name_chars);
/** Seconds since 1970. */
export const time = z.number().min(0).max(1e11);
export const count = z.int().min(0);
export const ordinal = z.int().min(1);
/** A job ID has at most 12 digits, because table keys pad it to that length. */
export const jobId = z.int().min(1).max(999_999_999_999);
/** A list of tags. In the state, such a list is sorted and has no duplicates. */
export const tags = z.array(tag).max(limits.tags_per_object);
export const priority = z.int().min(-20).max(19);

export const shortKey = z.string().min(1).max(limits.id_chars);
export const params: z.ZodType<Params> = z
  .record(shortKey, z.union([text, z.number(), z.boolean(), z.null()]))
  .refine((value) => Object.keys(value).length <= limits.params, {
    message: `expected ${limits.params} parameters at most`,
  });
export const paramsByName = z.record(shortKey, params);
/**
 * What operators record about the resources of hosts, as in Ganeti. Placement ignores it and uses what the
 * nodes report.
 */
export const static_state = {
  hv_state_static: z.exactOptional(paramsByName),
  disk_state_static: z.exactOptional(z.record(shortKey, paramsByName)),
};
/** Parameters with encrypted values. A null value means that the parameter is not set. */
export const sealedParams: z.ZodType<Params> = z
  .record(shortKey, z.nullable(z.string().max(limits.sealed_chars)))
  .refine((value) => Object.keys(value).length <= limits.params, {
    message: `expected ${limits.params} parameters at most`,
  });

export const item = { uuid: id, serial_no: count, ctime: time, mtime: time };

export const secretHash = z
  .string()
  .regex(/^[0-9a-f]{64}$/, 'expected a SHA-256 in 64 lower-case hex digits');

/** Where a disk's data is. The meaning of the elements depends on the disk template, as in Ganeti. */
export const logicalId = z.array(z.union([text, z.number()])).max(16);

export const kept = {
  /**
   * The original serial numbers and timestamps of objects that are imported from another cluster, by UUID.
   * Objects that are not listed count as created at the command's `time`.
   */
  kept: z.exactOptional(z.record(id, z.strictObject({ serial_no: ordinal, ctime: time, mtime: time }))),
};

/**
 * The commands that are nested in another command. Each is only validated when it is applied, so that it gets
 * its own error message.
 */
export const innerCommands = z
  .array(z.custom<object>((value) => typeof value === 'object' && value !== null))
  .max(limits.commands_per_batch);

export function optional<T extends Record<string, z.ZodType>>(
  fields: T,
): { [K in keyof T]: z.ZodExactOptional<T[K]> } {
  const result: Partial<Record<keyof T, z.ZodType>> = {};
  for (const key of Object.keys(fields) as (keyof T)[]) result[key] = z.exactOptional(fields[key]!);
  return result as { [K in keyof T]: z.ZodExactOptional<T[K]> };
}
