/**
 * Part of `npm run test:long`. The plan has the same burn-in on DRBD, and the same operations on LVM in the
 * walk.
 */
import { test } from 'node:test';
import { passOnUmlHosts } from '../hosts/burnin/support/uml.ts';
import { whyNoUmlHosts } from '../hosts/support/uml-hosts.ts';

const skip = await whyNoUmlHosts();

test('a burn-in passes on logical volumes and leaves nothing', { skip }, (t) => passOnUmlHosts(t, 'plain'));
