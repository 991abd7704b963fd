/**
 * Writes the Terraform provider to dist/terraform in the layout of a filesystem mirror. A copy of that
 * directory works anywhere.
 */
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { putWhole } from './put-whole.mjs';

/** All platforms get the same files, so one lock file is valid for all of them. */
const platforms = ['linux_amd64', 'linux_arm64', 'darwin_amd64', 'darwin_arm64'];
const launcher = 'terraform-provider-skein';

export function putProvider(root, bundle) {
  const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  // Terraform selects a prerelease such as 0.3.0-dev only if the configuration names exactly that version.
  const [release] = version.split('-');
  for (const platform of platforms) {
    const dir = join(root, 'dist/terraform/skein.internal/skein/skein', release, platform);
    mkdirSync(dir, { recursive: true });
    putWhole(join(dir, 'provider.cjs'), bundle);
    putWhole(join(dir, launcher), readFileSync(join(root, 'terraform', launcher)), 0o755);
  }
}
