/** Reads guests from libvirt (docs/guide/import-libvirt.md). */

import type { OpenSource } from '../types.ts';
import { liveSource } from './live-source.ts';
import { savedSource } from './saved-source.ts';

export const openSource: OpenSource = ({ host, path, allowed }) =>
  path === null ? liveSource(host, allowed) : savedSource(host, path, allowed);
