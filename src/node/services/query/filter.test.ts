import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { field } from './field.ts';
import { compileFilter } from './filter.ts';
import { parseFilter } from './filter-text.ts';
import { QueryError, type QueryFilter } from './types.ts';

type Row = Readonly<Record<string, unknown>>;
const table = [
  field<Row>('name', 'Name', 'text', '', (row) => row['name'], { compared: 'hostname' }),
  field<Row>('tags', 'Tags', 'other', '', (row) => row['tags']),
  field<Row>('be/vcpus', 'VCPUs', 'number', '', (row) => row['vcpus']),
  field<Row>('up', 'Up', 'bool', '', (row) => row['up']),
  field<Row>('end_ts', 'End', 'other', '', (row) => row['end'], { compared: 'moment' }),
];
const fields = new Map(table.map((one) => [one.name, one]));
const rows: readonly Row[] = [
  { name: 'web1.site1.org', tags: ['web', 'prod'], vcpus: 2, up: true, end: [100, 5] },
  { name: 'web2.site2.org', tags: ['web'], vcpus: 16, up: false, end: null },
  { name: 'db', tags: [], vcpus: null, up: true, end: [200, 0] },
];
const passing = (filter: QueryFilter) =>
  rows.flatMap((row, at) => (compileFilter(filter, fields).holds(row) ? at : []));

test('the text form: what it becomes, and which rows pass', () => {
  const cases: readonly (readonly [string, QueryFilter, readonly number[]])[] = [
    ['up', ['?', 'up'], [0, 2]],
    ['tags', ['?', 'tags'], [0, 1]],
    ['name == "web1"', ['==', 'name', 'web1'], [0]],
    ["name != 'web1.site1'", ['!=', 'name', 'web1.site1'], [1, 2]],
    ['name == "web"', ['==', 'name', 'web'], []],
    ['"web" in tags and up', ['&', ['=[]', 'tags', 'web'], ['?', 'up']], [0]],
    ['"prod" not in tags', ['!', ['=[]', 'tags', 'prod']], [1, 2]],
    // A row without a value fails every comparison except `!=`.
    ['be/vcpus > 2', ['>', 'be/vcpus', 2], [1]],
    ['be/vcpus <= +2', ['<=', 'be/vcpus', 2], [0]],
    ['be/vcpus != 2', ['!=', 'be/vcpus', 2], [1, 2]],
    ['end_ts >= 200', ['>=', 'end_ts', 200], [2]],
    ['name < "e"', ['<', 'name', 'e'], [2]],
    ['name =~ m/^WEB\\d\\./i', ['=~', 'name', '(?i)^WEB\\d\\.'], [0, 1]],
    ['name !~ #site1#', ['!', ['=~', 'name', 'site1']], [1, 2]],
    ['name =~ /a\\/b/', ['=~', 'name', 'a/b'], []],
    ['name =* "*.site?"', ['=~', 'name', '^[^.]*\\.site[^.](\\..*)?$'], [0, 1]],
    ['name !* "w*"', ['!', ['=~', 'name', '^w[^.]*(\\..*)?$']], [2]],
    ['name == "a\\"\\\\"', ['==', 'name', 'a"\\'], []],
    ['not up or up and up', ['|', ['!', ['?', 'up']], ['&', ['?', 'up'], ['?', 'up']]], [0, 1, 2]],
    ['not (up or up)and up', ['&', ['!', ['|', ['?', 'up'], ['?', 'up']]], ['?', 'up']], []],
  ];
  for (const [text, filter, expected] of cases) {
    assert.deepEqual(parseFilter(text), filter, text);
    assert.deepEqual(passing(filter), expected, text);
  }
  assert.deepEqual(passing(['=', 'name', 'db']), [2]);
  assert.deepEqual([passing(['&']), passing(['|'])], [[0, 1, 2], []]);
});

