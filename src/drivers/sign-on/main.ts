/**
 * The process that talks to an identity provider. It reads questions from standard input, and prints their
 * answers.
 */
import { json } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { askDirectory } from './ldap.ts';
import { askOpenId } from './oidc.ts';
import {
  type Answer,
  type NoteStep,
  type Provider,
  provider_timeout_ms,
  type Question,
  reasonOf,
  type Step,
} from './types.ts';

/** For an unknown CA, Node suggests one of its own options, which an administrator cannot use here. */
const withOwnAdvice = (reason: string): string =>
  reason.replace(/;[^;]*--use-system-ca/, '; give the realm its CA with --ca-file');

async function answer({ settings, ...rest }: Provider, question: Question): Promise<Answer> {
  const steps: Step[] = [];
  const note: NoteStep = (name, detail) => void steps.push({ name, detail });
  const asked =
    settings.type === 'ldap'
      ? askDirectory({ settings, ...rest }, question, note)
      : askOpenId({ settings, ...rest }, question, note);
  const result = await Promise.race([
    asked.catch((error): Answer => ({ type: 'failed', reason: withOwnAdvice(reasonOf(error)) })),
    delay<Answer>(provider_timeout_ms, {
      type: 'failed',
      reason: `there was no answer within ${provider_timeout_ms / 1000} s`,
    }),
  ]);
  return rest.reports_steps ? { ...result, steps } : result;
}

async function main(): Promise<void> {
  const { provider, questions } = (await json(process.stdin)) as {
    provider: Provider;
    questions: Question[];
  };
  const answers = await Promise.all(questions.map((question) => answer(provider, question)));
  process.stdout.write(JSON.stringify(answers), () => process.exit(0));
}

void main();
