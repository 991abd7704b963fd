/**
 * Finds the mistakes for which a guest would ignore its user data, which is the configuration that cloud-init
 * or a similar program reads at boot. This file and its YAML parser are loaded only when needed.
 */

import { gunzipSync } from 'node:zlib';
import { cloud_init_params } from '../../src/config/instances/os-parameters.ts';
import { filledLines } from '../../src/text/decode.ts';
import { input_limits } from '../../src/text/input-limits.ts';
import { yamlProblem } from '../../src/text/yaml-problem.ts';
import { cloud_init_header, readableText } from './user-data.ts';

/** Matches the headers of scripts for Cloudbase-Init, the counterpart of cloud-init for Windows. */
const windows_header = /^(#ps1|rem cmd|<powershell>|<script>)/i;
const talos_or_ignition = /^(version|apiVersion): *["']?v1alpha1|"ignition"\s*:/m;

function textProblem(bytes: Buffer): string | null {
  const text = readableText(bytes);
  if (text === null) return 'it is neither text nor gzip; it is passed on unchanged';
  if (bytes.includes(0) || bytes.toString('utf8', 0, 3) === '\ufeff')
    return 'it is UTF-16 or has a byte order mark, and is passed on unchanged; if the guest ignores it, save it as plain UTF-8';
  const start = text.trimStart();
  if (/^#cloud-config/i.test(start)) return yamlProblem(text, !/^#cloud-config-(archive|jsonp)/i.test(start));
  if (
    cloud_init_header.test(start) ||
    windows_header.test(start) ||
    /^MIME-Version:/im.test(start.slice(0, 4096))
  )
    return null;
  if (talos_or_ignition.test(text)) return yamlProblem(text, false);
  return `line ${filledLines(text)[0]?.number ?? 1} is not a header such as #cloud-config or #!/bin/sh, so cloud-init will ignore the data`;
}

/**
 * Returns a description of what is wrong with the user data, or null if nothing is.
 * @param params the OS parameters, before the private ones are encrypted
 */
export function userDataProblem(params: Readonly<Record<string, unknown>>): string | null {
  const [text, base64] = [cloud_init_params.user_data, cloud_init_params.user_data_base64].map((name) =>
    params[name] === 'default' ? '' : String(params[name] ?? ''),
  );
  let bytes = base64 ? Buffer.from(base64, 'base64') : Buffer.from(text ?? '');
  if (bytes.length === 0) return null;
  try {
    if (bytes[0] === 0x1f && bytes[1] === 0x8b)
      bytes = gunzipSync(bytes, { maxOutputLength: input_limits.small_file });
  } catch (error) {
    // Data that is too large to check is not reported as a problem.
    return error instanceof RangeError
      ? null
      : `its gzip compression is damaged: ${(error as Error).message}`;
  }
  return textProblem(bytes);
}
