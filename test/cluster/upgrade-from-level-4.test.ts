/** A cluster of the release with feature level 4 is upgraded to this checkout. */
import { test } from 'node:test';
import { whyNoRelease } from './support-old-keeper.ts';
import { assertUpgrades, level_4_release, withReleasedLab } from './support-upgrade.ts';

test('everything is intact after an upgrade from the release with feature level 4', {
  skip: whyNoRelease(level_4_release),
  timeout: 580_000,
}, async (t) => {
  await assertUpgrades(await withReleasedLab(t, level_4_release));
});
