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
}

export interface Session {
  request<T>(method: string, path: string, body?: unknown): Promise<T>;
  readonly caller: Caller;
  readonly opened_s: number;
  readonly job_timeout_ms: number;
  readonly check_capacity: boolean;
  /**
   * The objects that the state has, as `TYPE/NAME`. Terraform plans a replacement as if the object did not
   * exist.
   */
  readonly managed: Set<string>;
  /** The objects that this plan creates or changes, as `TYPE/NAME`. A dry run cannot rely on them. */
  readonly pending: Set<string>;
  /** Terraform plans each resource again during the apply, where dry runs would only cost time. */
  is_applying: boolean;
  /** See {@link inTurn}. */
  readonly checks: Queue;
}

/** One call of Terraform. */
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
    is_applying: false,
    checks: createQueue(),
    opened_s: Date.now() / 1000,
  };
}

export const mayAll = ({ caller }: Session, kind: RightKind, verb: RightVerb): boolean =>
  namesAllowed(caller.rights, kind, verb).includes('*');

export const hasRole = ({ caller }: Session, project: unknown, needed: Role): boolean =>
  includesRole(caller.projects?.find(({ name }) => name === project)?.role, needed);

/** The project of a token that has a role instead of rights. */
export const ownProject = ({ caller }: Session): string | undefined => caller.projects?.[0]?.name;

/** Accepts that an earlier attempt, whose answer was lost, has removed the object. */
export async function deleteOnce(session: Session, path: string): Promise<void> {
  await session.request('DELETE', path).catch((error: unknown) => {
    if (!(error instanceof RemoteError && error.status === 404)) throw error;
  });
}

/** @throws Error */
export function needRight({ caller }: Session, kind: RightKind, verb: RightVerb, name: string): void {
  if (!isAmong(name, namesAllowed(caller.rights, kind, verb)))
    throw new Error(`the token ${caller.name} lacks ${kind}:${verb} for ${name}`);
}

/**
 * The dry run of a new instance holds capacity while it runs. If such checks overlapped, an instance could
 * count twice.
 */
export function inTurn<T>(session: Session, check: () => Promise<T>): Promise<T> {
  return session.checks.take(check);
}
