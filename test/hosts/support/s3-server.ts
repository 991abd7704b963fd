/** A real S3 server for a lab: MinIO, on the lab's client host. */

import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { globSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { namespaceFile } from '../../../cli/lab/layout.ts';
import { findProgram } from '../../../src/drivers/process/program-path.ts';
import { type Lab, onClient, waitUntil } from '../../cluster/support.ts';

const port = 9_000;
export const minio_program = process.env.SKEIN_TEST_MINIO ?? (await findProgram('minio'));

export const whyNoS3 = minio_program === null && 'it needs minio, in the PATH or named by SKEIN_TEST_MINIO';

export class S3Server {
  readonly access_key = 'skein';
  /** A change takes effect at the next start. */
  secret_key = randomBytes(16).toString('hex');
  readonly url: string;
  readonly #lab: Lab;
  readonly #dir = mkdtempSync(join(tmpdir(), 'skein-minio-'));
  #child: ChildProcess | undefined;

  constructor(lab: Lab) {
    this.#lab = lab;
    this.url = `http://${lab.client!.address}:${port}/backups`;
    mkdirSync(join(this.#dir, 'data', 'backups'), { recursive: true });
  }

  get directory(): string {
    return this.#dir;
  }

  async start(): Promise<void> {
    const { namespace, address } = this.#lab.client!;
    const env = {
      PATH: process.env.PATH,
      HOME: this.#dir,
      MINIO_BROWSER: 'off',
      MINIO_UPDATE: 'off',
      MINIO_ROOT_USER: this.access_key,
      MINIO_ROOT_PASSWORD: this.secret_key,
    };
    const server = [
      minio_program!,
      'server',
      '--quiet',
      '--address',
      `${address}:${port}`,
      join(this.#dir, 'data'),
    ];
    const argv = ['--pdeathsig', 'KILL', 'nsenter', `--net=${namespaceFile(namespace)}`, ...server];
    this.#child = spawn('setpriv', argv, { env, stdio: 'ignore' });
    const ready = ['curl', '-fs', '--noproxy', '*', `http://${address}:${port}/minio/health/cluster`];
    await waitUntil(
      () =>
        onClient(this.#lab, ready).then(
          () => true,
          () => false,
        ),
      'MinIO to start',
      60_000,
      300,
    );
  }

  #parts(): readonly string[] {
    return globSync('*/*/*/part.1', { cwd: join(this.#dir, 'data', '.minio.sys', 'multipart') });
  }

  /** Runs `begin`, and suspends the server when a new upload has stored its first part. */
  async suspendDuring<T>(begin: () => Promise<T>): Promise<T> {
    const before = this.#parts();
    const begun = await begin();
    await waitUntil(() => this.#parts().some((part) => !before.includes(part)), 'an upload', 60_000, 10);
    this.#child!.kill('SIGSTOP');
    return begun;
  }

  resume(): void {
    this.#child!.kill('SIGCONT');
  }

  async kill(): Promise<void> {
    const child = this.#child;
    this.#child = undefined;
    if (child?.kill('SIGKILL')) await once(child, 'exit');
  }

  async remove(): Promise<void> {
    await this.kill();
    rmSync(this.#dir, { recursive: true, force: true });
  }
}
