/**
 * Records one request of the remote API in the audit trail. The API methods that a route calls are recorded
 * by their own rules. A route that calls none is recorded under its path unless it is a GET, so a new route
 * cannot be forgotten.
 */
import type { IncomingMessage } from 'node:http';
import { HttpError } from '../../base/api/http-error.ts';
import type { RequestScheduler } from '../../base/api/request-scheduler.ts';
import { recordCall, resultOf } from '../audit/calls.ts';
import { fieldOf } from '../audit/describe.ts';
import { unrecorded_methods } from '../audit/method-rules.ts';
import type { Actor, AuditEvent, ChangeWatcher, Recorder } from '../audit/record.ts';
import type { AuthorizeDeps, Client } from './authorize.ts';
import { sessionSecretOf } from './browser-guards.ts';
import type { ClusterApi } from './cluster-api.ts';
import type { Resource } from './resource.ts';

export interface AuditDeps extends Pick<AuthorizeDeps, 'sessions' | 'users'> {
  /** Stores an audit event. If it is undefined, nothing is recorded. */
  readonly audit?: Recorder;
  readonly requests?: RequestScheduler;
  readonly watchChanges?: ChangeWatcher;
  readonly hasUsedAllowance?: (actor: Actor) => boolean;
}

type Route = Pick<Resource, 'method' | 'path' | 'login' | 'before_login' | 'opens_console' | 'only_reads'>;

const denials = ['unauthorized', 'forbidden', 'rate-limited'];

export class RequestAudit {
  readonly #deps: AuditDeps;
  readonly #message: IncomingMessage;
  readonly #address: string;
  #user = '';
  #member_of: readonly string[] | null = null;
  #called = false;
  #recorded = false;
  /** The server fills in these fields as it learns them. */
  route: Route | null = null;
  objects: readonly string[] = [];
  body: unknown;
  login: { readonly user: string } | 'failed' | null = null;

  constructor(deps: AuditDeps, message: IncomingMessage) {
    this.#deps = deps;
    this.#message = message;
    this.#address = (message.socket.remoteAddress ?? '').replace(/^::ffff:/, '');
  }

  /** Notes the authenticated client, and returns its cluster API wrapped so that all calls are recorded. */
  admitted({ caller, cluster }: Client): ClusterApi {
    this.#user = caller ? `${caller.kind} ${caller.name}` : '';
    if (caller?.roles && caller.rights.length === 0) this.#member_of = [...caller.roles.keys()];
    if (this.route?.opens_console) this.#needAllowance();
    const { audit } = this.#deps;
    if (!audit) return cluster;
    const record: Recorder = (event) => {
      this.#recorded = true;
      return audit(event);
    };
    return cluster.observed((method, params, pass) => {
      this.#called = true;
      return recordCall(
        record,
        this.#actor(),
        method,
        params,
        async () => {
          if (!unrecorded_methods.has(method)) this.#needAllowance();
          return pass(params);
        },
        this.#deps.watchChanges,
        this.#deps.requests?.nextTurn,
      );
    });
  }

  #actor(): Actor {
    return {
      user: this.#user,
      address: this.#address,
      ...(this.#member_of && { member_of: this.#member_of }),
    };
  }

  #needAllowance(): void {
    if (!this.#member_of || !this.#deps.hasUsedAllowance?.(this.#actor())) return;
    throw new HttpError(
      429,
      `The ${this.#user} has made too many changes today. Try again after midnight UTC, or ask an administrator to raise audit_size.`,
    );
  }

  async succeeded(answer: unknown): Promise<void> {
    const { route, login } = this;
    // These routes are not recorded. They change nothing, and anybody who may call them could fill the trail.
    if (route?.before_login || this.#action() === 'POST /skein/v1/session/totp') return;
    if (login === 'failed') return this.#record('refusal', 'unauthorized');
    if (route?.login) {
      // Not every route with the `login` flag completes a login. A completed login is recognized by
      // `noteLogin` or by the session in its answer.
      const name = login?.user ?? (fieldOf(answer, 'csrf_token') && fieldOf(answer, 'name'));
      if (typeof name !== 'string') return;
      this.#user = `${fieldOf(answer, 'kind') === 'file' ? 'file' : 'user'} ${name}`;
      return this.#record('login', 'success');
    }
    if (route?.opens_console) return this.#record('console', 'success');
    if (route?.method !== 'GET' && !this.#called)
      return this.#record(this.#action() === 'logout' ? 'login' : 'change', 'success');
  }

  /** Records a failed request where that is worthwhile. It never rejects. */
  async failed(error: unknown): Promise<void> {
    const { method, headers } = this.#message;
    const result = resultOf(error);
    const only_reads =
      this.route?.only_reads || (method === 'GET' && !this.route?.login && !this.route?.opens_console);
    // A read without credentials is not recorded, because browsers and Ganeti's clients first try without
    // them.
    const is_probe = headers.authorization === undefined && sessionSecretOf(this.#message) === null;
    const is_denial = denials.includes(result);
    if (!this.#deps.audit || this.#recorded || (only_reads && (is_probe || !is_denial))) return;
    if (error instanceof HttpError) this.#user ||= error.extras.user ?? '';
    if (this.#user === '' || !is_denial) this.objects = [];
    this.#user ||= await this.#claimedUser().catch(() => '');
    await this.#record('refusal', result);
  }

  /**
   * Returns the user that a failed login has named, or '' if there is no such user. An unknown name is not
   * recorded, because it may be a password that was typed into the wrong field.
   */
  async #claimedUser(): Promise<string> {
    // A login through a realm (LDAP or OpenID Connect) is attributed to nobody, because its user name is
    // unrelated to the local user of that name.
    if (this.route?.login && fieldOf(this.body, 'realm')) return '';
    const basic = /^basic +(\S+)/i.exec(this.#message.headers.authorization ?? '')?.[1] ?? '';
    const name = this.route?.login
      ? fieldOf(this.body, 'name')
      : Buffer.from(basic, 'base64').toString().split(':')[0];
    if (typeof name !== 'string' || name === '') return '';
    if (this.#deps.sessions?.deps.state.get('users', name)) return `user ${name}`;
    return (await this.#deps.users()).has(name) ? `file ${name}` : '';
  }

  /**
   * Returns the action to record. It uses the route's pattern instead of the URL, which may contain anything.
   */
  #action(): string {
    if (this.route === null) return 'request';
    if (this.route.login) return 'login';
    if (this.route.opens_console) return `console.${this.route.opens_console}`;
    const line = `${this.route.method} ${this.route.path}`;
    return line === 'DELETE /skein/v1/session' ? 'logout' : line;
  }

  async #record(kind: AuditEvent['kind'], result: string): Promise<void> {
    const { objects } = this;
    await this.#deps.audit?.({
      kind,
      ...this.#actor(),
      ...(this.route?.opens_console && { sources: [{ instance: objects[0] }] }),
      action: this.#action(),
      objects,
      result,
    });
  }
}
