import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import type { Job } from '../../../config/model.ts';
import { accept, init, stateWith } from '../../../config/testing/fixtures.ts';
import { clusterSet } from '../../../config/testing/guest-networks.ts';
import { opcodes } from '../../../ops/opcodes/registry.ts';
import { paramsOf } from '../../../ops/params.ts';
import { actionsOf } from '../../../text/audit/actions.ts';
import { csvCell, csvLines, readTrail } from '../../../text/audit/export.ts';
import { phrases, variants } from '../../../text/audit/phrases.ts';
import { changeText, sentenceOf } from '../../../text/audit/sentences.ts';
import { api_methods } from '../api/api-methods.ts';
import { differences, subjectOf } from './changes.ts';
import { describeCall } from './describe.ts';
import { JobChanges } from './job-changes.ts';
import { recorded_methods } from './method-rules.ts';
import { type AuditEvent, makeRecord, newest } from './record.ts';

const base = { kind: 'job', user: 'user alice', address: '', action: 'X', result: 'success' } as const;
const recordOf = (more: Partial<AuditEvent>, time = 0) =>
  makeRecord({ ...base, ...more }, `${time}`, time, '');
const ofOps = (...ops: object[]) => describeCall('submit', { jobs: [{ ops }] }, { jobs: [7] })[0]!;

const cases = [
  ...[...opcodes.values()].map((opcode) => ({
    action: opcode.id.slice(3),
    // This opcode refuses every input, so it has no table of parameters.
    params:
      opcode.id === 'OP_NODE_ADD'
        ? ['node_name']
        : Object.entries(paramsOf(opcode)).flatMap(([name, { unused }]) => (unused ? [] : name)),
    describe: (values: object) => ofOps({ ...values, OP_ID: opcode.id }),
  })),
  ...Object.entries(api_methods)
    .filter(([name]) => name in recorded_methods && name !== 'submit')
    .map(([action, { params }]) => ({
      action,
      params: Object.keys((params as { shape?: object }).shape ?? {}),
      describe: (values: object) => describeCall(action, values, null)[0]!,
    })),
];

test('every opcode and recorded method has a sentence that names its object and no secret', () => {
  for (const { action, params, describe } of cases) {
    assert.ok(phrases.has(action), `${action} needs a phrase in src/text/audit/phrases.ts`);
    const values: Record<string, unknown> = Object.fromEntries(params.map((name) => [name, `<${name}>`]));
    if (action === 'INSTANCE_MULTI_ALLOC') values['instances'] = [{ instance_name: '<instances>' }];
    if (action === 'INSTANCE_TAKE_OVER') values['object'] = { name: '<object>' };
    const record = recordOf(describe(values));
    const sentence = sentenceOf(record);
    assert.match(sentence, /^User alice [^{}[\]]+\.$/);
    const object =
      action === 'site.set'
        ? 'name'
        : params.find((name) =>
            /_name$|^(name|instances?|instance_uuid|node|target|object|id|uuid)$/.test(name),
          );
    if (object === undefined || ['CLUSTER_SET_PARAMS', 'NODE_QUERY_STORAGE'].includes(action))
      assert.match(sentence, /<|the (cluster|node)/);
    else
      assert.ok(
        sentence.includes(`<${object}>`) && record.objects.includes(`<${object}>`),
        `${action} lacks ${object}: ${sentence}`,
      );
    assert.doesNotMatch(
      JSON.stringify(record),
      /<(\w*(secret|private|password|token|params|description)\w*|access_key|settings|source|location)>/,
    );
    for (const [, param] of phrases.get(action)!.matchAll(/(\w+)(?:\.\w+)?\}/g))
      assert.ok(
        params.includes(param!) || params.includes(param!.replace('_name', '_uuid')),
        `${action} has no ${param}`,
      );
    for (const [name, param] of variants)
      assert.ok(name !== action || params.includes(param), `${action} has no ${param}`);
    if (action.endsWith('_SET_PARAMS'))
      assert.ok(subjectOf(action, {}), `${action} needs a row in changes.ts`);
  }
});

