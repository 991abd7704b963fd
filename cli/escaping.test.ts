import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { hbal } from './htools/hbal.ts';
import { runHtool } from './htools/testing/world.ts';
import { type FakeAgent, FakeError, rowsHandler, runCli, startFakeAgent } from './testing/fake-agent.ts';

let agent: FakeAgent;
before(async () => {
  agent = await startFakeAgent();
});
after(() => agent.close());

test('an escape sequence from the agent or from an argument does not reach the terminal', async () => {
  agent.handle('query', () => {
    throw new FakeError('refused', 'colour=\u001b[31m');
  });
  assert.match((await runCli(agent.socket, ['group', 'info', 'a'])).err, /colour=\?\[31m/);
  for (const argv of [['\u001b[31m'], ['gnt-node', '\u001b[31m'], ['htools', 'hbal', '-t', '\u001b[31m']])
    assert.match((await runCli(agent.socket, argv)).err, /\?\[31m/);
});

test('a printed command quotes the name of a group', async () => {
  agent.handle('query', rowsHandler({ group: [{ name: '$(true) x', custom_ipolicy: {} }] }));
  const { out } = await runCli(agent.socket, ['group', 'show-ispecs-cmd']);
  assert.match(out, /^skein group modify '\$\(true\) x' --/);
});

test('the commands of hbal quote the names of instances and nodes', async () => {
  const node = (name: string, free: number) => `${name}|8192|0|${free}|1000|1000|4|N|u\n`;
  const instance = (name: string) => `${name}|2048|0|1|running|Y|n1||sharedfile|\n`;
  const dump = `g|u|preferred||\n\n${node('n1', 4096)}${node('n 2', 8192)}\n${instance('a;x')}${instance('b;y')}\n\n`;
  const { out } = await runHtool(hbal, ['-t', 'dump', '-C'], () => dump);
  assert.match(out, /gnt-instance migrate .*'n 2' '[ab];[xy]'\n/);
});

test('hbal does not repeat the password in the address of a remote API', async () => {
  for (const address of ['https://jack:abc123@127.0.0.1:1', 'jack:abc123@127.0.0.1']) {
    const { err } = await runHtool(hbal, ['-m', address], () => '');
    assert.match(err, /jack:\*\*\*@127/);
  }
});
