/** Passwords from a pipe or a file follow the same rules as other secrets. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { savedForms } from '../src/text/testing/variants.ts';
import { runCli, startFakeAgent } from './testing/fake-agent.ts';

const commands = {
  'user.add': 'user add ana admin',
  'user.set': 'user passwd ana',
  'alert.target-add':
    'alert target add m --smtp mail.example --from a@example --to b@example --user u --password-file pw',
};

for (const [method, command] of Object.entries(commands)) {
  test(`${method}: a password is read however it was saved, or refused with the cause`, async (t) => {
    const agent = await startFakeAgent();
    t.after(() => agent.close());
    agent.handle(method, () => null);
    async function run(input: string | Buffer, input_ends: boolean) {
      agent.requests.length = 0;
      writeFileSync(join(agent.dir, 'pw'), input);
      const { err } = await runCli(agent.socket, command.split(' '), { input, input_ends, cwd: agent.dir });
      return { err, sent: JSON.stringify(agent.requests) };
    }
    for (const input of [...Object.values(savedForms('hünter two\n')), '\nhünter two\nnote\n'])
      assert.match((await run(input, false)).sent, /"password":"hünter two"/);
    assert.match((await run('hünter two', true)).sent, /"password":"hünter two"/);
    for (const [input, cause] of [
      [Buffer.from('hünter two\n', 'latin1'), /not UTF-8/],
      ['hünter two \n', /space at the start or end of line 1/],
      ['\n', /no input|empty/],
    ] as const) {
      const { err, sent } = await run(input, true);
      assert.match(err, cause);
      assert.doesNotMatch(err, /nter two/);
      assert.equal(sent, '[]');
    }
  });
}
