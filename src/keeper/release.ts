/**
 * A release is a promise by the keeper, the host's supervisor process. It says that the keeper has killed
 * some guests and will never start them again under the same ownership epochs (counters that rise when an
 * instance changes owner). It lets them fail over without waiting for the failover timeout
 * (docs/internals/fencing.md, "Evidence").
 *
 * Before a release is sent, the processes are gone, their writes are flushed, and the promise is on disk. The
 * local node's agent may be dead, so the keeper signs the release with the host's key and posts it to the
 * agents of other nodes, on the HTTP port where they publish their identity.
 */
import { execFile } from 'node:child_process';
import { createPrivateKey, sign } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { sleep } from '../runtime/sleep.ts';
import { timers } from './timers.ts';

export interface Release {
  /** uuid of the node. */
  readonly node: string;
  readonly boot: number;
  readonly epochs: readonly { readonly uuid: string; readonly epoch: number }[];
}

export interface SignedRelease {
  /** The release as JSON. The signature covers exactly this text. */
  readonly text: string;
  /** Ed25519, in base64. */
  readonly signature: string;
}

/**
 * Maps an instance's UUID to its highest released epoch. The keeper refuses that epoch and earlier ones. A
 * reboot clears the map, because an ownership is valid for only one boot.
 */
export type Released = Readonly<Record<string, number>>;

/** Parses a guest's process tag, `uuid:epoch`. Returns null for the tag of any other process. */
export function epochOf(tag: string): { readonly uuid: string; readonly epoch: number } | null {
  const [, uuid = '', epoch = ''] = /^([^:]+):(\d+)$/.exec(tag) ?? [];
  return uuid === '' ? null : { uuid, epoch: Number(epoch) };
}

export function isReleased(released: Released, tag: string): boolean {
  const found = epochOf(tag);
  return found !== null && found.epoch <= (released[found.uuid] ?? -1);
}

/**
 * Flushes the shared file systems. A killed guest may have left writes in the page cache, and they must reach
 * the server before the instance starts on another host.
 * @throws Error if the flush fails or times out
 */
export async function flushDisks(
  mounts = sharedMounts(readFileSync('/proc/self/mounts', 'utf8')),
  timeout_ms = flush_timeout_ms,
): Promise<void> {
  if (mounts.length === 0) return;
  await new Promise<void>((resolve, reject) => {
    const sync = execFile('sync', ['-f', ...mounts], (error) => {
      clearTimeout(timer);
      if (error === null) resolve();
      else reject(new Error(`the disks could not be flushed: ${error.message}`));
    });
    // The timeout of `execFile` waits for the exit, but no signal ends a `sync` that waits for an unreachable
    // server.
    const timer = setTimeout(() => {
      sync.kill('SIGKILL');
      reject(new Error(`the disks could not be flushed within ${timeout_ms / 1000} s`));
    }, timeout_ms);
  });
}

/**
 * The types of file system that other hosts may mount too. Local ones need no flush, as no other host reads
 * them.
 */
const shared_types =
  /^(nfs|cifs|smb|ceph|fuse|gluster|ocfs2|gfs2|lustre|beegfs|gpfs|panfs|orangefs|afs|9p|virtiofs)/;

/**
 * Returns the mount points of the file systems that other hosts may mount too.
 * @param mounts the text of /proc/self/mounts
 */
export function sharedMounts(mounts: string): readonly string[] {
  return mounts.split('\n').flatMap((line) => {
    const [, path = '', type = ''] = line.split(' ');
    const plain = path.replace(/\\([0-7]{3})/g, (_, octal) => String.fromCharCode(Number.parseInt(octal, 8)));
    return shared_types.test(type) ? [plain] : [];
  });
}

const flush_timeout_ms = 10_000;

/** DER of an Ed25519 private key in PKCS #8, up to its 32 bytes. */
const pkcs8_head = Buffer.from('302e020100300506032b657004220420', 'hex');
/**
 * The length of the private and the public key together. They end identity.key, which is a libp2p protobuf.
 */
const key_bytes = 64;

export async function signRelease(data_dir: string, release: Release): Promise<SignedRelease> {
  const file = await readFile(join(data_dir, 'identity.key'));
  const seed = file.subarray(file.length - key_bytes, file.length - key_bytes / 2);
  const key = createPrivateKey({ key: Buffer.concat([pkcs8_head, seed]), format: 'der', type: 'pkcs8' });
  const text = JSON.stringify(release);
  return { text, signature: sign(null, Buffer.from(text), key).toString('base64') };
}

const first_pause_ms = 200;
/** Retries stay frequent, because the failover of the guests waits for the release. */
const longest_pause_ms = 1_000;
const request_timeout_ms = 3_000;
/**
 * The delay before more agents are tried. A healthy agent normally commits a release to the Raft log within
 * this time.
 */
const wave_interval_ms = 250;
/**
 * With the default timings, the failover timeout has long passed by this time, so the release is no longer
 * needed.
 */
const give_up_ms = 120_000;

/** Sends the release to other agents. Resolves to whether one of them has committed it to the Raft log. */
export async function tellRelease(
  signed: SignedRelease,
  urls: readonly string[],
  timeout_ms = give_up_ms,
): Promise<boolean> {
  const { request } = await import('node:http');
  const post = (url: string): Promise<boolean> =>
    new Promise((resolve) => {
      // Do not use Node's default HTTP agent, which would go through a proxy if NODE_USE_ENV_PROXY is set.
      const call = request(url, { method: 'POST', agent: false, timeout: request_timeout_ms }, (response) => {
        response.resume();
        resolve(response.statusCode === 200);
      });
      call.on('timeout', () => call.destroy());
      call.on('error', () => resolve(false));
      call.end(JSON.stringify(signed));
    });
  const until_ms = performance.now() + timeout_ms;
  let is_over = false;
  // Each agent has its own retry loop, so an unreachable one does not delay the retry of one that briefly had
  // no leader.
  const tell = async (url: string, at: number): Promise<void> => {
    // Agents are tried in waves of one, two, four and so on, because each that accepts adds an entry to the
    // Raft log.
    await sleep(timers, Math.floor(Math.log2(at + 1)) * wave_interval_ms);
    for (let pause_ms = first_pause_ms; ; pause_ms = Math.min(2 * pause_ms, longest_pause_ms)) {
      if (!is_over && (await post(url))) return;
      if (is_over || performance.now() + pause_ms > until_ms)
        throw new Error(`${url} did not accept the release`);
      await sleep(timers, pause_ms);
    }
  };
  // One acceptance is enough. Other agents may be down, and waiting for them would delay the next release.
  const is_taken = await Promise.any(urls.map(tell)).then(
    () => true,
    () => false,
  );
  is_over = true;
  return is_taken;
}
