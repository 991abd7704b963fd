/**
 * Computes the version of a build. A release has the version in package.json. Between releases, package.json
 * has the next version with `-dev`, and a build appends the time of its commit. Each build then sorts after
 * earlier builds and before the release.
 */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';

/**
 * Returns the time of the last commit, or '' without git. A commit count would not work in a shallow clone.
 */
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
