/**
 * Finds a user and their groups in a directory, and checks the password by a bind. Nothing is sent without
 * TLS.
 */
import { connect, type Socket } from 'node:net';
import { Client, type Entry, Filter, NoSuchObjectError, ResultCodeError } from 'ldapts';
import type { LdapSettings } from '../../config/access/realm-schemas.ts';
import { hostOf } from '../outbound/proxy-choice.ts';
import { tlsNames } from '../outbound/proxy-connection.ts';
import { hostTrust } from '../outbound/site-settings.ts';
import type { Answer, NoteStep, Provider, Question } from './types.ts';

async function open({ settings: { url, bind_dn }, secret, ca }: Provider<LdapSettings>): Promise<Client> {
  const tls = { ...tlsNames(hostOf(new URL(url))), ...(ca ? { ca } : { secureContext: await hostTrust() }) };
  let has_connected = false;
  // The library would replace a lost connection without repeating StartTLS, and send the password in the
  // clear.
  function connectOnce(port: number, host: string): Socket {
    if (has_connected) throw new Error('the directory closed the connection');
    has_connected = true;
    return connect(port, host);
  }
  const starts_tls = url.startsWith('ldap:');
  const client = new Client(
    starts_tls ? { url, createConnection: connectOnce as typeof connect } : { url, tlsOptions: tls },
  );
  if (starts_tls) await client.startTLS(tls);
  if (bind_dn !== '')
    await client.bind(bind_dn, secret).catch((cause: Error) => {
      throw new Error(`cannot bind as ${bind_dn}`, { cause });
    });
  return client;
}

/**
 * Fills in the placeholders of a search filter. It does so in a single pass, because a value may itself
 * contain a placeholder.
 */
function fill(filter: string, values: Readonly<Record<string, string>>): string {
  return filter.replace(/\{(dn|name)\}/g, (all, key: string) => Filter.escape(values[key] ?? all));
}

/**
 * Returns the values of the first of these attributes that the entry has. Names are compared without regard
 * to case, because a directory may spell them differently.
 */
function valuesOf(entry: Entry, attributes: readonly string[]): readonly string[] {
  for (const attribute of attributes) {
    const values = Object.keys(entry)
      .filter((key) => key.toLowerCase() === attribute.toLowerCase())
      .flatMap((key) => [entry[key]!].flat());
    if (values.length > 0)
      return values.map((value) => (typeof value === 'string' ? value : value.toString('hex')));
  }
  return [];
}

/**
 * The attributes that give a user a permanent ID. A DN is not suitable, because it may be given to another
 * person later. Do not change the order, because that would change the IDs of existing users.
 */
const id_attributes = ['entryUUID', 'objectGUID', 'ipaUniqueID', 'nsUniqueId'];

const nameAttributes = ({ name_attribute }: LdapSettings): readonly string[] =>
  name_attribute ? [name_attribute] : ['uid', 'sAMAccountName'];

function needValues(entry: Entry, attributes: readonly string[]): readonly string[] {
  const values = valuesOf(entry, attributes);
  if (values.length === 0) throw new Error(`cannot read the ${attributes.join(' or ')} of ${entry.dn}`);
  return values;
}

/**
 * Builds the filter for the user's groups. The user's name is taken from the entry, because the name that was
 * typed may differ in case, or be a mail address.
 */
function groupFilter(settings: LdapSettings, entry: Entry): string {
  const { group_filter } = settings;
  const names = group_filter.includes('{name}') ? needValues(entry, nameAttributes(settings)) : [''];
  const filters = names.map((name) => fill(group_filter, { dn: entry.dn, name }));
  return filters.length === 1 ? filters[0]! : `(|${filters.join('')})`;
}

/**
 * The reason for a refused login, by the result code of the bind. 389 Directory Server and FreeIPA use 19 and
 * 53.
 */
const refusals: Readonly<Record<number, string>> = {
  19: 'the account is locked after too many attempts',
  49: 'the password is wrong',
  53: 'the account is disabled',
};

/** In LDAP, requesting the attribute `1.1` returns no attributes. */
const no_attributes = ['1.1'];

/** The library's message for a missing entry is only its result code. */
const cannotRead =
  (dn: string) =>
  (cause: Error): never => {
    if (cause instanceof NoSuchObjectError)
      throw new Error(`cannot read ${dn}: the directory has no such entry`);
    throw new Error(`cannot read ${dn}`, { cause });
  };

async function checkBases(
  client: Client,
  { base_dn, group_base_dn = base_dn }: LdapSettings,
  note: NoteStep,
): Promise<void> {
  for (const dn of new Set([base_dn, group_base_dn])) {
    const { searchEntries } = await client
      .search(dn, { scope: 'base', attributes: no_attributes })
      .catch(cannotRead(dn));
    if (searchEntries.length === 0) throw new Error(`cannot read ${dn}`);
    note('Base DN', dn);
  }
}

/**
 * Answers one question from the LDAP directory. The connection is never closed explicitly, because it ends
 * with this process.
 */
export async function askDirectory(
  provider: Provider<LdapSettings>,
  question: Question,
  note: NoteStep,
): Promise<Answer> {
  if (question.type === 'code') throw new Error('the realm does not use OpenID Connect');
  // Refuse an empty password here, because a directory may accept it as an anonymous bind.
  if (question.type === 'password' && question.password === '')
    return { type: 'refused', reason: 'the password is empty' };
  const { settings } = provider;
  const { url, base_dn, group_base_dn = base_dn, groups_attribute } = settings;
  note('Directory', url);
  const client = await open(provider);
  note('Bind', settings.bind_dn || 'anonymous');
  if (question.type === 'discover') {
    await checkBases(client, settings, note);
    return { type: 'endpoint', url };
  }
  const group_attributes = groups_attribute ? [groups_attribute] : [];
  const user_filter = fill(settings.user_filter, { name: question.login });
  note('User search', `${user_filter} below ${base_dn}`);
  const { searchEntries: users } = await client
    .search(base_dn, {
      filter: user_filter,
      attributes: [...id_attributes, ...nameAttributes(settings), ...group_attributes],
      explicitBufferAttributes: ['objectGUID'],
      sizeLimit: 2,
    })
    .catch(cannotRead(base_dn));
  for (const { dn } of users) note('Entry', dn);
  const [entry, another] = users;
  if (!entry || another)
    return { type: 'refused', reason: `${another ? 'more than one' : 'no'} entry matches the name` };
  const filter = groupFilter(settings, entry);
  note('Group search', `${filter} below ${group_base_dn}`);
  const found = await client
    .search(group_base_dn, { filter, attributes: no_attributes })
    .catch(cannotRead(group_base_dn));
  try {
    if (question.type === 'password') await client.bind(entry.dn, question.password);
  } catch (error) {
    const reason = error instanceof ResultCodeError && refusals[error.code];
    if (reason) return { type: 'refused', reason };
    throw error;
  }
  note('Password', question.type === 'password' ? 'accepted' : 'not checked');
  const subject = needValues(entry, id_attributes)[0]!;
  note('Subject', subject);
  const groups = [...found.searchEntries.map(({ dn }) => dn), ...valuesOf(entry, group_attributes)];
  return { type: 'identity', subject, login: question.login, groups, refresh_token: null };
}
