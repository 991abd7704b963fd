/**
 * The CAs that this host trusts, and the variables that a child process needs to reach a server outside the
 * cluster.
 */

import { createSecureContext, getCACertificates, type SecureContext } from 'node:tls';
import { cleanPem, decodeText } from '../../text/decode.ts';

const system_bundle = '/etc/ssl/certs/ca-certificates.crt';

function variables(names: RegExp): Record<string, string> {
  return Object.fromEntries(
    Object.entries(process.env).flatMap(([name, value]) =>
      value && names.test(name) ? [[name, value]] : [],
    ),
  );
}

/** Only curl reads `CURL_CA_BUNDLE`, so other programs get it as `SSL_CERT_FILE`. */
export function caVariables(): Record<string, string> {
  const bundle = process.env['CURL_CA_BUNDLE'];
  return { ...variables(/^SSL_CERT_(FILE|DIR)$/), ...(bundle && { SSL_CERT_FILE: bundle }) };
}

export function siteVariables(): Record<string, string> {
  return { ...variables(/^(https?|ftp|all|no)_proxy$/i), ...caVariables() };
}

/**
 * The cached TLS context. Parsing hundreds of certificates blocks the agent, so it is repeated only when the
 * bundle changes.
 */
let parsed: { readonly bundle: string; readonly context: SecureContext } | undefined;

/** Trusts the host's CAs as well as those of Node.js, on which earlier releases relied. */
export async function hostTrust(): Promise<SecureContext> {
  const path = caVariables()['SSL_CERT_FILE'] ?? system_bundle;
  // Load `node:fs/promises` only here. The command line imports this file to reach a remote cluster, but has
  // its own CA for that, so it should not spend time on loading that module.
  const { readFile } = process.getBuiltinModule('node:fs/promises');
  const bundle = await readFile(path)
    .then((bytes) => cleanPem(decodeText(bytes, { lenient: true })))
    .catch((error: NodeJS.ErrnoException) => {
      if (path === system_bundle && error.code === 'ENOENT') return '';
      throw new Error(`cannot read the CA certificates in ${path}: ${error.message}`);
    });
  if (parsed?.bundle !== bundle) {
    const in_directory = process.env['SSL_CERT_DIR'] ? getCACertificates('system') : [];
    parsed = {
      bundle,
      context: createSecureContext({ ca: [...getCACertificates(), ...in_directory, bundle] }),
    };
  }
  return parsed.context;
}
