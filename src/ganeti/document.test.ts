/**
 * Tests the parser of Ganeti's configuration file. Any input is either parsed or rejected with the location
 * of each error.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { createFakeWorld } from '../ops/testing/fake-world.ts';
import { DocumentError, parseDocument } from './document.ts';
import { planImport } from './import-plan.ts';
import { takeoverSteps } from './takeover-steps.ts';
import { ganetiDocument, group_uuid, presentIn, uuidOf } from './testing/document.ts';

const problemsOf = (text: string): readonly string[] => {
  try {
    parseDocument(text);
  } catch (error) {
    if (error instanceof DocumentError) return error.problems;
    throw error;
  }
  return [];
};

test('each mistake is told with its path, its value and what was expected', () => {
  const [instance, disk, node] = [uuidOf('f0f0', 1), uuidOf('d0d0', 1), uuidOf('b0b0', 0)];
  const table: readonly [(document: ReturnType<typeof ganetiDocument>) => unknown, string][] = [
    [(document) => (document.version = 2_150_000), 'version is 2150000: expected 2160000 (2.16), '],
    [
      (document) => (document.instances[instance].nics[0].mac = 7),
      `instances.${instance}.nics[0].mac is 7: expected string`,
    ],
    [(document) => delete document.disks[disk].size, `disks.${disk}.size is missing: expected number`],
    [
      (document) => (document.nodes[node].group = 'x'),
      `nodes.${node}.group is "x": expected the UUID of a node group`,
    ],
    [
      (document) => delete document.disks[disk],
      `instances.${instance}.disks[0] is "${disk}": expected the UUID of a disk`,
    ],
    [
      (document) => (document.instances[instance].disks = [uuidOf('d0d0', 0)]),
      `instances.${instance}.disks[0] is "${uuidOf('d0d0', 0)}": expected a disk that is not vm1.example.com's`,
    ],
    [
      (document) => (document.nodegroups[group_uuid].uuid = 'y'),
      `nodegroups.${group_uuid}.uuid is "y": expected ${group_uuid}`,
    ],
    [(document) => (document.cluster.hvparams = []), 'cluster.hvparams is a list of 0: expected object'],
  ];
  for (const [spoil, expected] of table) {
    const document = ganetiDocument(1, 2);
    spoil(document);
    const [first = ''] = problemsOf(JSON.stringify(document));
    assert.ok(first.startsWith(expected), `${first}\nexpected ${expected}`);
  }
  for (const text of ['', '[]', 'null', '{"version":', '['.repeat(1_000_000), '{"a":'.repeat(100_000)])
    assert.equal(problemsOf(text).length, 1, text.slice(0, 20));
});

/** A position in a JSON document at which the test can replace the value. */
type Hole = readonly [holder: Record<string, unknown>, key: string];

function holesOf(value: unknown): readonly Hole[] {
  if (typeof value !== 'object' || value === null) return [];
  const holder = value as Record<string, unknown>;
  return Object.keys(holder).flatMap((key): Hole[] => [[holder, key], ...holesOf(holder[key])]);
}

/**
 * A placeholder for lists that are nested deeply enough to overflow any stack. The real value would crash the
 * reporter of a failed test.
 */
const deep = '<deep>';
const withDeep = (text: string): string =>
  text.replaceAll(`"${deep}"`, `${'['.repeat(50_000)}${']'.repeat(50_000)}`);

const odd = fc.oneof(
  { weight: 6, arbitrary: fc.jsonValue() },
  fc.constantFrom<unknown>(
    undefined,
    '',
    '__proto__',
    -1,
    1e308,
    '10.0.0.0/8',
    '\u0007',
    'x'.repeat(5_000),
    deep,
  ),
);

test('any document with anything in any place of it: a plan, or a DocumentError', async () => {
  const world = createFakeWorld(2);
  const present = presentIn(world.state);
  const outcomes = { planned: 0, refused: 0 };
  const spoils = fc.array(fc.tuple(fc.nat(), odd), { minLength: 1, maxLength: 3 });
  await fc.assert(
    fc.property(spoils, (changes) => {
      const document = ganetiDocument(2, 4);
      document.nodes[uuidOf('b0b0', 0)].name = 'n1';
      for (const [at, value] of changes) {
        const holes = holesOf(document);
        const [holder, key] = holes[at % holes.length]!;
        if (value === undefined) delete holder[key];
        else holder[key] = value;
      }
      try {
        const { guests, steps } = planImport(parseDocument(withDeep(JSON.stringify(document))), present);
        takeoverSteps(guests);
        JSON.stringify(steps);
        outcomes.planned += 1;
      } catch (error) {
        assert.ok(error instanceof DocumentError, String((error as Error).stack));
        outcomes.refused += 1;
      }
    }),
    { numRuns: 400 },
  );
  assert.ok(outcomes.planned > 20 && outcomes.refused > 20, JSON.stringify(outcomes));
  assert.deepEqual(presentIn(world.state), present);
});

test('any file with some of its characters changed is read or refused', async () => {
  const text = JSON.stringify(ganetiDocument(1, 1));
  await fc.assert(
    fc.property(fc.nat(text.length), fc.nat(200), fc.string({ maxLength: 3 }), (at, length, put) => {
      problemsOf(text.slice(0, at) + put + text.slice(at + length));
    }),
    { numRuns: 200 },
  );
});
