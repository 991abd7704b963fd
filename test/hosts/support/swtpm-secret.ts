/** Stores a secret of eight characters in an NV index of a real swtpm, and reads it again. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Socket } from 'node:net';

const timeout_ms = 30_000;
const [owner, index, empty_password] = ['40000001', '01500001', '00000009400000090000000000'];
const code = { define_space: '0000012a', write: '00000137', read: '0000014e' };

/** Runs swtpm in `cwd` for these commands, and returns the last response. */
async function execute(
  cwd: string,
  options: readonly string[],
  commands: readonly string[],
): Promise<Buffer> {
  const argv = ['socket', '--tpm2', '--fd', '3', '--flags', 'not-need-init,startup-clear', ...options];
  const swtpm = spawn('swtpm', argv, {
    cwd,
    stdio: ['ignore', 'ignore', 'inherit', 'pipe'],
    timeout: timeout_ms,
  });
  const ended = once(swtpm, 'exit');
  const socket = swtpm.stdio[3] as Socket;
  let response: Buffer = Buffer.alloc(0);
  try {
    for (const hex of commands) {
      const command = Buffer.from(`800200000000${hex}`, 'hex');
      command.writeUInt32BE(command.length, 2);
      socket.write(command);
      [response] = await once(socket, 'data', { signal: AbortSignal.timeout(timeout_ms) });
      assert.equal(response.readUInt32BE(6), 0);
    }
    return response;
  } finally {
    swtpm.kill('SIGKILL');
    await ended;
  }
}

export async function storeSecret(dir: string, options: readonly string[], secret: string): Promise<void> {
  await execute(dir, options, [
    `${code.define_space}${owner}${empty_password}0000000e${index}000b0002000200000008`,
    `${code.write}${owner}${index}${empty_password}0008${Buffer.from(secret).toString('hex')}0000`,
  ]);
}

export async function readSecret(dir: string): Promise<string> {
  const read = `${code.read}${owner}${index}${empty_password}00080000`;
  return (await execute(dir, ['--tpmstate', 'dir=.'], [read])).toString('latin1', 16, 24);
}
