import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { test } from 'node:test';
import { checksumFor } from './checksum.ts';

const printed = (command: string): string => execFileSync('sh', ['-c', command], { encoding: 'utf8' });
const of = (algorithm: string): string => `${algorithm}:${hash(algorithm, '')}`;
const hex = hash('sha256', '');

test('a checksum is read as tools print it and as vendors publish it', () => {
  for (const [tool, algorithm] of Object.entries({
    md5sum: 'md5',
    'sha1sum -b': 'sha1',
    'sha512sum --tag': 'sha512',
    'b2sum --tag': 'blake2b512',
    'openssl sha256': 'sha256',
    'openssl sha384 -c': 'sha384',
    'openssl sha3-256': 'sha3-256',
  })) {
    assert.equal(checksumFor(printed(`${tool} /dev/null`), '/renamed'), of(algorithm), tool);
    assert.equal(checksumFor(of(algorithm), '/a'), of(algorithm));
  }
  for (const text of [
    `\ufeff${hex}\r\n`,
    `SHA-256: ${hex}`,
    `a.img: ${hex}`,
    `sha256-${hash('sha256', '', 'base64')}`,
    `Algorithm Hash Path\r\nSHA256   ${hex.toUpperCase()}   C:\\a.img`,
    `SHA256 hash of a.img:\r\n${hex.replace(/../g, '$& ')}\r\n`,
  ])
    assert.equal(checksumFor(text, '/a'), of('sha256'), text);
  for (const text of ['', hex.slice(1), `sha512:${hex}`, `sha256:${hex.slice(32)}`])
    assert.throws(() => checksumFor(text, '/a'), /no complete checksum/, text);
});

test('the name of the image chooses from a list', () => {
  const list = `# sums\n${'0'.repeat(64)} *b.img\n${'1'.repeat(32)}  a 1.img\n${hex}  ./a 1.img\n`;
  assert.equal(checksumFor(list, 'https://example.org/a%201.img?key=x/y'), of('sha256'));
  assert.throws(() => checksumFor(list, '/c.img'), /but not "c.img"/);
  assert.throws(() => checksumFor(`${list}${hex}  old/b.img`, '/b.img'), /different checksums/);
});
