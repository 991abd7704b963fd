/**
 * Tests each command that reads a file, with the different formats in which editors and shells save files.
 */
import assert from 'node:assert/strict';
import { truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { savedForms, untidyForms } from '../src/text/testing/variants.ts';
import { type FakeAgent, FakeError, runCli, startFakeAgent } from './testing/fake-agent.ts';

let agent: FakeAgent;
before(async () => {
  agent = await startFakeAgent();
  agent.handle('submit', () => {
    throw new FakeError('refused', 'the job has arrived');
  });
});
after(() => agent.close());

function save(name: string, content: string | Buffer): string {
  writeFileSync(join(agent.dir, name), content);
  return join(agent.dir, name);
}

/**
 * Runs a command and returns its output and the opcodes that it submitted. In `command`, FILE stands for a
 * file with `content`, and DUMP for a valid cluster dump.
 */
async function run(command: string, content: string | Buffer, size?: number) {
  const path = save('input', content);
  if (size !== undefined) truncateSync(path, size);
  agent.requests.length = 0;
  const argv = command
    .split(' ')
    .map((word) => word.replace('FILE', path).replace('DUMP', save('dump', dump)));
  const said = await runCli(agent.socket, argv);
  const jobs = agent.requests.flatMap(({ params }) => (params.jobs ?? []) as { ops: unknown }[]);
  return { ...said, ops: JSON.stringify(jobs.map(({ ops }) => ops)) };
}

const dump = `main|u|preferred||

n1|8192|0|4096|1000|1000|4|N|u
n2|8192|0|8192|1000|1000|4|N|u

a|2048|0|1|running|Y|n1||sharedfile|service:web
b|2048|0|1|running|Y|n1||sharedfile|service:web

htools:iextags:service

main|128,1,1024,1,1,1|128,1,0,0,0,0;32768,8,1048576,16,8,12|sharedfile|4.0|32.0
`;
const digits = '0123456789'.repeat(4);
const private_file = 'instance add -t diskless -o noop --os-parameters-private @FILE a';
const domain_secret = 'cluster renew-crypto --cluster-domain-secret FILE';
const utilisation = 'htools hbal -t DUMP -U FILE';

/**
 * Each row has a command, a valid file, and a pattern that shows that the command has understood the file.
 */
const readers: readonly (readonly [string, string, RegExp])[] = [
  [private_file, 'password=hünter2\nkey=a=b c\n', /"password":"hünter2","key":"a=b c"/],
  [domain_secret, `${digits}\n`, new RegExp(`"${digits}"`)],
  ['cluster renew-crypto --rapi-certificate FILE', '-----BEGIN X-----\nAA\n', /"-----BEGIN X-----\\nAA\\n"/],
  ['instance batch-create FILE', '[\n{"name": "web1"}\n]\n', /"instance_name":"web1"/],
  ['gnt-debug submit-job FILE', '[\n{"OP_ID": "OP_TEST_DELAY"}\n]\n', /OP_TEST_DELAY/],
  ['gnt-cluster add-tags --from FILE', 'one\ntwo\n', /\["one","two"\]/],
  ['htools hbal -t FILE', dump, /Initial score/],
  [utilisation, 'a 5 1 1 1\nb 1 3 1 1\n', /Initial score/],
];

for (const [command, text, understood] of readers) {
  test(`${command}: every form of the file gives the result of the clean one`, async () => {
    const clean = await run(command, text);
    assert.match(clean.ops + clean.out, understood, clean.err);
    const forms = command === private_file ? savedForms(text) : untidyForms(text);
    for (const [form, bytes] of Object.entries(forms))
      assert.deepEqual(await run(command, bytes), clean, form);
  });
}

for (const command of [...readers.map(([command]) => command), 'import ganeti FILE', 'htools hail FILE']) {
  test(`${command}: what cannot be read is refused with its cause`, async () => {
    for (const [content, size, cause] of [
      [Buffer.from('password=hünter2\n', 'latin1'), undefined, /not UTF-8/],
      [gzipSync('a=b\n'), undefined, /gzip/],
      ['a=b\n'.repeat(1 << 15), 3e9, /expected \d+ MiB at most/],
    ] as const) {
      const { status, err, ops } = await run(command, content, size);
      assert.notEqual(status, 0);
      assert.match(err, cause);
      assert.doesNotMatch(err, /nter2/);
      assert.equal(ops, '[]');
    }
  });
}

test('a secret that could be meant in two ways is refused, and not repeated', async () => {
  for (const [command, content, cause] of [
    [private_file, '\npassword=hunter2 \n', /line 2 of .* ends with a space/],
    [private_file, 'password=hunter2\npassword=hunter3\n', /line 2 of .* repeats/],
    [domain_secret, 'hunter2 hunter2 hunter2 \n', /ends with a blank/],
  ] as const) {
    const { err, ops } = await run(command, content);
    assert.match(err, cause);
    assert.doesNotMatch(err, /hunter/);
    assert.equal(ops, '[]');
  }
});

test('utilisation: tabs separate too, and a file that names no instance gets a warning', async () => {
  assert.deepEqual(await run(utilisation, 'a\t5\t1  1\t1\n'), await run(utilisation, 'a 5 1 1 1\n'));
  for (const text of ['x 5 1 1 1\n', ''])
    assert.match((await run(utilisation, text)).err, /no line of .* names an instance/);
});

test('a dump without the blank line before its policies is read, as by Ganeti', async () => {
  const { status, err } = await run('htools hbal -t FILE', dump.replace('service\n\n', 'service\n'));
  assert.deepEqual([status, err], [0, '']);
});

test('a request of more than 1 MiB is refused at once, with the limit', async () => {
  const job = JSON.stringify([{ OP_ID: 'OP_TEST_DELAY', comment: 'x'.repeat(1_100_000) }]);
  const { status, err, ops } = await run('gnt-debug submit-job FILE', job);
  assert.deepEqual([status, ops], [2, '[]']);
  assert.match(err, /^skein: the request was not sent: .*1 MiB at most\nTry: split/);
});

test('deep JSON and a file that cannot be written end with a message', async () => {
  const deep = '['.repeat(50_000) + ']'.repeat(50_000);
  for (const command of ['htools hail FILE', 'import ganeti FILE', 'instance batch-create FILE'])
    assert.match((await run(command, deep)).err, /nested too deep/, command);
  assert.match((await run('htools hbal -t DUMP -S FILE/x', '')).err, /cannot write .*x\.original/);
});
