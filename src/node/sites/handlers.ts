/** The handler of each call in protocol.ts. */

import type { SiteHandlers } from './types.ts';

export const site_handlers: Partial<SiteHandlers> = {};
