/**
 * Runs a burn-in on LVM, as part of `npm run test:long`. CI's test plan already has the same burn-in on DRBD,
 * and the same operations on LVM in the random walk.
 */
import { test } from 'node:test';
import { passOnUmlHosts } from '../hosts/burnin/support/uml.ts';
import { whyNoUmlHosts } from '../hosts/support/uml-hosts.ts';
import { requireNoObstacle } from './require.ts';

requireNoObstacle(await whyNoUmlHosts());

test('a burn-in passes on logical volumes and leaves nothing', (t) => passOnUmlHosts(t, 'plain'));
