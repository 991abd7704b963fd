/**
 * The version of a build. A release has the version in package.json. Between releases that is the next
 * version with `-dev`, and a build adds the time of its commit, so that each sorts after the builds before it
 * and before the release.
 */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';

/** The time is used because a shallow clone cannot count its commits. */
function commitTime(root) {
  const { status, stdout } = spawnSync(
    'git',
    ['log', '-1', '--format=%cd', '--date=format-local:%Y%m%d%H%M%S'],
    {
      cwd: root,
      env: { ...process.env, TZ: 'UTC' },
      encoding: 'utf8',
      timeout: 60_000,
    },
  );
  return status === 0 ? stdout.trim() : '';
}

export function buildVersion(root) {
  const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  const time = version.endsWith('-dev') ? commitTime(root) : '';
  return time === '' ? version : `${version}.${time}`;
}

/** dpkg sorts `1.0-dev` after `1.0`, and `1.0~dev` before it. */
export function debianVersion(version) {
  return version.replace('-', '~');
}
