/** Tests the built programs when their output is closed by the reader or goes to a full device. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { fakeJob, no_answer, rowsHandler, startFakeAgent } from '../testing/fake-agent.ts';

const agent = await startFakeAgent();
after(() => agent.close());

type Fate = 'read' | 'closed' | 'full';

async function run(line: string, out: Fate, err: Fate = 'read'): Promise<[number | null, string]> {
  const [bundle, ...args] = line.split(' ');
  const full = openSync('/dev/full', 'w');
  const child = spawn(process.execPath, [join(import.meta.dirname, `../../dist/${bundle}.cjs`), ...args], {
    env: { SKEIN_SOCKET: agent.socket, HOME: agent.dir },
    stdio: ['ignore', out === 'full' ? full : 'pipe', err === 'full' ? full : 'pipe'],
    timeout: 30_000,
    killSignal: 'SIGKILL',
  });
  closeSync(full);
  let said = '';
  child.stdout?.resume();
  child.stderr?.on('data', (bytes) => {
    said += bytes;
  });
  if (out === 'closed') child.stdout?.destroy();
  if (err === 'closed') child.stderr?.destroy();
  const [status] = await once(child, 'close');
  return [status, said];
}

const lost =
  'skein: cannot write the output: no space left on device\nTry: send the output to another place\n';

test('each program succeeds without a reader, and fails in two lines on a full disk', async () => {
  for (const line of ['skein --help', 'htools hbal --help', 'hail --help', 'ovfconverter --help']) {
    assert.deepEqual(await run(line, 'closed'), [0, ''], line);
    assert.deepEqual(await run(line, 'full'), [1, lost], line);
  }
});

test('the exit status does not depend on standard error', async () => {
  for (const line of [
    'skein nonsense',
    'htools hbal --nonsense',
    'hail --nonsense',
    'ovfconverter nonsense',
  ]) {
    const [status] = await run(line, 'read');
    for (const fate of ['closed', 'full'] as const)
      assert.equal((await run(line, 'read', fate))[0], status, line);
  }
});

test('a command goes on without a reader, and reports how its job ended', async () => {
  agent.handle('query', rowsHandler({ job: [{ id: 7 }] }));
  for (const [ending, status] of [
    ['error', 1],
    ['success', 0],
  ] as const) {
    agent.handle('job.watch', ({ event }) => {
      event({ type: 'job', job: fakeJob(7, 'running', { log: [[1, [1, 0], 'message', 'working']] }) });
      // The write must have failed before the job ends.
      return new Promise((resolve) => setTimeout(resolve, 300, fakeJob(7, ending)));
    });
    assert.equal((await run('skein gnt-job watch 7', 'closed', 'closed'))[0], status);
  }
});

test('a command that prints for ever ends with its output', async () => {
  agent.handle('events', ({ event }) => {
    event({ index: 1 });
    return no_answer;
  });
  agent.handle('node.log', () => ({ lines: ['{}'], cursor: 'next' }));
  agent.handle('firewall.log', () => ({ watching: true, warnings: [], packets: [{}], cursor: 'next' }));
  agent.handle('instance.console', ({ socket }) => {
    setImmediate(() => socket.write('login: '));
    return { node: 'n1', kind: 'serial', message: '' };
  });
  for (const line of ['watch', 'logs --follow', 'firewall log web1', 'instance console --follow web1']) {
    assert.equal((await run(`skein --json ${line}`, 'closed'))[0], 0, line);
    assert.equal((await run(`skein --json ${line}`, 'full'))[0], 1, line);
  }
});
