/**
 * Who is logged in, and with which rights. The server checks every request; the page only hides what would be
 * refused.
 */
import { signal } from '@preact/signals';
import {
  isAmong,
  namesAllowed,
  type RightKind,
  type RightVerb,
  right_kinds,
} from '../../src/config/access/api-token.ts';
import type { Role } from '../../src/config/projects/project-schemas.ts';
import { includesRole } from '../../src/config/projects/roles.ts';
import { ApiError, credentials, get, send } from './client.ts';
import { forgetResources } from './resource.ts';

export interface Session {
  readonly name: string;
  /** The kind of login. `file` means a user from the users file. */
  readonly kind: 'user' | 'file' | 'token';
  readonly rights: readonly string[];
  /** The user's roles in projects. A node of an older release does not send them. */
  readonly projects?: readonly { readonly name: string; readonly role: Role }[];
  readonly csrf_token: string | null;
  readonly cluster_name: string;
  /** The user's realm. Undefined for a local user. */
  readonly realm?: string;
  readonly totp: boolean;
  readonly expires: number | null;
  /**
   * Whether the user logged in while the cluster had no leader. Such a session can read only the overview.
   */
  readonly overview_only: boolean;
}

export const session_url = '/skein/v1/session';
const retry_ms = 2_000;

/** Undefined until the node has answered, and null if nobody is logged in. */
export const session = signal<Session | null | undefined>(undefined);
/** The error if the session could not be loaded, or null. */
export const session_error = signal<Error | null>(null);

let retry: ReturnType<typeof setTimeout> | undefined;
/** Counts changes of the session, so that a late answer does not undo a login or a logout. */
let changes = 0;

export function setSession(next: Session | null): void {
  changes += 1;
  clearTimeout(retry);
  if (next?.name !== session.value?.name) forgetResources();
  credentials.csrf_token = next?.csrf_token ?? '';
  session_error.value = null;
  session.value = next;
  if (next?.overview_only) retry = setTimeout(loadSession, retry_ms);
}

// After a rejected request, reload the session. The login may have been renewed in another tab, which changes
// the cookie and the CSRF token.
credentials.onRejected = (url) => {
  if (session.value && url !== session_url) void loadSession();
};

export async function loadSession(): Promise<void> {
  const asked_at = changes;
  const answer = await get<Session>(session_url).catch((error: ApiError) => error);
  if (asked_at !== changes) return;
  if (!(answer instanceof ApiError)) setSession(answer);
  else if (answer.status === 401) setSession(null);
  else {
    session_error.value = answer;
    session.value ??= null;
    clearTimeout(retry);
    retry = setTimeout(loadSession, retry_ms);
  }
}

export async function logIn(name: string, password: string, code: string, realm = ''): Promise<void> {
  setSession(
    await send<Session>('POST', session_url, {
      name,
      password,
      ...(code ? { code } : {}),
      ...(realm && { realm }),
    }),
  );
}

export async function logOut(): Promise<void> {
  await send('DELETE', session_url);
  setSession(null);
}

/** Whether the user has the right for that object or, without a name, for at least one object. */
export function may(kind: RightKind, verb: RightVerb | 'console', name?: string): boolean {
  const allowed = namesAllowed(session.value?.rights ?? [], kind, verb as RightVerb);
  return name === undefined ? allowed.length > 0 : isAmong(name, allowed);
}

/** `KIND:VERB` is the right for at least one object, and `KIND:VERB:*` is the right for all of them. */
export type Right = `${RightKind}:${RightVerb}${'' | ':*'}`;

export const hasRights = (rights: readonly Right[]): boolean =>
  rights.every((right) => may(...(right.split(':') as [RightKind, RightVerb, string?])));

export const read_all: readonly Right[] = right_kinds.map((kind): Right => `${kind}:read:*`);

export interface Owned {
  readonly name: string;
  readonly project?: string | null | undefined;
}

export const roleIn = (project: Owned['project']): Role | undefined =>
  session.value?.projects?.find(({ name }) => name === project)?.role;

export const hasRole = (project: Owned['project'], needed: Role): boolean =>
  includesRole(roleIn(project), needed);

export const projectsWith = (needed: Role): readonly string[] =>
  (session.value?.projects ?? []).filter(({ role }) => includesRole(role, needed)).map(({ name }) => name);

/** Whether the user has at least this role in some project. */
export const isMember = (needed: Role): boolean => projectsWith(needed).length > 0;

/** Whether the user may change the images, security groups, tokens and members of the project. */
export const manages = (project: Owned['project']): boolean =>
  may('cluster', 'modify') || hasRole(project, 'admin');

export const managesAny = (): boolean => may('cluster', 'modify') || isMember('admin');

/** Whether a right or a role allows this for the instance or, without one, for at least one instance. */
export function mayInstance(verb: Exclude<RightVerb, 'read'>, instance?: Owned): boolean {
  if (may('instance', verb, instance?.name)) return true;
  return verb !== 'move' && (instance ? hasRole(instance.project, 'operator') : isMember('operator'));
}

/** Whether the user may create another instance in this one's project, under at least one name. */
export const mayCreateBeside = ({ project }: Owned): boolean =>
  may('instance', 'create') || hasRole(project, 'operator');

/**
 * Whether the user may set the firmware and the security groups of the project's instances, and restore new
 * ones.
 */
export const operates = (project: Owned['project']): boolean =>
  may('cluster', 'modify') || hasRole(project, 'operator');

/**
 * Whether the user has these rights and may use `/skein/v1/calls`, which refuses the users of the users file.
 */
export const mayCall = (...rights: readonly Right[]): boolean =>
  session.value?.kind !== 'file' && hasRights(rights);

export const read_backup_files: readonly Right[] = ['cluster:modify', 'instance:export:*'];
