/** A real OpenID provider and Debian's slapd, on the loopback address. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { createRequire } from 'node:module';
import { type AddressInfo, createServer as createTcpServer, type Server } from 'node:net';
import { join } from 'node:path';
import { Attribute, Change, Client } from 'ldapts';
import { patience_ms, waitUntil } from '../../cluster/support.ts';

export const slapd_path = '/usr/sbin/slapd';
export const provider_secret = 'the-secret-of-the-provider';
export const base_dn = 'dc=example,dc=org';
export const bind_dn = `cn=skein,${base_dn}`;

/** Writes `cert.pem` and `key.pem`, which both providers use. */
export function writeCertificate(dir: string, address = '127.0.0.1'): void {
  const words = 'req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out cert.pem -subj /CN=provider -addext';
  execFileSync('openssl', [...words.split(' '), `subjectAltName=IP:${address},DNS:localhost`], {
    cwd: dir,
    stdio: 'pipe',
    timeout: patience_ms,
  });
}

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

export interface OpenIdProvider {
  readonly issuer: string;
  /** The subject that logs in next. Every subject has the user name alice. */
  subject: string;
  readonly groups: Map<string, { id_token?: string[]; userinfo?: string[] }>;
  hangs: boolean;
  close(): void;
}

export async function startOpenIdProvider(dir: string, redirect_uris: string[]): Promise<OpenIdProvider> {
  // The package has no type declarations.
  const { Provider } = createRequire(import.meta.url)('oidc-provider');
  const server = createServer({
    cert: readFileSync(join(dir, 'cert.pem')),
    key: readFileSync(join(dir, 'key.pem')),
  });
  const world: OpenIdProvider = {
    // To a browser, `localhost` is a different site from the lab's 127.0.0.1.
    issuer: `https://localhost:${await listen(server)}`,
    subject: '',
    groups: new Map(),
    hangs: false,
    close: () => server.close().closeAllConnections(),
  };
  const provider = new Provider(world.issuer, {
    clients: [
      {
        client_id: 'skein',
        client_secret: provider_secret,
        redirect_uris,
        grant_types: ['authorization_code', 'refresh_token'],
      },
    ],
    claims: { profile: ['preferred_username', 'groups'] },
    conformIdTokenClaims: false,
    rotateRefreshToken: true,
    pkce: { required: () => true },
    // The built-in forms load a font from the Internet.
    features: { devInteractions: { enabled: false } },
    findAccount: (_context: unknown, sub: string) =>
      world.groups.get(sub) && {
        accountId: sub,
        claims: (use: 'id_token' | 'userinfo') => ({
          sub,
          preferred_username: 'alice',
          groups: world.groups.get(sub)?.[use],
        }),
      },
  });
  const serve = provider.callback();
  server.on('request', async (request, response) => {
    if (world.hangs) return;
    if (!request.url?.startsWith('/interaction/')) return serve(request, response);
    if (request.method === 'GET')
      return response
        .setHeader('content-type', 'text/html')
        .end('<form method="post"><button>Allow</button></form>');
    const login = { accountId: world.subject };
    const grant = new provider.Grant({ ...login, clientId: 'skein' });
    grant.addOIDCScope('openid profile offline_access');
    await provider.interactionFinished(request, response, {
      login,
      consent: { grantId: await grant.save() },
    });
  });
  return world;
}

export interface Directory {
  readonly ldaps: string;
  readonly starttls: string;
  readonly client: Client;
  addUser(uid: string, password: string): Promise<void>;
  removeUser(uid: string): Promise<void>;
  setMembers(group: 'admins' | 'readers', uids: readonly string[]): Promise<void>;
  signal(name: NodeJS.Signals): void;
}

/** Starts slapd. It accepts a bind with an empty password, and refuses everything without TLS. */
export async function startDirectory(dir: string): Promise<Directory> {
  const holders = [createTcpServer(), createTcpServer()];
  const ports = await Promise.all(holders.map(listen));
  for (const holder of holders) holder.close();
  const [ldaps, starttls] = [`ldaps://127.0.0.1:${ports[0]}`, `ldap://127.0.0.1:${ports[1]}`];
  mkdirSync(join(dir, 'db'));
  writeFileSync(
    join(dir, 'slapd.conf'),
    `include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/nis.schema
modulepath /usr/lib/ldap
moduleload back_mdb
TLSCertificateFile ${dir}/cert.pem
TLSCertificateKeyFile ${dir}/key.pem
allow bind_anon_dn
security tls=1
database mdb
directory ${dir}/db
suffix ${base_dn}
rootdn ${bind_dn}
rootpw ${provider_secret}
`,
  );
  const argv = [slapd_path, '-d', '0', '-f', join(dir, 'slapd.conf'), '-h', `${ldaps} ${starttls}`];
  const slapd = spawn('setpriv', ['--pdeathsig', 'KILL', ...argv], { stdio: 'ignore' });
  slapd.unref();
  const client = new Client({
    url: ldaps,
    timeout: patience_ms,
    tlsOptions: { ca: readFileSync(join(dir, 'cert.pem')) },
  });
  await waitUntil(
    () =>
      client.bind(bind_dn, provider_secret).then(
        () => true,
        () => false,
      ),
    'slapd',
  );
  await client.add(base_dn, { objectClass: 'domain', dc: 'example' });
  for (const cn of ['admins', 'readers'])
    await client.add(`cn=${cn},${base_dn}`, { objectClass: 'groupOfNames', cn, member: bind_dn });
  const dnOf = (uid: string) => `uid=${uid},${base_dn}`;
  return {
    ldaps,
    starttls,
    client,
    addUser: (uid, userPassword) =>
      client.add(dnOf(uid), { objectClass: ['account', 'simpleSecurityObject'], uid, userPassword }),
    removeUser: (uid) => client.del(dnOf(uid)),
    setMembers(group, uids) {
      const modification = new Attribute({ type: 'member', values: [bind_dn, ...uids.map(dnOf)] });
      return client.modify(`cn=${group},${base_dn}`, new Change({ operation: 'replace', modification }));
    },
    signal: (name) => slapd.kill(name),
  };
}
