/** The provider's connection to one cluster, for one plan or one apply. */

import { type RemoteClient, RemoteError } from '../../cli/remote/client.ts';
import { isAmong, namesAllowed, type RightKind, type RightVerb } from '../../src/config/access/api-token.ts';
import type { Role } from '../../src/config/projects/project-schemas.ts';
import { includesRole } from '../../src/config/projects/roles.ts';
import { createQueue, type Queue } from '../../src/runtime/turns.ts';

export interface Caller {
  readonly name: string;
  readonly rights: readonly string[];
  readonly projects?: readonly { readonly name: string; readonly role: Role }[];
  readonly cluster_name: string;
  /** Releases up to 0.2.0 lack it. */
  readonly feature_level?: number;
}

export interface Session {
  request<T>(method: string, path: string, body?: unknown): Promise<T>;
  readonly caller: Caller;
  readonly opened_s: number;
  readonly job_timeout_ms: number;
  readonly check_capacity: boolean;
  /**
   * The objects that are in Terraform's state, as `TYPE/NAME`. This is needed because Terraform plans a
   * replacement as if the object did not exist.
   */
  readonly managed: Set<string>;
  /** The objects that this plan creates or changes, as `TYPE/NAME`. A dry run cannot rely on them. */
  readonly pending: Set<string>;
  /** The new names of the objects that this plan replaces only to rename them, by `TYPE/NAME`. */
  readonly renamed: Map<string, unknown>;
  /** True during the apply. Terraform then plans each resource again, and dry runs would only cost time. */
  is_applying: boolean;
  /** See {@link inTurn}. */
  readonly checks: Queue;
}

/** The context of one call from Terraform to the provider. */
export interface Context {
  readonly session: Session;
  warn(message: string): void;
}

export async function openSession(
  client: RemoteClient,
  signal: AbortSignal,
  options: Pick<Session, 'job_timeout_ms' | 'check_capacity'>,
): Promise<Session> {
  const request: Session['request'] = (method, path, body) => client.request(method, path, { body, signal });
  const caller = await request<Caller>('GET', '/skein/v1/session');
  return {
    ...options,
    request,
    caller,
    managed: new Set(),
    pending: new Set(),
    renamed: new Map(),
    is_applying: false,
    checks: createQueue(),
    opened_s: Date.now() / 1000,
  };
}

export const mayAll = ({ caller }: Session, kind: RightKind, verb: RightVerb): boolean =>
  namesAllowed(caller.rights, kind, verb).includes('*');

export const hasRole = ({ caller }: Session, project: unknown, needed: Role): boolean =>
  includesRole(caller.projects?.find(({ name }) => name === project)?.role, needed);

/** Returns the token's project if the token has a role instead of rights, or else undefined. */
export const ownProject = ({ caller }: Session): string | undefined => caller.projects?.[0]?.name;

/**
 * Deletes an object and ignores a 404, because an earlier attempt whose answer was lost may have removed it.
 */
export async function deleteOnce(session: Session, path: string): Promise<void> {
  await session.request('DELETE', path).catch((error: unknown) => {
    if (!(error instanceof RemoteError && error.status === 404)) throw error;
  });
}

/** @throws Error if the token lacks this right */
export function needRight({ caller }: Session, kind: RightKind, verb: RightVerb, name: string): void {
  if (!isAmong(name, namesAllowed(caller.rights, kind, verb)))
    throw new Error(`the token ${caller.name} lacks ${kind}:${verb} for ${name}`);
}

/**
 * Runs `check` after all earlier checks have ended. The dry run of a new instance holds capacity while it
 * runs, so an instance could count twice if such checks overlapped.
 */
export function inTurn<T>(session: Session, check: () => Promise<T>): Promise<T> {
  return session.checks.take(check);
}
