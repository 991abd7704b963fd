import assert from 'node:assert/strict';
import { test } from 'node:test';
import { identityText, judgeIdentity } from './bmc-identity.ts';

const host = (name, id, serials = []) => ({ uuid: name, name, machine: { id, boot_id: name }, serials });
const first = '00112233-4455-6677-8899-aabbccddeeff';
const second = '4c4c4544-0042-3510-8054-b4c04f4e3332';
const third = '9f3a1c52-7be4-4d08-a6c1-25e0d9b7f481';
const judge = (nodes, uuid, serials = [], accepted = undefined) =>
  judgeIdentity(nodes, nodes[0], { uuid, serials }, accepted).type;

test('the system UUID is recognized in the byte orders of RFC 4122, SMBIOS and IPMI', () => {
  const nodes = [host('n1', first), host('n2', second)];
  for (const uuid of [
    first.toUpperCase(),
    '33221100554477668899aabbccddeeff',
    'ffeeddccbbaa99887766554433221100',
  ]) {
    assert.equal(judge(nodes, uuid), 'confirmed');
    assert.equal(judge(nodes.toReversed(), uuid), 'other-node');
  }
});

test('a placeholder, and a value that several hosts share, prove nothing', () => {
  for (const uuid of ['', '0'.repeat(32), '00020003000400050006000700080009'])
    assert.equal(judge([host('n1', first)], uuid), 'unconfirmed');
  assert.equal(judge([host('n1', first), host('n2', first)], first), 'unconfirmed');
  assert.equal(
    judge([host('n1', '', ['Default string', '0123456789'])], third, ['0123456789']),
    'unconfirmed',
  );
  const twins = [host('n1', '', ['S290461', 'BOARD71']), host('n2', '', ['S290461', 'BOARD72'])];
  assert.equal(judge(twins, '', ['S290461']), 'unconfirmed');
  assert.equal(judge(twins, '', ['S290461', 'BOARD72']), 'other-node');
});

test('the serial numbers decide if the UUIDs do not', () => {
  const nodes = [host('n1', first, ['.4B5TN32.CN7475163K0042.']), host('n2', '', ['CZ2D1X09AB'])];
  assert.equal(judge(nodes, third, ['4B5TN32', 'CN7475163K0042']), 'confirmed');
  assert.equal(judge(nodes, '', ['CN7475163K0042']), 'confirmed');
  assert.equal(judge(nodes, '', ['CZ2D1X09AB']), 'other-node');
  assert.equal(judge(nodes, '', ['MXQ81207FD']), 'differs');
  assert.equal(judge([host('n1', '10000000c3a94f72')], '', ['10000000C3A94F72']), 'confirmed');
});

test('the administrator can accept an unknown machine, but not the host of another node', () => {
  const nodes = [host('n1', first), host('n2', second)];
  const accept = (uuid) => identityText({ uuid, serials: [] });
  assert.equal(judge(nodes, third), 'differs');
  assert.equal(judge(nodes, third, [], accept(third)), 'unconfirmed');
  assert.equal(judge(nodes, third.replace('9f', '8e'), [], accept(third)), 'differs');
  assert.equal(judge(nodes, second, [], accept(second)), 'other-node');
});

test('the serial number of a shared chassis does not outweigh a UUID that differs', () => {
  const nodes = [host('n1', first, ['S290461', 'BOARD71'])];
  assert.equal(judge(nodes, third, ['S290461', 'BOARD72']), 'differs');
  assert.equal(judge(nodes, third, ['S290461']), 'differs');
});
