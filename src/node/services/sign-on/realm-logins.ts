/**
 * Checks logins with the identity provider of a realm, which is an LDAP or OpenID Connect login source. It
 * applies the limits on failed logins.
 */

import { externalName } from '../../../config/access/external-users.ts';
import type { ExternalUser, Realm } from '../../../config/access/realm-schemas.ts';
import { askProvider } from '../../../drivers/sign-on/ask-provider.ts';
import type { Answer, Question } from '../../../drivers/sign-on/types.ts';
import { because } from '../../../errors/error-info.ts';
import { HttpError, shortened } from '../../base/api/http-error.ts';
import type { AccountDeps } from '../access/account-deps.ts';
import { refuseIfWaiting } from '../access/credentials.ts';
import { hasAccess, providerOf, userOf, versionOf } from './identities.ts';
import { LoginQueue } from './login-queue.ts';

const discovery_lifetime_s = 10;

export class RealmLogins {
  readonly #deps: AccountDeps;
  readonly #queues = new Map<string, LoginQueue>();
  readonly #discovered = new WeakMap<Realm, { readonly until_s: number; readonly answer: Promise<Answer> }>();

  constructor(deps: AccountDeps) {
    this.#deps = deps;
  }

  /**
   * Returns the realm with this name and type. It needs a leader.
   * @throws HttpError 404
   */
  async find(name: string, type: Realm['settings']['type']): Promise<Realm> {
    const realm = (await this.#deps.read(false)).state.get('realms', name);
    if (realm?.settings.type === type) return realm;
    throw new HttpError(
      404,
      `There is no ${type === 'ldap' ? 'LDAP' : 'OpenID Connect'} realm ${shortened(name)}`,
    );
  }

  /**
   * Returns the provider's login page. The result, even a failure, is cached for a while, because anybody may
   * request it without logging in.
   */
  async endpoint(realm: Realm): Promise<URL> {
    const now_s = this.#deps.env.wall_s();
    const left_s = (this.#discovered.get(realm)?.until_s ?? 0) - now_s;
    // If more time is left than the cache ever allows, the clock was set back, so fetch it again.
    if (left_s <= 0 || left_s > discovery_lifetime_s + 1)
      this.#discovered.set(realm, {
        until_s: now_s + discovery_lifetime_s,
        answer: this.#queueOf(realm).run(() => this.#ask(realm, { type: 'discover' })),
      });
    const answer = await this.#discovered.get(realm)!.answer;
    if (answer.type !== 'endpoint') throw new Error('the provider has no login page');
    return new URL(answer.url);
  }

  /**
   * Verifies a login with the provider.
   * @throws HttpError 401 if the provider refuses it, 403 if none of the user's groups has rights, 429 if the
   * client must wait, or 503 if the provider is unavailable or too many logins are waiting.
   */
  verify(realm: Realm, question: Question, address: string): Promise<ExternalUser> {
    // An attempt counts as a failure until it is decided, so it is only counted once it has left the queue.
    return this.#queueOf(realm).run(() => this.#verify(realm, question, address));
  }

  #queueOf({ name }: Realm): LoginQueue {
    if (!this.#queues.has(name)) this.#queues.set(name, new LoginQueue(this.#deps.env, name));
    return this.#queues.get(name)!;
  }

  async #verify(realm: Realm, question: Question, address: string): Promise<ExternalUser> {
    const { env, state, noteLogin, propose } = this.#deps;
    const has_password = question.type === 'password';
    // Directories ignore case and extra spaces, so another spelling must not get more attempts.
    const name = `${realm.name}:${has_password ? question.login.normalize('NFKC').toLowerCase().replace(/\s/g, '') : ''}`;
    refuseIfWaiting(await noteLogin({ type: 'attempt', name, address }));
    const time = env.wall_s();
    const answer = await this.#ask(realm, question).catch(async (error: unknown) => {
      await noteLogin({ type: 'undecided', name, address });
      throw error;
    });
    if (answer.type !== 'identity') {
      env.log('warn', 'login failed: the realm refused it', {
        realm: realm.name,
        address,
        reason: 'reason' in answer && answer.reason,
      });
      throw new HttpError(
        401,
        has_password ? 'Wrong user name or password' : 'The identity provider refused the login',
        // The reason must not reveal whether a name is that of a cluster user or of a realm's user.
        has_password ? { info: because('wrong-password') } : {},
      );
    }
    await noteLogin({ type: 'success', name, address });
    const user = await userOf(this.#deps, realm, answer, time);
    if (hasAccess(state, user)) return user;
    env.log('warn', 'login failed: no group has rights', {
      user: externalName(user),
      groups: user.groups,
      address,
    });
    const known = state.get('external_users', user.id);
    if (known)
      await propose({
        type: 'external-check',
        time,
        version: versionOf(realm),
        user,
        replaces: known.confirmed_at,
      });
    throw new HttpError(
      403,
      'None of your groups has rights in this cluster. Ask an administrator for access.',
    );
  }

  async #ask(realm: Realm, question: Question): Promise<Answer> {
    const { name } = realm;
    const provider = providerOf(this.#deps, realm);
    const answer = (await askProvider(provider, [question]))[0]!;
    if (answer.type !== 'failed') return answer;
    this.#deps.env.log('warn', 'cannot use the identity provider', { realm: name, error: answer.reason });
    if (answer.is_public)
      throw new HttpError(503, `Your groups are unknown: ${answer.reason}. Tell an administrator.`);
    throw new HttpError(
      503,
      `The identity provider of realm ${name} is not available. The log of this node has the reason.`,
    );
  }
}
