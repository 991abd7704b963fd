/**
 * A cluster of the release with feature level 5, which knows only backups of format 1, is upgraded to this
 * checkout.
 */
import { test } from 'node:test';
import { whyNoRelease } from './support-old-keeper.ts';
import { level_5_release } from './support-upgrade.ts';
import { assertUpgradesWithBackups } from './support-upgrade-backups.ts';

test('everything is intact after an upgrade from the release with feature level 5', {
  skip: whyNoRelease(level_5_release),
  timeout: 580_000,
}, async (t) => {
  await assertUpgradesWithBackups(t, level_5_release);
});
