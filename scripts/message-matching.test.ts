import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkMessageMatching } from './message-matching.ts';

const isRefused = (source, path = 'src/node/a.ts') => checkMessageMatching(path, source).length > 0;

test('a search in a message is refused, however it is written', () => {
  for (const source of [
    "if (error.message.includes('damaged')) stop();",
    "if ((error as Error).message.startsWith('x')) stop();",
    'if (String(error).includes(known)) stop();',
    'if (/damaged/.test(error.message)) stop();',
    'if (pattern.exec((error as Error).message)) stop();',
    "if (error.message === 'gone') stop();",
    "if (why.endsWith('is not fenced')) stop();",
    'const signs = [/no (leader|quorum) answered/];',
    'const field = <Field param={/already exists/} />;',
  ])
    for (const path of ['src/node/a.ts', 'cli/a.ts', 'terraform/a.ts', 'ui/a.tsx'])
      assert.ok(isRefused(source, path), `${path}: ${source}`);
});

test('reasons, other searches and comments are allowed', () => {
  for (const source of [
    "if (hasReason(error, 'no-space')) stop();",
    "if (pem.includes('PRIVATE KEY')) stop();",
    "if (name.startsWith('skein-') || /^[a-z ]+$/.test(name)) stop();",
    "// Not error.message.includes('is damaged').",
    'if (error.message === last_message) return;',
  ])
    assert.ok(!isRefused(source), source);
});

test("a driver may match another program's output, but not a known phrase of Skein", () => {
  assert.ok(!isRefused("if (error.message.includes('Device is held open')) stop();", 'src/drivers/a.ts'));
  assert.ok(isRefused("if (error.message.includes('after SIGKILL')) stop();", 'src/drivers/a.ts'));
});

test('the file for released messages and tests are exempt', () => {
  for (const path of ['src/errors/released-messages.ts', 'src/node/a.test.ts'])
    assert.ok(!isRefused("error.message.includes('after SIGKILL')", path), path);
});
