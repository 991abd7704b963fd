/**
 * Serves the files of the web interface and the manual under `/ui/`. They hold no data of the cluster, so
 * they need no login.
 */

import { readFile } from 'node:fs/promises';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { extname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { gunzip } from 'node:zlib';
import { manual_path } from '../../../text/runbooks.ts';

/** The built files are in dist/ui. The bundled agent is in dist/, so for it they are in ./ui. */
const built_dir = fileURLToPath(
  new URL(import.meta.url.endsWith('.ts') ? '../../../../dist/ui' : './ui', import.meta.url),
);

const content_types: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.json': 'application/json',
  '.png': 'image/png',
  '.svg': 'image/svg+xml',
  '.txt': 'text/plain; charset=utf-8',
};

const security_headers = {
  'content-security-policy': [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    // noVNC decodes parts of the screen, and sets the guest's pointer, from data URLs.
    "img-src 'self' data:",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
    "trusted-types 'none'",
  ].join('; '),
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'same-origin',
  'cross-origin-opener-policy': 'same-origin',
};

const pathOf = ({ url = '/' }: IncomingMessage) => url.split('?')[0]!;

/** API clients get Ganeti's answer for `/`. A browser that opens it is sent to the web interface. */
export function isWebUiRequest(request: IncomingMessage): boolean {
  const path = pathOf(request);
  if (path === '/') return request.headers['sec-fetch-dest'] === 'document';
  return path === '/ui' || path.startsWith('/ui/');
}

/**
 * Returns null for an invalid name of an asset or of a file of the manual. Every other path is a page, which
 * the browser's router shows.
 */
function fileOf(path: string): string | null {
  if (path === '/ui/licenses.txt') return 'licenses.txt';
  if (path === manual_path) return 'manual/index.html';
  if (path.startsWith(manual_path))
    return /^\/ui\/(manual\/(?:[\w-]+\/)*\w[\w.-]*\.(?:html|png|svg|txt))$/.exec(path)?.[1] ?? null;
  if (!path.startsWith('/ui/assets/')) return 'index.html';
  return /^\/ui\/(assets\/[\w-]+\.(?:js|json|css|svg))$/.exec(path)?.[1] ?? null;
}

async function readPacked(dir: string, file: string): Promise<Buffer | null> {
  try {
    return await readFile(join(dir, `${file}.gz`));
  } catch (error) {
    if (['ENOENT', 'ENAMETOOLONG'].includes((error as NodeJS.ErrnoException).code ?? '')) return null;
    throw error;
  }
}

export async function serveWebUi(
  request: IncomingMessage,
  response: ServerResponse,
  dir = built_dir,
): Promise<void> {
  const answer = (status: number, body: Buffer | string, headers: Record<string, string> = {}) => {
    const defaults = { 'content-type': content_types['.txt']!, 'content-length': Buffer.byteLength(body) };
    response.writeHead(status, { ...security_headers, ...defaults, ...headers }).end(body);
  };
  const path = pathOf(request);
  if (request.method !== 'GET' && request.method !== 'HEAD')
    return answer(405, 'Method Not Allowed\n', { allow: 'GET, HEAD', connection: 'close' });
  if (!path.startsWith('/ui/')) return answer(302, '', { location: '/ui/' });
  if (`${path}/` === manual_path) return answer(302, '', { location: manual_path });
  const file = fileOf(path);
  const packed = file === null ? null : await readPacked(dir, file);
  if (file === null || packed === null) return answer(404, 'Not Found\n');
  const headers = {
    'content-type': content_types[extname(file)]!,
    'cache-control': file.startsWith('assets/') ? 'public, max-age=31536000, immutable' : 'no-cache',
    vary: 'accept-encoding',
  };
  if (/\bgzip\b(?!\s*;\s*q=0(\.0*)?\s*(,|$))/.test(request.headers['accept-encoding'] ?? ''))
    return answer(200, packed, { ...headers, 'content-encoding': 'gzip' });
  return answer(200, await promisify(gunzip)(packed), headers);
}
