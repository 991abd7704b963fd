/**
 * The routes of uploads, backup targets and schedules on a real cluster. Each result is checked against the
 * OpenAPI description.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import type { ClientRequest } from 'node:http';
import { request } from 'node:https';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { before, describe, test } from 'node:test';
import * as z from 'zod';
import { awaitRemoteApi, type LabUrls, labWeb } from '../../cli/lab/web.ts';
import type { UploadStatus } from '../../src/node/local/images/uploads.ts';
import { route } from '../../src/node/services/rapi/resources.ts';
import { cliOk, killAgent, suiteLab, waitForJob, waitUntil } from '../cluster/support.ts';

type Row = Record<string, unknown>;
const file = randomBytes(6 << 20);
const sha256 = createHash('sha256').update(file).digest('hex');

describe('the routes of uploads and backups', () => {
  const theLab = suiteLab({ lease: 'default' });
  const tokens: Record<string, string> = {};
  let urls: LabUrls;
  const run = (line: string) => cliOk(theLab(), 'n1', line.split(' '));
  const image = async (name: string): Promise<Row> => JSON.parse(await run(`image list --json ${name}`))[0];

  function open(line: string, { as = 'admin', node = 'n2' } = {}): ClientRequest {
    const [method, path] = line.split(' ');
    const headers = {
      'content-type': 'application/json',
      ...(as && { authorization: `Bearer ${tokens[as]}` }),
    };
    return request(`${urls[node]}/skein/v1/${path}`, { method, headers, rejectUnauthorized: false });
  }

  /** Rejects with the status and the message of a refusal. */
  async function api<T = Row>(line: string, body?: object, options?: Parameters<typeof open>[1]): Promise<T> {
    const sent = open(line, options).end(Buffer.isBuffer(body) ? body : JSON.stringify(body));
    const [response] = await once(sent, 'response');
    const answer = await json(response);
    if (response.statusCode !== 200) throw new Error(`${response.statusCode} ${(answer as Row)['message']}`);
    const { result, schema } = route(sent.method, sent.path.split('?')[0]!).resource;
    if (schema) z.fromJSONSchema(schema() as never).parse(body ?? {});
    return z.fromJSONSchema((result?.() ?? { type: 'integer' }) as never).parse(answer) as T;
  }

  async function job(line: string, body?: object): Promise<number> {
    const { id, status, ops } = await waitForJob(theLab(), 'n2', await api<number>(line, body));
    assert.equal(status, 'success', JSON.stringify(ops[0]!.result));
    return id;
  }

  const begin = async (name: string, size_bytes: number, more = {}): Promise<string> =>
    `uploads/${(await api('POST uploads', { name, size_bytes, ...more }))['id']}`;

  before(async () => {
    for (const [name, rights] of Object.entries({
      admin: '*:*',
      operator: '*:read instance:*',
      shop: 'instance:*:*.shop',
    }))
      tokens[name] = (await run(`token add ${name} ${rights}`)).trim();
    await awaitRemoteApi(theLab());
    urls = await labWeb(theLab());
  });

  test('only an administrator uploads or changes anything, and reading needs rights too', async () => {
    const named = ['uploads', 'backup-targets', 'backup-schedules'].flatMap((base) => [
      `POST ${base}`,
      `PUT ${base}/a?offset=0`,
      `DELETE ${base}/a`,
    ]);
    const changes = [
      ...named,
      'GET uploads',
      'GET uploads/a',
      'POST uploads/a/finish',
      'POST backup-targets/a/take-over',
      'POST backup-schedules/a/run',
    ];
    const reads = [
      'backups',
      'backup-targets',
      'backup-targets/a',
      'backup-targets/a/check',
      'backup-schedules',
      'backup-schedules/a',
    ];
    for (const line of [...changes, ...reads.map((path) => `GET ${path}`)]) {
      await assert.rejects(api(line, undefined, { as: '' }), /401/, line);
      await assert.rejects(
        api(line, undefined, { as: changes.includes(line) ? 'operator' : 'shop' }),
        /403/,
        line,
      );
    }
  });

  test('an upload continues after a dropped connection and a killed agent, and reaches two nodes', async () => {
    const upload = await begin('disk', file.length, { checksum: sha256 });
    const { path } = await api<UploadStatus>(`GET ${upload}`);
    const dropped = open(`PUT ${upload}?offset=0`).on('error', () => undefined);
    dropped.write(file.subarray(0, 3 << 20));
    await waitUntil(() => readFileSync(path).length > 0, 'the first bytes');
    dropped.destroy();
    const stored = () =>
      api<UploadStatus>(`GET ${upload}`).then(
        ({ offset }) => offset || null,
        () => null,
      );
    const offset = await waitUntil(stored, 'the offset');
    await killAgent(theLab(), 'n2');
    assert.equal(await waitUntil(stored, 'the agent'), offset);
    await assert.rejects(api(`POST ${upload}/finish`), /409 the upload has only/);
    await assert.rejects(api(`PUT ${upload}?offset=0`, file), /409 the upload continues at/);
    await assert.rejects(api(`PUT ${upload}?offset=${offset}`, file), /413 the file is longer/);
    await assert.rejects(api(`GET ${upload}`, undefined, { node: 'n3' }), /410 node n3 .* start it again/);
    await api(`PUT ${upload}?offset=${offset}`, file.subarray(offset));
    const [first, second] = await Promise.all([job(`POST ${upload}/finish`), job(`POST ${upload}/finish`)]);
    assert.equal(first, second);
    const added = await image('disk');
    assert.deepEqual([added['sha256'], added['nodes']], [sha256, ['n2', 'n1']]);
  });

  test('a wrong checksum can be corrected, and a backing file is refused', async () => {
    const typo = await begin('typo', file.length, { checksum: 'a'.repeat(64) });
    await api(`PUT ${typo}?offset=0`, file);
    await assert.rejects(job(`POST ${typo}/finish`), /its checksum is/);
    await job(`POST ${typo}/finish`, { checksum: sha256 });
    const path = join(theLab().dir, 'overlay');
    execFileSync('qemu-img', ['create', '-f', 'qcow2', '-u', '-b', `${path}.base`, '-F', 'raw', path, '1M']);
    const overlay = await begin('overlay', readFileSync(path).length);
    await api(`PUT ${overlay}?offset=0`, readFileSync(path));
    await assert.rejects(job(`POST ${overlay}/finish`), /refers to other files/);
    await api(`DELETE ${overlay}`);
    assert.deepEqual(await api('GET uploads'), []);
  });

  test('the curl script of the guide works', async () => {
    const guide = readFileSync(new URL('../../docs/guide/upload.md', import.meta.url), 'utf8');
    const script = /```sh\n(.*?)```/s.exec(guide)![1]!.replace('curl', 'curl --insecure');
    writeFileSync(join(theLab().dir, 'installer.iso'), file);
    const env = { PATH: process.env['PATH'], SKEIN_URL: urls['n2'], SKEIN_TOKEN: tokens['admin'] };
    const id = execFileSync('sh', ['-c', script], { env, cwd: theLab().dir, timeout: 60_000, stdio: 'pipe' });
    await waitForJob(theLab(), 'n2', Number(id));
    assert.equal((await image('installer'))['sha256'], sha256);
  });

  test('an upload that cannot succeed is refused at the start', async () => {
    await assert.rejects(begin('../a', 1), /400 invalid image name/);
    await assert.rejects(begin('disk', 1), /400 image disk already exists/);
    await assert.rejects(begin('a', 0), /400 .*size_bytes/);
    await assert.rejects(begin('a', 1, { checksum: 'abc' }), /400 invalid checksum/);
    await assert.rejects(begin('a', 2 ** 52), /507 not enough space/);
    for (let count = 0; count < 8; count++) await begin('a', 1);
    await assert.rejects(begin('a', 1), /409 .* 8 uploads/);
  });

  test('a target and a schedule make a backup that outlives its instance', async () => {
    const location = join(theLab().dir, 'vault');
    await run('instance add -t sharedfile -s 16 -B memory=128 -o noop --no-nics web');
    await job('POST backup-targets', { name: 'vault', kind: 'local', node: 'n3', location });
    await job('PUT backup-targets/vault', { timeout: 60 });
    assert.partialDeepStrictEqual(await api('GET backup-targets/vault'), { node: 'n3', timeout: 60 });
    await job('POST backup-schedules', { name: 'monthly', target: 'vault', at: '*-*~01 02:30', all: true });
    await job('PUT backup-schedules/monthly', { keep_last: 3, timezone: 'Asia/Tokyo' });
    assert.partialDeepStrictEqual(await api('GET backup-schedules'), [{ keep_last: 3, instances: ['web'] }]);
    assert.match(await run('backup schedule list'), /last day of the month at 02:30 \(Asia\/Tokyo\)/);
    await job('POST backup-schedules/monthly/run');
    assert.partialDeepStrictEqual(await api('GET backups'), { backups: [{ removed: false }] });
    await run('instance remove -f web');
    assert.partialDeepStrictEqual(await api('GET backups'), {
      backups: [{ instance: 'web', removed: true }],
    });
    await job('DELETE backup-schedules/monthly');
    await assert.rejects(api('GET backup-schedules/monthly'), /404/);
  });

  test('a check finds another owner and a missing directory', async () => {
    const location = join(theLab().dir, 'vault');
    const check = () => api('GET backup-targets/vault/check');
    writeFileSync(join(location, '_skein-owner-other.txt'), '');
    assert.equal((await check())['other_owner'], true);
    await job('POST backup-targets/vault/take-over');
    assert.deepEqual(await check(), { error: null, other_owner: false, backups: 1, damaged: 0 });
    renameSync(location, `${location}.away`);
    assert.match(String((await check())['error']), /is missing/);
    await job('DELETE backup-targets/vault');
    assert.deepEqual(await api('GET backup-targets'), []);
  });

  test('an S3 key reaches no job', async () => {
    const target = {
      name: 's3',
      kind: 's3',
      location: `http://${theLab().nodes[0]!.address}:9/bucket`,
      timeout: 1,
    };
    const id = await api<number>('POST backup-targets', {
      ...target,
      access_key: 'skein',
      s3_key_secret: 'hunter2',
    });
    const shown = JSON.stringify(await waitForJob(theLab(), 'n2', id));
    assert.match(shown, /s3_key_secret/);
    assert.doesNotMatch(shown, /hunter2/);
  });
});
