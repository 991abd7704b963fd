/** The program of the thread that hashes passwords. It answers each task in order. */
import { type ScryptOptions, scryptSync } from 'node:crypto';
import { parentPort } from 'node:worker_threads';

export interface HashTask {
  readonly password: string;
  /** The salt, in base64url. */
  readonly salt: string;
  readonly bytes: number;
  readonly options: ScryptOptions;
}

parentPort!.on('message', ({ password, salt, bytes, options }: HashTask) =>
  parentPort!.postMessage(scryptSync(password, Buffer.from(salt, 'base64url'), bytes, options)),
);
