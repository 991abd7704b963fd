/** Maps each call that a paired cluster (site) can make, as defined in protocol.ts, to its handler. */

import { answerCompare } from './compare/exchange-needs.ts';
import { exchange } from './exchange.ts';
import { check, obstacles, outOfSync } from './obstacles.ts';
import { answerStatus } from './status/survey.ts';
import { file_handlers } from './transfer/file-handlers.ts';
import { transfer_handlers } from './transfer/transfer-handlers.ts';
import type { SiteHandlers } from './types.ts';
import { expectingSwitch, verifyStandbys } from './verify-standbys.ts';

export const site_handlers: SiteHandlers = {
  status: answerStatus,
  compare: answerCompare,
  exchange,
  check: expectingSwitch<'check'>(check),
  obstacles: expectingSwitch<'obstacles'>(obstacles),
  verify: verifyStandbys,
  'out-of-sync': outOfSync,
  ...transfer_handlers,
  ...file_handlers,
};
