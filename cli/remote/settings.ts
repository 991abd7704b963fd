/** Where a workstation finds a cluster's remote API, and how it authenticates. */

import { isIPv6 } from 'node:net';
import { cleanPem } from '../../src/text/decode.ts';
import { input_limits } from '../../src/text/input-limits.ts';
import { readTextFileSync } from '../../src/text/read-file.ts';

export interface RemoteSettings {
  /** Each is `HOST`, `HOST:PORT` or a URL without a path. */
  readonly endpoints: readonly string[];
  readonly token?: string | undefined;
  /** PEM certificates to trust instead of the workstation's CAs. */
  readonly ca?: string | undefined;
  /** How long a request is repeated while no node can answer it. */
  readonly timeout_ms?: number;
}

const default_port = 5080;

/** @throws Error */
export function endpointUrl(endpoint: string): URL {
  const host = isIPv6(endpoint) ? `[${endpoint}]` : endpoint;
  const port = /:\d+$/.test(host) ? '' : `:${default_port}`;
  const url = URL.parse(host.includes('://') ? host : `https://${host}${port}`);
  // The text is not repeated, because a URL may contain a password.
  if (url === null || !/^https?:$/.test(url.protocol) || url.href !== `${url.origin}/`)
    throw new Error('an endpoint is invalid: expected HOST, HOST:PORT or https://HOST:PORT');
  if (url.protocol === 'http:' && !/^(localhost|127(\.\d+){3}|\[::1\])$/.test(url.hostname))
    throw new Error(`the endpoint ${url.origin} would get the token unencrypted: use https`);
  return url;
}

/** @throws Error */
export function readCaFile(path: string): string {
  try {
    const pem = cleanPem(readTextFileSync(path, input_limits.small_file));
    if (!pem.includes('-----BEGIN CERTIFICATE-----')) throw new Error('it has no certificate in PEM format');
    return pem;
  } catch (error) {
    throw new Error(`cannot read the CA file ${path}: ${(error as Error).message}`);
  }
}

/** Takes each setting that is not given from the environment. @throws Error */
export function remoteSettings(
  env: Readonly<Record<string, string | undefined>>,
  given: Partial<RemoteSettings> = {},
): RemoteSettings {
  const ca_file = env['SKEIN_CA_FILE'];
  const lists = given.endpoints ?? [env['SKEIN_ENDPOINTS'] ?? ''];
  return {
    ...given,
    endpoints: lists.flatMap((list) => list.split(/[\s,]+/)).filter((endpoint) => endpoint !== ''),
    token: (given.token ?? env['SKEIN_API_TOKEN'])?.trim(),
    ca: given.ca ?? (ca_file ? readCaFile(ca_file) : undefined),
  };
}
