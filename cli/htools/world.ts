/**
 * The real I/O of Ganeti's placement tools (htools): files, the terminal, and the remote API over HTTP or
 * HTTPS.
 */
import { writeFileSync } from 'node:fs';
import { decodeStream } from '../../src/text/decode.ts';
import { printable } from '../../src/text/escape.ts';
import { input_limits } from '../../src/text/input-limits.ts';
import { readTextFileSync } from '../../src/text/read-file.ts';
import { writeErr, writeOut } from '../runtime/standard-streams.ts';
import { Failure, type World } from './program.ts';

const connect_timeout_ms = 15_000;
const answer_timeout_ms = 60_000;

export const real_world: World = {
  out: (text) => writeOut(printable(text)),
  err: (text) => writeErr(printable(text)),
  // The path `-` means standard input.
  readFile: (path) => readTextFileSync(path === '-' ? 0 : path, input_limits.cluster_file),
  writeFile: (path, text) => {
    try {
      writeFileSync(path, text);
    } catch (error) {
      throw new Failure(`cannot write ${path}: ${(error as Error).message}`);
    }
  },
  get,
  // This is imported only when needed, because most runs contact no agent.
  openAgent: async (socket) => (await import('../runtime/htools-agent.ts')).openAgent(socket),
  onSignal: (signal, handler) => {
    process.on(signal, handler);
    return () => process.removeListener(signal, handler);
  },
  now_ms: () => performance.now(),
};

/**
 * Fetches a URL, which may include a user and a password. Like Ganeti's htools, it accepts any certificate,
 * because clusters sign their own.
 */
async function get(url: string): Promise<string> {
  const { protocol, username, password } = new URL(url);
  // This is imported only when needed, because most runs only read a file.
  const { request } = protocol === 'http:' ? await import('node:http') : await import('node:https');
  const auth =
    username === '' ? undefined : `${decodeURIComponent(username)}:${decodeURIComponent(password)}`;
  return new Promise((resolve, reject) => {
    const asked = request(
      url,
      {
        rejectUnauthorized: false,
        timeout: connect_timeout_ms,
        signal: AbortSignal.timeout(answer_timeout_ms),
        ...(auth === undefined ? {} : { auth }),
      },
      (answer) => {
        const status = answer.statusCode ?? 0;
        if (status === 200) decodeStream(answer, input_limits.cluster_file).then(resolve, reject);
        else asked.destroy(new Error(`answered with status ${status}, expected 200`));
      },
    );
    asked.on('timeout', () => asked.destroy(new Error(`no answer within ${connect_timeout_ms / 1000} s`)));
    asked.on('error', reject);
    asked.end();
  });
}
