/** Finds the mistakes for which a guest would ignore its user data. This file and its YAML parser are loaded only when needed. */

import { gunzipSync } from 'node:zlib';
import { isScalar, isSeq, LineCounter, parseAllDocuments } from 'yaml';
import { cloud_init_params } from '../../src/config/instances/os-parameters.ts';
import { filledLines } from '../../src/text/decode.ts';
import { input_limits } from '../../src/text/input-limits.ts';
import { cloud_init_header, readableText } from './user-data.ts';

/** The scripts of Cloudbase-Init. */
const windows_header = /^(#ps1|rem cmd|<powershell>|<script>)/i;
const talos_or_ignition = /^(version|apiVersion): *["']?v1alpha1|"ignition"\s*:/m;

/** The parser's own messages may quote the data, which often holds passwords. */
const yaml_reasons: Readonly<Record<string, string>> = {
  TAB_AS_INDENT: 'it is indented with a tab',
  BAD_INDENT: 'the indentation is wrong, or a bracket is not closed',
  DUPLICATE_KEY: 'a key is repeated',
  MISSING_CHAR: 'a character such as a quote or a colon is missing',
  BLOCK_AS_IMPLICIT_KEY: 'the indentation is wrong, or a value with a colon needs quotes',
};

function yamlProblem(text: string, is_cloud_config: boolean): string | null {
  const lineCounter = new LineCounter();
  const lineAt = (offset: number): string => `line ${lineCounter.linePos(offset).line}`;
  const documents = parseAllDocuments(text, { lineCounter, version: '1.1', prettyErrors: false });
  const errors = documents.flatMap((document) => document.errors);
  // A tab also causes errors in the line before it.
  const error = errors.find(({ code }) => code === 'TAB_AS_INDENT') ?? errors[0];
  if (error)
    return `${lineAt(error.pos[0])} is not valid YAML: ${yaml_reasons[error.code] ?? 'its syntax is wrong'}`;
  if (!is_cloud_config) return null;
  const [first, second] = documents;
  if (second)
    return `${lineAt(second.range[0])} begins a second YAML document, so cloud-init will ignore the data`;
  const root = first?.contents;
  if (isSeq(root) || (isScalar(root) && root.value !== null))
    return `${lineAt(root.range[0])} is not of the form "key: value", so cloud-init will ignore the data`;
  return null;
}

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

/** @param params OS parameters, before they are sealed */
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
    // What is too large to check is not wrong.
    return error instanceof RangeError
      ? null
      : `its gzip compression is damaged: ${(error as Error).message}`;
  }
  return textProblem(bytes);
}
