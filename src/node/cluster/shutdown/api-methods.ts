/**
 * API methods that shut down this host or the whole cluster. They stream {@link ShutdownEvent}s, and need no
 * quorum.
 */

import * as z from 'zod';
import { clusterMethod } from '../../base/api/method.ts';

const seconds = z.int().min(0).max(86_400);

export const shutdown_methods = {
  'host.prepare-shutdown': clusterMethod({
    params: z.object({
      time_limit: seconds.optional(),
      shutdown_timeout: seconds.default(120),
      is_service_stopping: z.boolean().default(false),
      priority: z.int().min(-20).max(19).default(0),
      reason: z
        .array(z.tuple([z.string().max(256), z.string().max(4096), z.number()]))
        .max(64)
        .default([]),
    }),
    help: 'skein node prepare-shutdown --help',
    access: 'root',
    run: (member, request, ctx) => member.shutdown.prepare(request, ctx.event),
  }),
  'cluster.shutdown': clusterMethod({
    params: z.object({ timeout_s: seconds }),
    help: 'skein cluster shutdown --help',
    access: 'root',
    run: (member, { timeout_s }, ctx) => member.shutdown.shutDownCluster(timeout_s, ctx.event),
  }),
};
