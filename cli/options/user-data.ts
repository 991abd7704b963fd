/**
 * Turns a file of user data, which cloud-init or a similar program reads in the guest, into the OS parameter
 * that stores it.
 */

import { isUtf8 } from 'node:buffer';
import { cloud_init_params, max_user_data_bytes } from '../../src/config/instances/os-parameters.ts';
import { decodeText, TextError } from '../../src/text/decode.ts';

/** What cloud-init recognizes at the beginning of user data. */
export const cloud_init_header: RegExp =
  /^(#cloud-(config|boothook)|#!|#include|#part-handler|## *template:|Content-Type:|MIME-Version:)/i;

/** Decodes the bytes as text, or returns null for binary data. */
export function readableText(bytes: Uint8Array): string | null {
  try {
    return decodeText(bytes, { lenient: true });
  } catch (error) {
    if (error instanceof TextError) return null;
    throw error;
  }
}

/**
 * Normalizes cloud-init data to UTF-8 without a byte order mark and with Unix line ends, which cloud-init and
 * its scripts need. Data for other programs is left unchanged, because their needs are unknown.
 */
function forGuest(bytes: Buffer): Buffer {
  const start = readableText(bytes)?.trimStart();
  if (start === '') throw new TextError('it is empty');
  if (start === undefined || !cloud_init_header.test(start)) return bytes;
  const text = decodeText(bytes);
  // In YAML, leading blank lines are moved below the header rather than removed, so that the line numbers in
  // warnings match the file.
  return Buffer.from(
    /^#cloud-config/i.test(start)
      ? text.replace(
          /^(\s+)(.*)/,
          (_all, blank: string, header: string) => header + blank.replace(/[^\n]/g, ''),
        )
      : text.trimStart(),
  );
}

/**
 * Returns the OS parameter that holds the user data, as text or as base64.
 * @throws TextError if the data is empty, too large or badly encoded
 */
export function userDataParam(file: Buffer): Readonly<Record<string, string>> {
  const bytes = forGuest(file);
  if (bytes.length > max_user_data_bytes)
    throw new TextError(
      `it is too large (${bytes.length} bytes): expected ${max_user_data_bytes / 1024} KiB at most; cloud-init also reads gzip`,
    );
  return isUtf8(bytes) && !bytes.includes(0)
    ? { [cloud_init_params.user_data]: bytes.toString() }
    : { [cloud_init_params.user_data_base64]: bytes.toString('base64') };
}
