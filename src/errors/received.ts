/**
 * Reads the machine-readable reason (reasons.ts) of an error that came from another process, another host or
 * a stored job.
 */
import { because, type ErrorInfo } from './error-info.ts';
import { type FieldType, type Reason, type ReasonRow, reasons } from './reasons.ts';
import { releasedInfo } from './released-messages.ts';

const max_list_items = 32;

function hasType(value: unknown, type: FieldType): boolean {
  if (type !== 'strings') return typeof value === type;
  return (
    Array.isArray(value) && value.length <= max_list_items && value.every((one) => typeof one === 'string')
  );
}

/**
 * Returns the reason and the fields of a received error. This release always sends a reason, so it is derived
 * from the message only if `sent` has none. An unknown reason of a later release becomes `other`. Fields that
 * do not fit the table are dropped, because the sender may be another cluster, which is not trusted.
 * @param sent The object that has the properties `reason` and `fields`, if the sender knows them.
 */
export function receivedInfo(sent: unknown, message: string): ErrorInfo {
  const { reason, fields } = Object(sent) as Record<string, unknown>;
  if (typeof reason !== 'string') return releasedInfo(message);
  if (!Object.hasOwn(reasons, reason)) return because('other');
  const row: ReasonRow = reasons[reason as Reason];
  const given = Object(fields) as Record<string, unknown>;
  const known = Object.entries(row.fields ?? {}).filter(([name, type]) => hasType(given[name], type));
  return because(reason as Reason, Object.fromEntries(known.map(([name]) => [name, given[name]])));
}

/** Returns the reason of a failed opcode. Jobs store it in `error` from feature level 6. */
export function opErrorInfo({
  result,
  error,
}: {
  readonly result: unknown;
  readonly error?: unknown;
}): ErrorInfo {
  // Ganeti's form of an error is [class, [message, code]].
  const [message = '', code]: readonly unknown[] = Array.isArray(result) ? [result[1]].flat() : [];
  return error === undefined ? releasedInfo(String(message), code) : receivedInfo(error, '');
}
