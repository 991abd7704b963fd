/**
 * Debian's 389 Directory Server, and Samba as a domain controller. Each has a loopback address and a folder
 * of its own.
 */
import { execFile, spawn } from 'node:child_process';
import { hash, randomInt } from 'node:crypto';
import { once } from 'node:events';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { promisify } from 'node:util';
import { Client } from 'ldapts';
import { patience_ms, waitUntil } from '../../cluster/support.ts';
import { base_dn, writeCertificate } from './identity-providers.ts';

export const dirsrv_path = '/usr/sbin/ns-slapd';
export const samba_path = '/usr/sbin/samba';
export const admin_password = 'The-1st-administrator';

export interface DirectoryServer {
  readonly url: string;
  readonly ca_file: string;
  /** An LDAP client that is bound as the administrator. */
  readonly client: Client;
}

/** Fills the folder, and returns the command of the server. */
type Prepare = (dir: string, address: string) => Promise<readonly string[]>;

function run(cwd: string, line: string, ...more: readonly string[]): Promise<unknown> {
  const [program, ...words] = line.split(' ');
  return promisify(execFile)(program!, [...words, ...more], { cwd, timeout: 180_000 });
}

async function start(t: TestContext, admin_dn: string, prepare: Prepare): Promise<DirectoryServer> {
  const dir = mkdtempSync(join(tmpdir(), 'skein-directory-'));
  let stop = async (): Promise<unknown> => null;
  t.after(() => stop().then(() => rmSync(dir, { recursive: true, force: true })));
  // Each server gets a random address, because Samba's ports are fixed.
  const address = `127.254.${randomInt(256)}.${randomInt(1, 255)}`;
  writeCertificate(dir, address);
  const server = spawn('setpriv', ['--pdeathsig', 'KILL', ...(await prepare(dir, address))]);
  let output = '';
  for (const stream of [server.stdout, server.stderr]) stream.on('data', (bytes) => (output += bytes));
  const exited = once(server, 'exit');
  const [url, ca_file] = [`ldaps://${address}`, join(dir, 'cert.pem')];
  const client = new Client({ url, timeout: patience_ms, tlsOptions: { ca: readFileSync(ca_file) } });
  stop = () => {
    server.kill('SIGKILL');
    return exited;
  };
  await waitUntil(() => {
    if (server.exitCode !== null) throw new Error('it has ended');
    return client.bind(admin_dn, admin_password).then(
      () => true,
      () => false,
    );
  }, url).catch((cause: unknown) => {
    throw new Error(`the directory did not start: ${output}`, { cause });
  });
  return { url, ca_file, client };
}

/** Starts Samba with only its LDAP service. */
export function startSamba(t: TestContext): Promise<DirectoryServer> {
  return start(t, `cn=Administrator,cn=Users,${base_dn}`, async (dir, address) => {
    const folders = [
      'pid directory',
      'ncalrpc dir',
      'winbindd socket directory',
      'ntp signd socket directory',
    ];
    const options = [
      `interfaces=${address}/8`,
      'bind interfaces only=yes',
      'server services=ldap',
      `log file=${dir}/log`,
      `tls keyfile=${dir}/key.pem`,
      `tls certfile=${dir}/cert.pem`,
      `tls cafile=${dir}/cert.pem`,
      // A container may not set the extended attributes that hold the ACLs.
      'vfs objects=acl_xattr xattr_tdb',
      `xattr_tdb:file=${dir}/xattr.tdb`,
      ...folders.map((name, at) => `${name}=${dir}/run${at}`),
    ].map((option) => `--option=${option}`);
    // Without a file of its own, samba-tool would copy the settings of the host.
    const config = join(dir, 'etc/smb.conf');
    mkdirSync(join(dir, 'etc'));
    writeFileSync(config, '');
    await run(
      dir,
      'samba-tool domain provision --realm=EXAMPLE.ORG --domain=EXAMPLE --host-name=dc --dns-backend=NONE',
      '-s',
      config,
      `--targetdir=${dir}`,
      `--host-ip=${address}`,
      `--adminpass=${admin_password}`,
      ...options,
    );
    return [samba_path, '--interactive', '--model=single', '-s', config, ...options];
  });
}

/**
 * Starts a 389 Directory Server that maintains memberOf, and locks an account after two wrong passwords. It
 * is configured by hand, because `dscreate` would write to /etc.
 */
export async function start389(t: TestContext): Promise<DirectoryServer> {
  const rootdn = 'cn=Directory Manager';
  const server = await start(t, rootdn, async (dir, address) => {
    const values: Record<string, string> = {
      rootdn,
      ds_passwd: `{SHA256}${hash('sha256', admin_password, 'base64')}`,
      ds_port: '0',
      ds_suffix: base_dn,
      ds_user: 'root',
      fqdn: 'localhost',
      db_lib: 'bdb',
      ldapi: join(dir, 'socket'),
      ldapi_enabled: 'off',
      ldapi_autobind: 'off',
      schema_dir: join(dir, 'schema'),
      db_dir: join(dir, 'db'),
      db_home_dir: join(dir, 'db'),
    };
    const settings = `nsslapd-security: on\nnsslapd-securelistenhost: ${address}\npasswordLockout: on\npasswordMaxFailure: 2\n`;
    const config = readFileSync('/usr/share/dirsrv/data/template-dse.ldif', 'utf8')
      .replace(/%(\w+)%/g, (_all, key: string) => values[key] ?? dir)
      .replace('nsslapd-port:', `${settings}$&`)
      .replace(/(dn: cn=MemberOf Plugin.*?nsslapd-pluginenabled:) off/is, '$1 on');
    writeFileSync(join(dir, 'dse.ldif'), config);
    mkdirSync(join(dir, 'db'));
    cpSync('/etc/dirsrv/config', dir, { recursive: true });
    cpSync('/etc/dirsrv/schema', join(dir, 'schema'), { recursive: true });
    await run(
      dir,
      'openssl pkcs12 -export -in cert.pem -inkey key.pem -name Server-Cert -passout pass:x -out all.p12',
    );
    await run(dir, 'certutil -N -d . --empty-password');
    await run(dir, 'pk12util -i all.p12 -d . -W x');
    await run(dir, 'certutil -M -d . -n Server-Cert -t CT,,');
    return [dirsrv_path, '-D', dir, '-i', join(dir, 'pid'), '-d', '0'];
  });
  await server.client.add('cn=data,cn=ldbm database,cn=plugins,cn=config', {
    objectClass: ['extensibleObject', 'nsBackendInstance'],
    'nsslapd-suffix': base_dn,
  });
  await server.client.add(`cn="${base_dn}",cn=mapping tree,cn=config`, {
    objectClass: ['extensibleObject', 'nsMappingTree'],
    cn: base_dn,
    'nsslapd-state': 'backend',
    'nsslapd-backend': 'data',
  });
  return server;
}
