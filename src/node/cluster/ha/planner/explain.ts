/** Puts a plan into words for `instance why`. Pure. */

import { attemptKey } from '../../../../config/ha/repair-attempts.ts';
import { jobSummary } from '../../../base/api/job-summary.ts';
import { durationText } from '../duration-text.ts';
import { symptomsOf } from './diagnose.ts';
import { type Plan, planRepair } from './plan-repair.ts';
import type { Step, Subject } from './symptom.ts';

export const step_texts: Readonly<Record<Step, string>> = {
  'fix-in-place': 'a correction on its node',
  migrate: 'a migration',
  restart: 'a restart on its node',
  'restart-elsewhere': 'a restart on another node',
  'replace-replica': 'a new secondary replica',
  reinstall: 'a reinstallation',
};

function nextText(plan: Plan): string {
  switch (plan.type) {
    case 'act':
      return `the next step is ${step_texts[plan.remedy.step]}, when it is this instance's turn`;
    case 'wait':
      return `the next step is ${step_texts[plan.remedy.step]} in ${durationText(Math.max(1000, plan.wait_ms))}`;
    case 'stop-job':
      return `job ${plan.job.id} is being canceled for ${step_texts[plan.remedy.step]}`;
    case 'await-job':
      return `job ${plan.job.id} (${jobSummary(plan.job)}) has to end first`;
    case 'none':
      return 'automatic repair can do nothing at present';
  }
}

/** Returns the lines about the instance's pending repair. There are none if it has no symptom. */
export function explainRepair(subject: Subject): readonly string[] {
  const plan = planRepair(subject, symptomsOf(subject));
  if (plan === null) return [];
  const attempt = subject.world.attempts.get(attemptKey(subject.instance.uuid, plan.symptom.cause));
  const parts = [
    `pending repair: ${plan.symptom.text}`,
    ...(attempt?.state === 'failed' ? [`attempt ${attempt.count} (job ${attempt.job}) did not help`] : []),
    plan.type === 'await-job' && plan.job.id === attempt?.job
      ? `attempt ${attempt.count} (job ${attempt.job}) is under way`
      : nextText(plan),
  ];
  return [parts.join('; '), ...(plan.type === 'none' && plan.hindrance ? [plan.hindrance.text] : [])];
}
