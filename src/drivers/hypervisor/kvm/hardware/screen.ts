/**
 * Configures a guest's graphical console (VNC or SPICE): where it listens on this host, and how clients
 * authenticate.
 */
import { once } from 'node:events';
import { readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { type AddressInfo, createServer, isIP } from 'node:net';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { decodeFile, filledLines, TextError } from '../../../../text/decode.ts';
import { input_limits } from '../../../../text/input-limits.ts';
import { filesFor } from '../../../storage/storage-files.ts';
import { DriverError } from '../../../types.ts';
import type { GuestSpec, SpiceEndpoint } from '../../types.ts';
import type { GuestFiles } from '../guest-directory.ts';
import { dh_params } from '../migration/dh-params.ts';
import type { QmpClient } from '../qmp.ts';
import { dropsPrivileges } from '../sandbox/identity.ts';
import { escaped, flag, str } from './guest-devices.ts';
import { graphicsCard } from './kvm-arguments.ts';

type Params = GuestSpec['hvparams'];

/**
 * Returns the address or socket directory to which the graphical console is bound on this host, or '' if the
 * guest has no such console.
 * @throws DriverError if the parameter names an interface that has no address
 */
export function screenAddress(params: Params): string {
  const name = params['spice_bind'] ? 'spice_bind' : 'vnc_bind_address';
  const bind = str(params, name);
  if (bind === '' || bind.startsWith('/') || isIP(bind) !== 0) return bind;
  const version = name === 'spice_bind' && params['spice_ip_version'];
  const all = new Map(Object.entries(networkInterfaces())).get(bind) ?? [];
  const found = all.find(({ family, scopeid }) => !scopeid && (!version || family === `IPv${version}`));
  if (found !== undefined) return found.address;
  throw new DriverError(
    'invalid',
    `hypervisor parameter ${name}="${bind}": expected an IP address, or an interface of this host that has one${version ? ` of version ${version}` : ''}`,
    'ip address show',
  );
}

/**
 * Finds a free TCP port, because SPICE, unlike VNC, does not search for one itself. If another process takes
 * the port before QEMU does, the start fails.
 */
async function freePort(host: string): Promise<number> {
  const server = createServer((socket) => socket.destroy()).listen(0, host);
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  await once(server.close(), 'close');
  return port;
}

/** Rejects if the screen is bound to an address that this host does not have. */
export async function checkScreenAddress(params: Params): Promise<void> {
  const address = screenAddress(params);
  if (isIP(address) === 0) return;
  await freePort(address).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'EADDRNOTAVAIL') return;
    throw new DriverError(
      'invalid',
      `the graphical console is bound to ${address}, which is not an address of this host`,
    );
  });
}

async function spice(params: Params, address: string, certificates: string): Promise<string> {
  const port = await freePort(address);
  const own = join(certificates, 'spice.pem');
  const tls = {
    'tls-port': port,
    'x509-key-file': own,
    'x509-cert-file': own,
    'x509-cacert-file': join(certificates, 'spice-ca.pem'),
    'tls-ciphers': str(params, 'spice_tls_ciphers'),
  };
  const options = {
    addr: address,
    ...(flag(params, 'spice_use_tls', false) ? tls : { port }),
    ...(params['spice_password_file'] ? { 'password-secret': 'screenpw' } : { 'disable-ticketing': 'on' }),
    'image-compression': str(params, 'spice_image_compression'),
    'jpeg-wan-compression': str(params, 'spice_jpeg_wan_compression'),
    'zlib-glz-wan-compression': str(params, 'spice_zlib_glz_wan_compression'),
    'streaming-video': str(params, 'spice_streaming_video'),
    'playback-compression': flag(params, 'spice_playback_compression', true) ? 'on' : 'off',
    'agent-mouse': flag(params, 'spice_use_vdagent', true) ? 'on' : 'off',
  };
  return Object.entries(options)
    .flatMap(([key, value]) => (value === '' ? [] : [`${key}=${escaped(String(value))}`]))
    .join(',');
}

/**
 * A sandboxed QEMU cannot write to a directory that other guests use, so that directory gets a link to its
 * socket.
 */
async function vncSocket(guest: GuestSpec, directory: string, files: GuestFiles): Promise<string> {
  const path = join(directory, `${guest.name}.vnc`);
  if (!dropsPrivileges(guest)) return path;
  const own = join(files.directory, 'vnc.sock');
  for (const stale of [own, path]) await rm(stale, { force: true });
  await symlink(own, path);
  return own;
}

