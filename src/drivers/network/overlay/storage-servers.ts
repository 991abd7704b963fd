/**
 * Finds the storage servers that this host uses, so that guests can be kept away from them. Such servers
 * often trust the host's address, and with NAT a guest's packets would come from that address.
 */
import { readdir, readFile } from 'node:fs/promises';
import { isIP, isIPv4 } from 'node:net';
import { join } from 'node:path';
import { runCommand } from '../../process/run-command.ts';

const lookup_timeout_ms = 10_000;
const max_names = 256;

export interface StorageServers {
  readonly addresses: readonly string[];
  readonly prefixes: readonly string[];
  /** The names that could not be resolved. */
  readonly unresolved: readonly string[];
}

const captures = (text: string, pattern: RegExp): string[] =>
  [...text.matchAll(pattern)].map(([, value]) => value!);

/** Takes a list such as `a:6789,[v2:10.0.0.1:3300/0]`, and skips IPv6 addresses. */
const hostsOf = (text: string): string[] =>
  text
    .replace(/\[[\da-f:]+\]/gi, '')
    .split(/[\s,;"[\]]+/)
    .flatMap((item) => /^(?:v[12]:)?(\w[\w.-]*)(?::\d+)?(?:\/\d+)?$/.exec(item)?.[1] ?? []);

/** The servers in the text of /proc/mounts. */
export function mountedServers(mounts: string): readonly string[] {
  return mounts.split('\n').flatMap((line) => {
    const [source = '', , type = '', options = ''] = line.split(' ');
    if (!/^(nfs4?|cifs|smb3|ceph|fuse\.glusterfs)$/.test(type)) return [];
    const addresses = captures(options, /(?:^|,)(?:mount|mon_)?addr=([^,]+)/g);
    return hostsOf(addresses.join(',').replaceAll('/', ',') || source.replace(/:[^:]*$/, ''));
  });
}

/** The monitors in the text of ceph.conf, and the networks in which the other daemons are. */
export function cephServers(conf: string): { hosts: readonly string[]; prefixes: readonly string[] } {
  const text = conf.replace(/(#|(^|\s);).*/gm, '');
  const networks = captures(text, /^\s*(?:public|cluster)[ _-]network\s*=(.*)/gm).join(' ');
  return {
    hosts: captures(text, /^\s*(?:mon[ _-]host|(?:mon|public)[ _-]addr)\s*=(.*)/gm).flatMap(hostsOf),
    prefixes: captures(networks, /([\d.]+\/(?:3[0-2]|[12]?\d))\b/g).filter((each) =>
      isIPv4(each.split('/')[0]!),
    ),
  };
}

function ifMissing<T>(fallback: T): (error: NodeJS.ErrnoException) => T {
  return (error) => {
    if (error.code === 'ENOENT') return fallback;
    throw error;
  };
}

export const readIfPresent = (path: string): Promise<string> => readFile(path, 'utf8').catch(ifMissing(''));

async function glusterPeers(): Promise<readonly string[]> {
  const dir = '/var/lib/glusterd/peers';
  const peers: string[] = [];
  for (const file of await readdir(dir).catch(ifMissing([])))
    peers.push(...captures(await readIfPresent(join(dir, file)), /^hostname\d+=(.+)/gm));
  return peers;
}

/**
 * Resolves a name with `getent`, because a lookup in this process could occupy one of the threads that write
 * the Raft log.
 */
async function resolve(host: string): Promise<readonly string[]> {
  if (isIP(host) !== 0) return [host];
  return runCommand(['getent', 'ahosts', '--', host], { timeout_ms: lookup_timeout_ms }).then(
    ({ stdout }) => captures(stdout, /^(\S+)/gm),
    () => [],
  );
}

export async function findStorageServers(configured: readonly string[]): Promise<StorageServers> {
  const ceph = cephServers(await readIfPresent('/etc/ceph/ceph.conf'));
  const mounted = mountedServers(await readIfPresent('/proc/mounts'));
  const hosts = [...new Set([...configured, ...mounted, ...ceph.hosts, ...(await glusterPeers())])];
  const found = await Promise.all(hosts.slice(0, max_names).map(resolve));
  return {
    addresses: [...new Set(found.flat())].filter((address) => isIPv4(address)).sort(),
    prefixes: ceph.prefixes,
    unresolved: hosts.filter((_host, index) => !found[index]?.length),
  };
}
