import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { type TestContext, test } from 'node:test';
import { because, withInfo } from '../../../errors/error-info.ts';
import type { ProcessKeeper } from '../../process/types.ts';
import { GuestProcesses } from './guest-processes.ts';

/** Kills a guest that outlasts the keeper's first wait. The program stands in for its process. */
function killSlowly(t: TestContext, program: string, argument: string): Promise<void> {
  const child = spawn(program, [argument], { stdio: 'ignore' });
  t.after(() => child.kill());
  let waits = 0;
  const keeper = {
    list: async () => [{ name: 'guest/web1', pid: child.pid }],
    kill: () =>
      ++waits > 1
        ? Promise.resolve()
        : Promise.reject(
            withInfo(new Error('it still exists 10 s after SIGKILL'), because('killed-but-blocked')),
          ),
  };
  return new GuestProcesses('/nonexistent', keeper as unknown as ProcessKeeper).kill('web1');
}

test('a killed guest is waited for while the kernel works on it', (t) => killSlowly(t, 'cat', '/dev/zero'));

test('a killed guest that is blocked is reported', (t) =>
  assert.rejects(killSlowly(t, 'sleep', '60'), /after SIGKILL/));
