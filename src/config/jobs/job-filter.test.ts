import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { JobOp } from '../model.ts';
import { Refused } from '../store/refused.ts';
import { compileJobFilter } from './job-filter.ts';

const op = (input: JobOp['input']): JobOp => ({ input, status: 'queued' }) as unknown as JobOp;
const job = {
  id: 12,
  received_timestamp: 0,
  ops: [
    op({ OP_ID: 'OP_TEST_DELAY', duration: 1 }),
    op({ OP_ID: 'OP_INSTANCE_CREATE', instance_name: 'web1', tags: ['a'], start: false }),
  ],
  reason: [
    ['gnt:user', 'backup of the night', 5],
    ['cron', '', 6],
  ] as const,
};

const table: readonly [predicates: readonly (readonly [string, unknown])[], holds: boolean][] = [
  [[], true],
  [[['jobid', ['>', 'id', 11]]], true],
  [[['jobid', ['<=', 'id', 'watermark']]], true],
  [[['jobid', ['>', 'id', 'watermark']]], false],
  [[['jobid', ['==', 'id', '12']]], false],
  [[['opcode', ['==', 'OP_ID', 'OP_INSTANCE_CREATE']]], true],
  [[['opcode', ['=', 'OP_ID', 'OP_INSTANCE_REMOVE']]], false],
  // Both conditions must hold for the same opcode.
  [[['opcode', ['&', ['==', 'OP_ID', 'OP_TEST_DELAY'], ['=~', 'instance_name', '^web']]]], false],
  [[['opcode', ['|', ['==', 'OP_ID', 'OP_TEST_DELAY'], ['=~', 'instance_name', '^db']]]], true],
  [[['opcode', ['=[]', 'tags', 'a']]], true],
  [[['opcode', ['?', 'start']]], false],
  [[['opcode', ['?', 'constructor']]], false],
  [[['opcode', ['<', 'priority', 5]]], false],
  [[['reason', ['=~', 'reason', 'night$']]], true],
  [[['reason', ['!', ['==', 'source', 'cron']]]], true],
  [[['reason', ['&', ['==', 'source', 'cron'], ['!=', 'reason', '']]]], false],
  [
    [['reason', ['&', ['==', 'source', 'gnt:opcode:instance_create'], ['==', 'reason', 'job=12;index=1']]]],
    true,
  ],
  [[['reason', ['>=', 'timestamp', 7]]], false],
  [
    [
      ['jobid', ['>', 'id', 11]],
      ['reason', ['==', 'source', 'nobody']],
    ],
    false,
  ],
];
for (const [predicates, holds] of table) {
  test(`${JSON.stringify(predicates)} ${holds ? 'is' : 'is not'} about the job`, () => {
    assert.equal(compileJobFilter({ predicates, watermark: 12 })(job), holds);
  });
}

test('what means nothing is refused, with what was expected', () => {
  const bad: readonly [unknown, RegExp][] = [
    [['job', ['>', 'id', 1]], /one of jobid, opcode, reason as the first element/],
    [['jobid', 'id'], /a list such as/],
    [['jobid', ['>', 'id']], /an operator, a field and a value/],
    [['jobid', ['~', 'id', 1]], /one of & \| ! \? .* =~ =\[\] as the first element/],
    [['opcode', ['=~', 'OP_ID', '(']], /a regular expression \(/],
    [['opcode', ['=~', 'OP_ID', '(a)\\1']], /a regular expression \(/],
  ];
  for (const [predicate, error] of bad) {
    const compile = () => compileJobFilter({ predicates: [predicate as [string, unknown]], watermark: 0 });
    assert.throws(compile, (thrown) => thrown instanceof Refused && error.test(thrown.message));
  }
});

test('the instructions of a regular expression count towards the size of a filter', () => {
  const filter = { predicates: [['opcode', ['=~', 'OP_ID', 'a{500}']]] as const, watermark: 0 };
  assert.ok(compileJobFilter(filter).size > 500);
  assert.throws(() => compileJobFilter(filter, 500), /too complex: there is room for 500/);
});