test('a text that is no filter: the error names the place and what belongs there', () => {
  const cases: readonly (readonly [string, RegExp])[] = [
    ['', /character 1: found the end of the filter, expected a field/],
    [
      'status == running',
      /character 11: found "running", expected a quoted string, such as "running", or an integer/,
    ],
    ['status=running', /character 7: found "=running", expected "==" to compare, as in status == "VALUE"/],
    ['up and', /character 7: found the end of the filter, expected a field/],
    ['(up', /character 4: found the end of the filter, expected "\)"/],
    ['up up', /character 4: found "up", expected "and", "or" or the end of the filter/],
    ['"web" tags', /character 7: found "tags", expected "not in" or "in"/],
    ['name =~ m/(/', /character 9: found "m\/\(\/", expected a regular expression \(.*missing closing/],
    ['name =~ m/a/gi', /character 13: found "gi", expected only the flags i and s/],
    ['be/vcpus > 1.5', /character 12: found "1\.5", expected/],
    ['('.repeat(5_000), /no more than 100 levels/],
    ['x'.repeat(10_001), /10001 characters/],
  ];
  for (const [text, expected] of cases)
    assert.throws(() => parseFilter(text), { name: 'QueryError', message: expected }, text.slice(0, 50));
});

test('a wire form that means nothing is refused, before or when it meets a value that it cannot be about', () => {
  let deep: QueryFilter = ['?', 'up'];
  for (let level = 0; level < 101; level += 1) deep = ['!', deep];
  const cases: readonly (readonly [QueryFilter, RegExp])[] = [
    [['bogus', 'x'], /unknown operator "bogus": expected one of & \|/],
    [[], /invalid expression \[\]/],
    [['&', 'up'], /invalid expression "up"/],
    [['?', 'colour'], /unknown field "colour"/],
    [['?', '__proto__'], /unknown field/],
    [['==', 'name'], /expected 2 after "=="/],
    [['==', 'name', true], /compared with true: expected a string or a number/],
    [['==', 'be/vcpus', '2'], /be\/vcpus is 2, which cannot be compared with "2"/],
    [['=~', 'name', '(?=a)'], /invalid regular expression/],
    [['=~', 'tags', 'a'], /but only a string/],
    [['=[]', 'name', 'a'], /but only a list/],
    [['|', ...Array.from({ length: 10_000 }, () => ['?', 'up'])], /10000 parts/],
    [deep, /100 levels/],
  ];
  for (const [filter, expected] of cases)
    assert.throws(() => passing(filter), { name: 'QueryError', message: expected });
});

test('no pattern holds the agent up', () => {
  const row = { name: `${'a'.repeat(5_000)}!` };
  const begun_ms = performance.now();
  for (const pattern of ['^(a+)+$', '^(a|aa)+$', '^(a*)*b', '(x+x+)+y', '(.*)(.*)(.*)(.*)[^!]$'])
    assert.equal(compileFilter(['=~', 'name', pattern], fields).holds(row), false, pattern);
  // The first pattern alone would take a backtracking regex engine practically forever.
  assert.ok(performance.now() - begun_ms < 20_000);
  assert.throws(() => compileFilter(['=~', 'name', '((a{100}){100}){100}'], fields), QueryError);
  assert.throws(() => compileFilter(['=~', 'name', 'a'.repeat(1_001)], fields), QueryError);
});

test('whatever is sent is a filter, or refused with a reason', async () => {
  const attempt = (run: () => unknown): void => {
    try {
      run();
    } catch (error) {
      if (!(error instanceof QueryError)) throw error;
      assert.ok(error.message.length < 500, error.message);
    }
  };
  const words = fc.constantFrom(
    'name',
    'tags',
    'be/vcpus',
    'up',
    'not',
    'and',
    'or',
    'in',
    '(',
    ')',
    '==',
    '!=',
    '<',
    '=~',
    '!~',
    '=*',
    '"web"',
    "'",
    '"',
    '\\',
    'm/a(b|c)*/i',
    '/',
    '|',
    '^a^',
    '5',
    '-1',
    ' ',
    '?',
    '[',
    '{9,',
    '(?i)',
  );
  const text = fc.oneof(
    fc.array(words, { maxLength: 12 }).map((some) => some.join(' ')),
    fc.array(words, { maxLength: 12 }).map((some) => some.join('')),
    fc.string({ maxLength: 60 }),
  );
  await fc.assert(
    fc.property(text, (given) =>
      attempt(() => {
        const filter = parseFilter(given);
        passing(filter);
      }),
    ),
    { numRuns: 3_000 },
  );
  const { filter } = fc.letrec<{ filter: unknown }>((tie) => ({
    filter: fc.oneof(
      { maxDepth: 6 },
      fc.jsonValue({ maxDepth: 2 }),
      fc.tuple(
        fc.constantFrom('&', '|', '!', '?', '==', '!=', '<', '>=', '=~', '=[]'),
        fc.oneof(fc.constantFrom('name', 'tags', 'be/vcpus', 'end_ts'), tie('filter')),
        fc.oneof(fc.string(), fc.integer(), tie('filter')),
      ),
    ),
  }));
  await fc.assert(
    fc.property(filter, (given) => attempt(() => passing(given as QueryFilter))),
    { numRuns: 3_000 },
  );
});