async function vnc(guest: GuestSpec, address: string, files: GuestFiles): Promise<readonly string[]> {
  const { hvparams } = guest;
  const where = address.startsWith('/')
    ? `unix:${escaped(await vncSocket(guest, address, files))}`
    : `${address.includes(':') ? `[${address}]` : address}:0,to=9999`;
  const plain = hvparams['vnc_password_file'] ? `${where},password-secret=screenpw` : where;
  if (!flag(hvparams, 'vnc_tls', false)) return ['-vnc', plain];
  const x509 = str(hvparams, 'vnc_x509_path');
  if (x509 === '') await writeFile(join(files.directory, 'dh-params.pem'), dh_params);
  const credentials = {
    'qom-type': x509 === '' ? 'tls-creds-anon' : 'tls-creds-x509',
    id: 'vnctls',
    endpoint: 'server',
    dir: x509 || files.directory,
    'verify-peer': flag(hvparams, 'vnc_x509_verify', false),
  };
  return ['-object', JSON.stringify(credentials), '-vnc', `${plain},tls-creds=vnctls`];
}

/**
 * Returns the arguments for the console's password. QEMU gets a copy of the file's first line, because it
 * would take the trailing newline for a part of the password.
 */
async function password(path: string, files: GuestFiles): Promise<readonly string[]> {
  if (path === '') return [];
  const text = await decodeFile(filesFor(path), path, input_limits.small_file).catch((error: Error) => {
    throw error instanceof TextError ? new DriverError('invalid', `"${path}": ${error.message}`) : error;
  });
  const line = filledLines(text)[0]?.line ?? '';
  if (line === '') throw new DriverError('invalid', `"${path}": expected a password in its first line`);
  await writeFile(files.password, line, { mode: 0o600 });
  return ['-object', `secret,id=screenpw,file=${escaped(files.password)}`];
}

/**
 * Returns the arguments for a second VNC server, on a socket through which the agent relays the screen to the
 * web interface. A guest cannot see this server and it has no state to migrate, so a guest can move between
 * hosts that add it and hosts that do not. It comes last, because `query-vnc` reports the first server.
 */
function relayedVnc({ hvparams, helper }: GuestSpec, files: GuestFiles): readonly string[] {
  // QEMU refuses VNC next to a display that uses OpenGL.
  if (helper || graphicsCard(hvparams) === 'none' || /\bgl=on\b/.test(str(hvparams, 'kvm_extra'))) return [];
  return ['-vnc', `unix:${escaped(files.screen)},id=relayed,share=force-shared`];
}

/**
 * Writes the files that QEMU needs for the graphical console, and returns the console's arguments.
 * @param spice_dir The directory that contains `spice.pem` and `spice-ca.pem`.
 */
export async function prepareScreen(
  guest: GuestSpec,
  files: GuestFiles,
  spice_dir: string,
): Promise<readonly string[]> {
  const { hvparams } = guest;
  await rm(files.password, { force: true });
  const address = screenAddress(hvparams);
  if (address === '') return relayedVnc(guest, files);
  const by_spice = Boolean(hvparams['spice_bind']);
  return [
    ...(await password(str(hvparams, by_spice ? 'spice_password_file' : 'vnc_password_file'), files)),
    ...(by_spice ? ['-spice', await spice(hvparams, address, spice_dir)] : await vnc(guest, address, files)),
    ...relayedVnc(guest, files),
  ];
}

/** Returns the TCP port of a guest's graphical console, or null if it has none. */
export async function screenPort(
  client: QmpClient,
  params: Params,
  timeout_ms: number,
): Promise<number | null> {
  if (!params['spice_bind'] && !params['vnc_bind_address']) return null;
  const command = params['spice_bind'] ? 'query-spice' : 'query-vnc';
  const said = (await client.execute(command, undefined, timeout_ms)) as Record<string, unknown>;
  return Number(said['tls-port'] ?? said['port'] ?? said['service']) || null;
}

/** Where a SPICE client reaches a guest that has `spice_bind`. */
export async function spiceEndpoint(params: Params, port: number, spice_dir: string): Promise<SpiceEndpoint> {
  const address = screenAddress(params);
  const ca = flag(params, 'spice_use_tls', false)
    ? await readFile(join(spice_dir, 'spice-ca.pem'), 'utf8')
    : null;
  return { host: address === '0.0.0.0' || address === '::' ? '' : address, port, ca };
}
