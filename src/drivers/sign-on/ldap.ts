/** Finds a user and their groups in a directory, and checks the password by a bind. Nothing is sent without TLS. */
import { connect, type Socket } from 'node:net';
import { Client, type Entry, Filter, InvalidCredentialsError } from 'ldapts';
import type { LdapSettings } from '../../config/access/realm-schemas.ts';
import { hostOf } from '../outbound/proxy-choice.ts';
import { tlsNames } from '../outbound/proxy-connection.ts';
import { hostTrust } from '../outbound/site-settings.ts';
import type { Answer, Provider, Question } from './types.ts';

async function open({ settings: { url, bind_dn }, secret, ca }: Provider<LdapSettings>): Promise<Client> {
  const tls = { ...tlsNames(hostOf(new URL(url))), ...(ca ? { ca } : { secureContext: await hostTrust() }) };
  let has_connected = false;
  // The library would replace a lost connection without repeating StartTLS, and send the password in the clear.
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

const fill = (filter: string, placeholder: string, value: string): string =>
  filter.replaceAll(placeholder, () => Filter.escape(value));

/** A DN will not do, because it may be given to another person later. */
function subjectOf({ dn, entryUUID, objectGUID }: Entry): string {
  if (typeof entryUUID === 'string') return entryUUID;
  if (Buffer.isBuffer(objectGUID)) return objectGUID.toString('hex');
  throw new Error(`cannot read the entryUUID or objectGUID of ${dn}`);
}

/** The connection ends with the process. */
export async function askDirectory(provider: Provider<LdapSettings>, question: Question): Promise<Answer> {
  if (!('login' in question)) throw new Error('the realm does not use OpenID Connect');
  // A directory may accept an empty password as an anonymous bind.
  if (question.type === 'password' && question.password === '')
    return { type: 'refused', reason: 'the password is empty' };
  const { base_dn, user_filter, group_filter } = provider.settings;
  const client = await open(provider);
  const { searchEntries: users } = await client.search(base_dn, {
    filter: fill(user_filter, '{name}', question.login),
    attributes: ['entryUUID', 'objectGUID'],
    explicitBufferAttributes: ['objectGUID'],
    sizeLimit: 2,
  });
  const [entry, another] = users;
  if (!entry || another)
    return { type: 'refused', reason: `${another ? 'more than one' : 'no'} entry matches the name` };
  // The attribute 1.1 stands for none.
  const found = await client.search(base_dn, {
    filter: fill(group_filter, '{dn}', entry.dn),
    attributes: ['1.1'],
  });
  try {
    if (question.type === 'password') await client.bind(entry.dn, question.password);
  } catch (error) {
    if (error instanceof InvalidCredentialsError) return { type: 'refused', reason: 'the password is wrong' };
    throw error;
  }
  const groups = found.searchEntries.map(({ dn }) => dn);
  return { type: 'identity', subject: subjectOf(entry), login: question.login, groups, refresh_token: null };
}
