/**
 * A backup target in an S3 bucket. rclone speaks the protocol, and gets all of its settings from its
 * environment.
 */

import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { because } from '../../errors/error-info.ts';
import { proxyFor, proxyUrl } from '../outbound/proxy-choice.ts';
import { caVariables } from '../outbound/site-settings.ts';
import { default_path, findProgram } from '../process/program-path.ts';
import { runCommand } from '../process/run-command.ts';
import { DriverError } from '../types.ts';
import { pathParts } from './file-names.ts';
import { rcloneSaid, retryPauses, silenceLimitS } from './rclone-failures.ts';
import type { BackupStore, Endpoint, S3Settings } from './types.ts';

const listing_bytes = 32 << 20;

/**
 * Splits a target's URL into the endpoint and the bucket. If the path has no bucket, the first label of the
 * host name is the bucket. rclone prepends that label again, so it contacts the original host.
 */
function addressOf(url: string): { endpoint: string; bucket_and_prefix: string; is_path_style: boolean } {
  const { origin, protocol, host, pathname } = new URL(url);
  const path = pathname.slice(1);
  if (/^[^/]/.test(path)) return { endpoint: origin, bucket_and_prefix: path, is_path_style: true };
  const [bucket, ...service] = host.split('.');
  return {
    endpoint: `${protocol}//${service.join('.')}`,
    bucket_and_prefix: `${bucket}${path}`,
    is_path_style: false,
  };
}

function environmentOf(
  { url, region, access_key, secret_key }: S3Settings,
  timeout_s: number,
): Record<string, string> {
  const { endpoint, is_path_style } = addressOf(url);
  // rclone interprets the proxy variables differently from curl, so the proxy is chosen here and rclone gets
  // only the result.
  const proxy = proxyFor(new URL(url));
  return {
    PATH: default_path,
    ...caVariables(),
    ...(proxy && { HTTP_PROXY: proxyUrl(proxy), HTTPS_PROXY: proxyUrl(proxy) }),
    RCLONE_CONFIG: '/dev/null',
    // With the provider `Other`, rclone always puts the bucket into the path, so a bucket in the host name
    // needs the provider `AWS`. The list options below then restore the settings of `Other`.
    RCLONE_S3_PROVIDER: is_path_style ? 'Other' : 'AWS',
    ...(!is_path_style && {
      RCLONE_S3_FORCE_PATH_STYLE: 'false',
      RCLONE_S3_LIST_VERSION: '1',
      RCLONE_S3_LIST_URL_ENCODE: 'false',
    }),
    // In a bucket with SSE-KMS, an ETag is not an MD5 sum. The service still checks the sum that comes with
    // each upload.
    RCLONE_IGNORE_CHECKSUM: 'true',
    RCLONE_S3_USE_MULTIPART_ETAG: 'false',
    // Without sums, rclone would judge an upload by its modification time, which not every service keeps.
    RCLONE_SIZE_ONLY: 'true',
    RCLONE_S3_ENDPOINT: endpoint,
    RCLONE_S3_REGION: region,
    // Otherwise rclone could look for credentials at a cloud's metadata service.
    RCLONE_S3_ENV_AUTH: 'false',
    RCLONE_S3_ACCESS_KEY_ID: access_key,
    RCLONE_S3_SECRET_ACCESS_KEY: secret_key,
    RCLONE_S3_NO_CHECK_BUCKET: 'true',
    RCLONE_RETRIES: '1',
    RCLONE_LOW_LEVEL_RETRIES: '4',
    RCLONE_CONTIMEOUT: `${Math.min(15, timeout_s)}s`,
    RCLONE_TIMEOUT: `${silenceLimitS(timeout_s)}s`,
    RCLONE_LOG_LEVEL: 'ERROR',
  };
}

async function rcloneProgram(): Promise<string> {
  const path = await findProgram('rclone');
  if (path !== null) return path;
  throw new DriverError('missing-program', 'S3 targets need the program rclone', 'apt install rclone');
}

export function createS3Store(settings: S3Settings, timeout_s: number, until?: AbortSignal): BackupStore {
  const env = environmentOf(settings, timeout_s);
  const bucket = addressOf(settings.url).bucket_and_prefix;
  const remote = (...names: string[]): string => `:s3:${[bucket, ...pathParts(...names)].join('/')}`;

  async function attempt(args: readonly string[], input?: string): Promise<string> {
    const options = {
      timeout_ms: timeout_s * 1000,
      env,
      input,
      signal: until,
      allow_failure: true,
      max_output_bytes: listing_bytes,
    };
    const { code, stdout, stderr } = await runCommand([await rcloneProgram(), ...args], options).catch(
      (error: DriverError) => {
        if (error.code !== 'timeout') throw error;
        throw new DriverError('timeout', `${settings.url} did not answer within ${timeout_s} s`);
      },
    );
    if (code === 0) return stdout;
    const why = /directory not found/.test(stderr) ? 'the bucket does not exist' : rcloneSaid(stderr);
    const s3_code = /InvalidAccessKeyId|SignatureDoesNotMatch/.exec(why)?.[0];
    const info = s3_code === undefined ? undefined : because('credentials-refused', { code: s3_code });
    throw new DriverError('failed', `cannot use ${settings.url}: ${why}`, '', info);
  }

  /** Runs rclone, and retries after a failure. All commands that are used here are safe to repeat. */
  async function rclone(args: readonly string[], input?: string): Promise<string> {
    const pauseAfter = retryPauses(until ? timeout_s : 0);
    for (;;) {
      try {
        return await attempt(args, input);
      } catch (error) {
        if ((error as DriverError).code !== 'failed' || until?.aborted) throw error;
        await pauseAfter(error as Error);
      }
    }
  }

  async function withFile<T>(folder: string, name: string, use: (file: Endpoint) => Promise<T>): Promise<T> {
    return use({
      kind: 'rclone',
      program: await rcloneProgram(),
      remote: remote(folder, name),
      origin: new URL(settings.url).origin,
      env,
      timeout_s,
    });
  }

  const list = async (folder: string, only: string): Promise<readonly { Name: string; Size: number }[]> =>
    JSON.parse(await rclone(['lsjson', '--no-modtime', '--no-mimetype', only, `${remote(folder)}/`]));
  const forFiles = (names: readonly string[], ...args: string[]) =>
    rclone([...args, '--files-from-raw', '-'], `${pathParts(...names).join('\n')}\n`);

  return {
    folders: async () => (await list('', '--dirs-only')).map(({ Name }) => Name),
    files: async (folder) =>
      (await list(folder, '--files-only')).map(({ Name, Size }) => ({ name: Name, size_bytes: Size })),
    async readTexts(folder, names) {
      if (names.length === 0) return [];
      // A single rclone process copies all of the files into a temporary directory.
      const directory = await mkdtemp(join(tmpdir(), 'skein-s3-'));
      try {
        await forFiles(names, 'copy', '--transfers=16', `${remote(folder)}/`, directory);
        const texts: (string | null)[] = [];
        for (const name of names) texts.push(await readFile(join(directory, name), 'utf8').catch(() => null));
        return texts;
      } finally {
        await rm(directory, { recursive: true, force: true });
      }
    },
    async writeText(folder, name, text) {
      await rclone(['rcat', remote(folder, name)], text);
    },
    async remove(folder, names) {
      if (names.length > 0) await forFiles(names, 'delete', `${remote(folder)}/`);
    },
    withReader: withFile,
    withWriter: withFile,
  };
}
