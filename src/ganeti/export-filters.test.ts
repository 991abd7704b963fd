import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  groupAdd,
  guestAdd,
  level4With,
  networkAdd,
  nic,
  overlayAdd,
} from '../config/testing/guest-networks.ts';
import { exportDocument } from './export-document.ts';

test('an export to Ganeti leaves out filters and private networks, and says so', () => {
  const state = level4With(
    groupAdd('web'),
    overlayAdd('inner'),
    networkAdd('lan', { dhcp: true }),
    guestAdd('a', nic({ firewall: 'web' }), nic({}, 'inner')),
  );
  const present = {
    cluster: state.list('cluster')[0]!,
    groups: state.list('groups'),
    nodes: state.list('nodes'),
    instances: state.list('instances'),
    networks: state.list('networks'),
    disks: [],
    filters: [],
  };
  const { document, notes } = exportDocument(present, '3.0', null);
  assert.doesNotMatch(JSON.stringify(document), /firewall|overlay|inner|dhcp/);
  for (const note of [/security groups and source checks/, /no private networks/, /lacks them: dhcp/])
    assert.match(JSON.stringify(notes), note);
});
