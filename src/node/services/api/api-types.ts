/**
 * The agent's local API: JSON lines over a unix socket (mode 0600). A request is `{id, method, params}`; the
 * answer is `{id, result}` or `{id, error}`; a streaming method sends `{id, event}` lines until its
 * `{id, result}`. The CLI is its first user; names of fields are Ganeti's where Ganeti has the thing.
 */

import type { Input } from '../../base/api/method.ts';
import type { api_methods } from './api-methods.ts';

export type { BridgeResult } from '../../../ops/host-problems.ts';
export type { ConsoleData } from '../../../ops/opcodes/instance/console-data.ts';
export type { ProtectionCause } from '../../cluster/ha/protection.ts';
export type { ShutdownEvent } from '../../cluster/shutdown/host-shutdown.ts';
export type { Readiness, ReadinessCheck } from '../health/readiness/readiness-types.ts';
export type { InstanceUsage, NodeUsage, Usage } from '../monitor/usage-types.ts';
export type { QueryKind } from '../query/fields/index.ts';
export type { Cell, FieldDefinition, FieldKind } from '../query/types.ts';
export type { FailoverReport, StoragePoolRow, WhatIf } from './plan-types.ts';
export type { ProtectPlan, ProtectStep, ProtectVerdict } from './protect/protect-types.ts';

type Declared = typeof api_methods;

export type ApiMethods = {
  [M in keyof Declared]: {
    params: Input<Declared[M]['params']>;
    result: Awaited<ReturnType<Declared[M]['run']>>;
  };
};

export type ClusterInitParams = ApiMethods['cluster.init']['params'];
export type { Problem } from '../health/health-types.ts';
