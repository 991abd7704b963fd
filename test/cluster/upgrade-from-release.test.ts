/** A cluster of the latest release is upgraded to this checkout. Every run of CI includes this file. */
import { test } from 'node:test';
import { whyNoRelease } from './support-old-keeper.ts';
import { latest_release } from './support-upgrade.ts';
import { assertUpgradesWithBackups } from './support-upgrade-backups.ts';

test('everything is intact after an upgrade from the latest release', {
  skip: whyNoRelease(latest_release),
  timeout: 580_000,
}, async (t) => {
  await assertUpgradesWithBackups(t, latest_release);
});
