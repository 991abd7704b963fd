/**
 * Performs the steps of a login through a realm (an LDAP or OpenID Connect login source) for
 * `skein realm test`, using the same code as a real login. It stores no user and no session.
 */
import * as z from 'zod';
import { externalName, externalRights } from '../../../config/access/external-users.ts';
import { externalRoles } from '../../../config/access/member-roles.ts';
import type { OidcSettings, Realm } from '../../../config/access/realm-schemas.ts';
import { askProvider } from '../../../drivers/sign-on/ask-provider.ts';
import type { Answer, Challenge, Identity, Question, Step } from '../../../drivers/sign-on/types.ts';
import { ApiFailure } from '../../base/api/api-server.ts';
import type { Member } from '../../base/member-types.ts';
import { challenge_schema, loginPage } from './code-flow.ts';
import { hasAccess, providerOf, userOf } from './identities.ts';

const address = z.url({ protocol: /^https?$/ });

export const test_params = z.object({
  name: z.string(),
  user: z.string().min(1).max(64).optional(),
  password: z.string().max(4096).optional(),
  /** The address of the web interface, to begin an OpenID Connect login. */
  origin: address.optional(),
  /** The URL to which the provider has redirected the browser, with the challenge, to finish that login. */
  returned: challenge_schema.extend({ url: address }).optional(),
});
type Params = z.output<typeof test_params>;

export interface RealmReport {
  readonly type: Realm['settings']['type'];
  readonly steps: readonly Step[];
  /** The reason why a step has failed, or null if all steps have passed. */
  readonly problem: string | null;
  readonly user?: {
    readonly name: string;
    readonly groups: readonly string[];
    readonly rights: readonly string[];
    readonly roles: Readonly<Record<string, string>>;
  };
  readonly login?: { readonly url: string; readonly challenge: Challenge };
}

function questionOf({ settings }: Realm, { user, password, origin, returned }: Params): Question {
  if (settings.type === 'ldap' ? origin || returned : user)
    throw new ApiFailure(
      'invalid',
      'use --user for LDAP, and --login for OpenID Connect',
      'skein realm test --help',
    );
  if (returned) return { type: 'code', ...returned };
  if (user === undefined) return { type: 'discover' };
  if (password !== undefined) return { type: 'password', login: user, password };
  return { type: 'renew', login: user, subject: '', refresh_token: null };
}

async function ask(member: Member, realm: Realm, question: Question): Promise<Answer> {
  return (await askProvider({ ...providerOf(member, realm), reports_steps: true }, [question]))[0]!;
}

/**
 * Tests the token refresh. A login may succeed although its first refresh, some minutes later, fails and
 * takes the user's rights away.
 */
async function tryRefresh(
  member: Member,
  realm: Realm,
  { subject, login, groups, refresh_token }: Identity,
): Promise<Pick<RealmReport, 'steps' | 'problem'>> {
  const passed = (detail: string) => ({ steps: [{ name: 'Refresh', detail }], problem: null });
  if (refresh_token === null)
    return passed(`no refresh token was issued, so users must log in again every ${realm.valid_s} s`);
  const answer = await ask(member, realm, { type: 'renew', subject, login, refresh_token });
  if ('reason' in answer) return { steps: [], problem: `the refresh failed: ${answer.reason}` };
  const kept = answer.type === 'identity' && answer.subject === subject ? answer.groups : [];
  const lost = groups.filter((group) => !kept.includes(group));
  if (lost.length > 0) return { steps: [], problem: `the refresh did not confirm ${lost.join(', ')}` };
  return passed('the provider confirmed the groups');
}

export async function testRealm(member: Member, realm: Realm, given: Params): Promise<RealmReport> {
  const { state, env } = member;
  const answer = await ask(member, realm, questionOf(realm, given));
  const report: RealmReport = { type: realm.settings.type, steps: answer.steps ?? [], problem: null };
  if ('reason' in answer) return { ...report, problem: answer.reason };
  if (answer.type === 'endpoint') {
    if (!given.origin) return report;
    // The prefix `test.` tells the web interface that the command line will finish this login.
    const { url, challenge } = loginPage(
      env,
      realm.settings as OidcSettings,
      answer.url,
      given.origin,
      'test.',
    );
    return { ...report, login: { url, challenge } };
  }
  const user = await userOf(member, realm, { ...answer, refresh_token: null }, env.wall_s());
  const refresh =
    report.type === 'oidc' ? await tryRefresh(member, realm, answer) : { steps: [], problem: null };
  return {
    ...report,
    steps: [...report.steps, ...refresh.steps],
    problem: refresh.problem ?? (hasAccess(state, user) ? null : 'none of the groups has rights or roles'),
    user: {
      name: externalName(user),
      groups: [...new Set(answer.groups)],
      rights: externalRights(state, user),
      roles: Object.fromEntries(externalRoles(state.list('projects'), user)),
    },
  };
}
