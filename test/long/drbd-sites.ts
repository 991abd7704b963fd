import { test } from 'node:test';
import { whyNoDrbd } from '../hosts/support/drbd-cluster.ts';
import { switchBetweenUmlSites } from '../hosts/support/uml-sites.ts';
import { requireNoObstacle } from './require.ts';

requireNoObstacle(await whyNoDrbd());

test('a guest on DRBD switches to the other site and returns', (t) => switchBetweenUmlSites(t, 'drbd'));
