/**
 * What a keeper promises when it has given guests up: never to start their epochs again (docs/internals/fencing.md, "Evidence",
 * `released`). Guarantees: the processes are gone, what they wrote is flushed, and the promise is on disk before anybody is told; it is signed with the
 * host's own key, since nobody but the keeper may be left here to say it. It goes to any agent that answers, over the
 * port where agents say who they are.
 */
import { execFile } from 'node:child_process';
import { createPrivateKey, sign } from 'node:crypto';
import { readFileSync } from 'node:fs';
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
  /** The release as JSON: what is signed is these very characters. */
  readonly text: string;
  /** Ed25519, in base64. */
  readonly signature: string;
}

/** The epochs that a host never starts again, by instance: this one and all before. */
export type Released = Readonly<Record<string, number>>;

/** A guest's `uuid:epoch`; null for what is no guest. */
export function epochOf(tag: string): { readonly uuid: string; readonly epoch: number } | null {
  const [, uuid = '', epoch = ''] = /^([^:]+):(\d+)$/.exec(tag) ?? [];
  return uuid === '' ? null : { uuid, epoch: Number(epoch) };
}

export function isReleased(released: Released, tag: string): boolean {
  const found = epochOf(tag);
  return found !== null && found.epoch <= (released[found.uuid] ?? -1);
}

/**
 * What a guest had written is where its successor reads it: one that was killed may have left pages of a network file system
 * behind. @throws Error when that cannot be said in time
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
    // Not its own timeout: while it waits for a server that is gone it dies by no signal.
    const timer = setTimeout(() => {
      sync.kill('SIGKILL');
      reject(new Error(`the disks could not be flushed within ${timeout_ms / 1000} s`));
    }, timeout_ms);
  });
}

/** What other hosts mount too, by type. Of a local file system nobody else reads. */
const shared_types =
  /^(nfs|cifs|smb|ceph|fuse|gluster|ocfs2|gfs2|lustre|beegfs|gpfs|panfs|orangefs|afs|9p|virtiofs)/;

/** @param mounts as /proc/self/mounts has them */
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
/** Private and public half, at the end of identity.key (a protobuf of libp2p's). */
const key_bytes = 64;

export function signRelease(data_dir: string, release: Release): SignedRelease {
  const file = readFileSync(join(data_dir, 'identity.key'));
  const seed = file.subarray(file.length - key_bytes, file.length - key_bytes / 2);
  const key = createPrivateKey({ key: Buffer.concat([pkcs8_head, seed]), format: 'der', type: 'pkcs8' });
  const text = JSON.stringify(release);
  return { text, signature: sign(null, Buffer.from(text), key).toString('base64') };
}

const first_pause_ms = 200;
/** Guests wait for it. */
const longest_pause_ms = 1_000;
const request_timeout_ms = 3_000;
/** What an agent needs at most to have it in the log, where nothing is wrong. */
const next_ones_ms = 250;
/** By then silence has said the same. */
const give_up_ms = 120_000;

/** Resolves with whether an agent has taken it, that is, whether it is in the log. */
export async function tellRelease(
  signed: SignedRelease,
  urls: readonly string[],
  timeout_ms = give_up_ms,
): Promise<boolean> {
  const { request } = await import('node:http');
  const post = (url: string): Promise<boolean> =>
    new Promise((resolve) => {
      // The default agent would use a proxy if NODE_USE_ENV_PROXY is set.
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
  // Each by itself: one that is silent holds up no other that had no leader to turn to a moment ago.
  const tell = async (url: string, at: number): Promise<void> => {
    // One, then two more, then four: each that takes it writes it into the log.
    await sleep(timers, Math.floor(Math.log2(at + 1)) * next_ones_ms);
    for (let pause_ms = first_pause_ms; ; pause_ms = Math.min(2 * pause_ms, longest_pause_ms)) {
      if (!is_over && (await post(url))) return;
      if (is_over || performance.now() + pause_ms > until_ms)
        throw new Error(`${url} did not accept the release`);
      await sleep(timers, pause_ms);
    }
  };
  // One is enough: others may be gone, and what is released next waits for this.
  const is_taken = await Promise.any(urls.map(tell)).then(
    () => true,
    () => false,
  );
  is_over = true;
  return is_taken;
}
