/** Single sign-on: logs the user in through the identity provider of a realm. */
import { signal } from '@preact/signals';
import { type ApiError, get, send } from './client.ts';

export interface Realm {
  readonly name: string;
  readonly type: 'oidc' | 'ldap';
}

const base = '/skein/v1/session';
const return_key = 'skein-page-before-login';

/** Why the last login through a provider has failed. */
export const sign_on_error = signal<string | null>(null);

function showError({ message }: ApiError): void {
  sign_on_error.value = message;
}

export const loadRealms = (): Promise<readonly Realm[]> => get<Realm[]>(`${base}/realms`).catch(() => []);

export async function beginSignOn(realm: string): Promise<void> {
  sign_on_error.value = null;
  sessionStorage.setItem(return_key, location.href);
  await send<{ url: string }>('POST', `${base}/oidc/begin`, { realm }).then(
    ({ url }) => location.assign(url),
    showError,
  );
}

/** Call this if the provider has sent the browser back. It returns to the page on which the login began. */
export async function finishSignOn(goTo: (url: string) => void): Promise<void> {
  const query = location.search;
  goTo(sessionStorage.getItem(return_key) ?? '/ui/');
  await send('POST', `${base}/oidc/finish`, { query }).catch(showError);
}
