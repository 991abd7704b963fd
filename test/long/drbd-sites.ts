import { test } from 'node:test';
import { whyNoDrbd } from '../hosts/support/drbd-cluster.ts';
import { switchBetweenUmlSites } from '../hosts/support/uml-sites.ts';

test('a guest on DRBD switches to the other site and returns', { skip: await whyNoDrbd() }, (t) =>
  switchBetweenUmlSites(t, 'drbd'),
);
