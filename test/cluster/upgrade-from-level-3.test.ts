/**
 * A cluster of the release with feature level 3, whose backups have no checksums, is upgraded to this
 * checkout.
 */
import { test } from 'node:test';
import { whyNoRelease } from './support-old-keeper.ts';
import { level_3_release } from './support-upgrade.ts';
import { assertUpgradesWithBackups } from './support-upgrade-backups.ts';

test('everything is intact after an upgrade from the release with feature level 3', {
  skip: whyNoRelease(level_3_release),
  timeout: 580_000,
}, async (t) => {
  await assertUpgradesWithBackups(t, level_3_release);
});
