/** A cluster of the release with feature level 4 is upgraded to this checkout. */
import { test } from 'node:test';
import { whyNoRelease } from './support-old-keeper.ts';
import { assertUpgrades, latest_release, withReleasedLab } from './support-upgrade.ts';

test('everything is intact after an upgrade from the release with feature level 4', {
  skip: whyNoRelease(latest_release),
  timeout: 580_000,
}, async (t) => {
  await assertUpgrades(await withReleasedLab(t, latest_release));
});
