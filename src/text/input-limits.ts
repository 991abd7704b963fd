/** The largest inputs that Skein reads, in bytes. docs/reference/limits.md lists them for users. */
import { bytes_per_mib } from './quantities.ts';

export const input_limits = {
  /** One request to an agent, over its socket or the remote API. */
  request: bytes_per_mib,
  /** Secrets, certificates, lists of tags, and the lists of an OS definition. */
  small_file: bytes_per_mib,
  /** The users of the remote API. */
  users_file: 16 * bytes_per_mib,
  /** JSON that becomes a request. Indentation makes the file larger than the request. */
  job_file: 16 * bytes_per_mib,
  /** An OVF descriptor. Some contain a license text and icons. */
  ovf_descriptor: 16 * bytes_per_mib,
  /** A whole cluster: Ganeti's config.data, and what the htools read. */
  cluster_file: 256 * bytes_per_mib,
} as const;

/** The maximum nesting of JSON. Code that walks through a value needs a stack frame for each level. */
export const max_json_depth = 128;

/**
 * The maximum number of objects and lists in one request. Parsing cannot be interrupted, and they are what
 * makes it slow.
 */
export const max_request_containers = 50_000;
/**
 * The maximum number of keys of one object in a request. Each copy of a larger object would take tens of
 * milliseconds.
 */
export const max_request_keys = 10_000;

/**
 * Returns the message for an input that is too large.
 *
 * @param bytes Null if the size is unknown, as with a pipe.
 */
export function tooLarge(bytes: number | null, max_bytes: number): string {
  const found = bytes === null ? 'it is too large' : `it is too large (${bytes} bytes)`;
  return `${found}: expected ${max_bytes / bytes_per_mib} MiB at most`;
}