test('a sentence says whether the action took place, also for the records of earlier releases', () => {
  const remove = { OP_ID: 'OP_INSTANCE_REMOVE', instance_name: 'web1' };
  for (const [event, expected] of [
    [
      ofOps({ ...remove, OP_ID: 'OP_INSTANCE_SHUTDOWN' }, remove),
      'shut down instance web1 and removed instance web1',
    ],
    [ofOps({ ...remove, dry_run: true }), 'asked to remove instance web1 as a dry run'],
    [{ ...ofOps(remove), result: 'error' }, 'tried to remove instance web1, but the job failed'],
    [ofOps({ ...remove, instance_name: '{a:b}$&' }), 'removed instance {a:b}$&'],
    [{ action: 'INSTANCE_REMOVE', objects: ['web1'] }, 'removed instance web1'],
    [{ action: 'BACKUP_DELETE', objects: ['web1'] }, 'deleted a backup of an instance from a target (web1)'],
    [{ action: 'queue.drain', details: { drained: 'false' } }, 'undrained the job queue of the cluster'],
    [{ action: 'constructor' }, 'called constructor'],
  ] as const)
    assert.equal(sentenceOf(recordOf(event)), `User alice ${expected}.`);
});

test('a job is one action, even across pages, and a number that is used again is another', async () => {
  const submitted = { job: 7, result: 'submitted', address: '::1' };
  const all = [
    recordOf(submitted, 9_000),
    recordOf({ job: 7 }, 3),
    recordOf(submitted, 2),
    recordOf(submitted, 1),
  ];
  const { records } = await readTrail(async (_limit, at = '0') => ({
    records: [all[+at]!],
    cursor: at === '3' ? null : `${+at + 1}`,
    warnings: [],
  }));
  assert.deepEqual(
    actionsOf(records).map(({ result, address }) => `${result} ${address}`),
    ['submitted ::1', 'success ::1'],
  );
  assert.equal([...csvLines(records)].length, 3);
});

test('the copy of a record that has the values wins', () => {
  const full = recordOf({ changes: differences({}, { a: 1 }) });
  assert.deepEqual(newest([recordOf({}), full, recordOf({})], 9), [full]);
});

test('changed values hide secrets, and show the difference of long lists', () => {
  const hvparams = { kernel_args: 'SECRET', cdrom_image_path: 'https://a:SECRET@example.org/a?SECRET' };
  const changes = differences(
    {},
    { hvparams, osparams: { a: 'SECRET' }, s3: { access_key: 'SECRET' }, tags: ['token=SECRET'] },
  );
  assert.equal(changes.length, 5);
  assert.doesNotMatch(JSON.stringify(changes), /SECRET/);
  const allow = Array.from({ length: 99 }, (_, port) => `in tcp ${port}`);
  assert.deepEqual(differences({ allow }, { allow: [...allow, 'in any'] }).map(changeText), [
    'allow: 99 unchanged → in any, 99 unchanged',
  ]);
});

test('a job has only the values that changed while this agent saw it run', () => {
  const jobAt = (start_timestamp: number | null, end_timestamp: number | null) =>
    ({
      ops: [{ input: { OP_ID: 'OP_CLUSTER_SET_PARAMS' }, start_timestamp, end_timestamp }],
    }) as unknown as Job;
  for (const gap of ['none', 'restart', 'snapshot']) {
    const [state, changes] = [stateWith(init), new JobChanges()];
    if (gap !== 'restart') changes.follow(state, jobAt(null, null), false);
    accept(state, clusterSet({ max_running_jobs: 5 }));
    changes.follow(state, jobAt(1, null), false);
    accept(state, clusterSet({ max_running_jobs: 6 }));
    changes.follow(state, jobAt(1, 2), gap === 'snapshot');
    assert.deepEqual(changes.found.map(changeText), gap === 'none' ? ['max_running_jobs: 5 → 6'] : []);
  }
});

test('no cell of the export is a formula, whichever separator a spreadsheet expects', async () => {
  await fc.assert(
    fc.property(fc.string({ unit: fc.constantFrom(...'=+-@＝",; \t\r\na') }), (text) => {
      assert.match(csvCell(text), /^"([^"\r\n]|"")*"$/);
      for (const piece of csvCell(text).split(/[,;\t]/)) assert.doesNotMatch(piece, /^["\s]*[-=+@＝]/);
    }),
    { numRuns: 2_000 },
  );
});
