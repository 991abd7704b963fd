/** The session cookie, and the checks that keep other websites from using it. This file does no I/O. */
import { createHash, timingSafeEqual } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { HttpError } from '../../base/api/http-error.ts';
import { csrfTokenOf, session_lifetime_s } from '../access/sessions.ts';

export type RequestHead = Pick<IncomingMessage, 'method' | 'headers'>;

/** With this prefix, browsers let no other host of the same domain set the cookie. */
export const cookie_name = '__Host-skein_session';

/** The cookie that holds the state of an OpenID Connect login in progress. */
export const sign_on_cookie = '__Host-skein_sign_on';

/**
 * Returns the value of a `Set-Cookie` header.
 * @param value Null removes the cookie.
 */
export function cookieHeader(name: string, value: string | null, age_s: number): string {
  return `${name}=${value ?? ''}; Path=/; Max-Age=${value === null ? 0 : age_s}; HttpOnly; Secure; SameSite=Strict`;
}

export const sessionCookie = (secret: string | null): string =>
  cookieHeader(cookie_name, secret, session_lifetime_s);

/** Returns the value of a cookie, or null. */
export function cookieOf(headers: RequestHead['headers'], name: string): string | null {
  const cookies = (headers.cookie ?? '').split(';').map((cookie) => cookie.trim());
  return cookies.find((cookie) => cookie.startsWith(`${name}=`))?.slice(name.length + 1) || null;
}

export const sessionSecretOf = ({ headers }: RequestHead): string | null => cookieOf(headers, cookie_name);

const foreign = () => new HttpError(403, 'Forbidden: the request comes from another site');

/** Whether a browser says that another site, or another port of this host, caused the request. */
function isCrossSite({ headers }: RequestHead): boolean {
  const from = headers['sec-fetch-site'];
  return from !== undefined && from !== 'same-origin' && from !== 'none';
}

/**
 * Refuses cross-site requests other than GET. A browser would add a remembered password even to a request
 * that another site has triggered.
 * @throws HttpError 403
 */
export function refuseForeign(request: RequestHead): void {
  if (request.method !== 'GET' && isCrossSite(request)) throw foreign();
}

/**
 * Refuses a request whose `Origin` is another host. Browsers always send that header with a WebSocket or a
 * POST, and other clients need not send it.
 * @throws HttpError 403
 */
export function refuseForeignOrigin({ headers: { origin, host } }: RequestHead): void {
  if (origin !== undefined && URL.parse(origin)?.host !== (host ?? '').toLowerCase()) throw foreign();
}

const sha256 = (text: string) => createHash('sha256').update(text).digest();

/**
 * Guards a request that the session cookie authenticates against cross-site request forgery.
 * @throws HttpError 403
 */
export function refuseForgery(request: RequestHead, secret: string): void {
  // Cross-site GET requests are refused too, because some GET requests of Ganeti's API submit a job.
  if (isCrossSite(request)) throw foreign();
  refuseForeignOrigin(request);
  if (request.method === 'GET') return;
  if (!timingSafeEqual(sha256(String(request.headers['x-csrf-token'])), sha256(csrfTokenOf(secret))))
    throw new HttpError(403, 'Forbidden: the X-CSRF-Token header is missing or wrong');
}

/** Whether the request comes from a page of the web interface, which has its own login form. */
export function isFromPage(request: RequestHead): boolean {
  return sessionSecretOf(request) !== null || request.headers['sec-fetch-site'] === 'same-origin';
}
