/**
 * The questions that the agent asks an identity provider (an LDAP directory or an OpenID Connect provider),
 * and the answers. Secrets in these types are in plain text.
 */
import type { Realm } from '../../config/access/realm-schemas.ts';

export interface Provider<Settings = Realm['settings']> {
  readonly settings: Settings;
  readonly secret: string;
  readonly ca: string;
  readonly reports_steps?: boolean;
}

/**
 * One step of a login, such as the search for the user, as the diagnostic command `skein realm test` shows
 * it. It never contains a secret.
 */
export interface Step {
  readonly name: string;
  readonly detail: string;
}
export type NoteStep = (name: string, detail: string) => void;

export interface Identity {
  readonly subject: string;
  readonly login: string;
  readonly groups: readonly string[];
  readonly refresh_token: string | null;
}

/** The random values of one OpenID Connect login. */
export interface Challenge {
  readonly state: string;
  readonly nonce: string;
  readonly verifier: string;
}

export type Question =
  | { readonly type: 'discover' }
  | { readonly type: 'password'; readonly login: string; readonly password: string }
  | ({ readonly type: 'code'; readonly url: string } & Challenge)
  | ({ readonly type: 'renew' } & Omit<Identity, 'groups'>);

/**
 * `refused` means that the provider has rejected the login. `failed` means that no decision was obtained,
 * although the provider may already have replaced the refresh token.
 */
export type Answer = { readonly steps?: readonly Step[] } & (
  | { readonly type: 'endpoint'; readonly url: string }
  | ({ readonly type: 'identity' } & Identity)
  | { readonly type: 'refused'; readonly reason: string }
  | {
      readonly type: 'failed';
      readonly reason: string;
      readonly refresh_token?: string | null;
      /** True if the reason is Skein's own text, which may be shown to the user. */
      readonly is_public?: true;
    }
);

export const provider_timeout_ms = 10_000;

/** Libraries put the useful part of an error into its cause, or into the OAuth error code. */
export function reasonOf(thrown: unknown): string {
  const { message, cause, error, code } = thrown as NodeJS.ErrnoException & { error?: string };
  return [message || code, error, cause instanceof Error && cause.message]
    .filter(Boolean)
    .join(': ')
    .slice(0, 400);
}
