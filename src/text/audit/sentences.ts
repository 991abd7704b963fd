/** Describes the actions of the audit trail as English sentences. */
import { redacted } from '../redact.ts';
import type { Action, ValueChange } from './actions.ts';
import { fillPhrase, listText, objectParams, phraseOf } from './fill-phrase.ts';

const irregular: ReadonlyMap<string, string> = new Map(
  Object.entries({
    grow: 'grew',
    log: 'logged',
    make: 'made',
    read: 'read',
    run: 'ran',
    send: 'sent',
    set: 'set',
    shut: 'shut',
    stop: 'stopped',
    submit: 'submitted',
    take: 'took',
    transfer: 'transferred',
  }),
);

const inPast = (phrase: string): string =>
  phrase.replace(
    /^\S+/,
    (verb) => irregular.get(verb) ?? `${verb.replace(/e$/, '').replace(/(?<![aeou])y$/, 'i')}ed`,
  );

const failures: ReadonlyMap<string, string> = new Map(
  Object.entries({
    error: 'the job failed',
    canceled: 'the job was canceled',
    forbidden: 'was not allowed to',
    unauthorized: 'the credentials were not accepted',
    invalid: 'the request was invalid',
    'not-found': 'it was not found',
    exists: 'it already existed',
    refused: 'was refused',
    'rate-limited': 'had made too many requests',
    'no-effect': 'it had no effect',
  }),
);

function actorText({ user, kind, address }: Action): string {
  if (user === '') return kind === 'job' && address === '' ? 'The cluster' : 'Someone';
  const [, sort = '', name = ''] = /^(\S*) ?(.*)$/s.exec(user)!;
  if (sort === 'cluster') return name === '' ? 'The cluster' : `The cluster (${name})`;
  if (sort === 'file') return `User ${name} of the users file`;
  return sort === 'local' ? `Local user ${name}` : user[0]!.toUpperCase() + user.slice(1);
}

/**
 * Builds a summary for a record that has none. It is unknown which object belongs in which slot of the
 * phrase, unless there is only one.
 */
function guessedSummary({ action, objects, details, job }: Action): readonly string[] {
  const known: Readonly<Record<string, string | undefined>> = { ...details, job: job?.toString() };
  const names = action.split(',');
  return names.map((name, at) => {
    const phrase = phraseOf(name, (param) => known[param]);
    const params = objectParams(phrase ?? '');
    const fits =
      params.length === 1 && objects.length === 1 && !details['parameters']?.split(' ').includes(params[0]!);
    const text = phrase
      ? fillPhrase(phrase, (param) => (fits && param === params[0] ? objects : [known[param] ?? []].flat()))
      : `call ${name}`;
    return fits || objects.length === 0 || at < names.length - 1 ? text : `${text} (${listText(objects)})`;
  });
}

export function sentenceOf(action: Action): string {
  const { result, count, details, summary = guessedSummary(action) } = action;
  const actor = actorText(action);
  const times = count > 1 ? ` ${count} times` : '';
  const is_dry = details['dry_run']?.includes('true');
  const intent = `${listText(summary)}${times}${is_dry ? ' as a dry run' : ''}`;
  if (result === 'success' && !is_dry) return `${actor} ${listText(summary.map(inPast))}${times}.`;
  if (['success', 'submitted', 'requested'].includes(result)) return `${actor} asked to ${intent}.`;
  return `${actor} tried to ${intent}, but ${failures.get(result) ?? `the outcome is unknown (${result})`}.`;
}

export function changeText({ name, old, new: value }: ValueChange): string {
  if (old === redacted && value === redacted) return `${name}: changed (the values are not recorded)`;
  return `${name}: ${old ?? '(none)'} → ${value ?? '(none)'}`;
}
