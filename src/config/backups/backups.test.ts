import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkTargetLocation, duplicatesOf, hasBucketInHost } from './backups.ts';

test('both address styles of S3 name the same location', () => {
  const place = (location: string) => ({ name: location, kind: 's3', location, node: null }) as const;
  const all = ['https://s3.test/vault', 'https://s3.test/vault/a'].map(place);
  assert.deepEqual(duplicatesOf(place('https://vault.s3.test:443'), all), ['https://s3.test/vault']);
  assert.deepEqual(duplicatesOf(place('https://vault.s3.test//a'), all), ['https://s3.test/vault/a']);
  assert.equal(hasBucketInHost('https://vault.s3.test/abc'), false);
  for (const url of ['https://s3.test', 'http://192.0.2.1', 'http://minio:9000', 'https://vault.s3.test//..'])
    assert.match(checkTargetLocation('s3', url) ?? '', /invalid S3 URL/, url);
});
