/** Chooses rights as a role, or as a list of rules. */
import { type Signal, signal, useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { expandPresets, verbs_of } from '../../src/config/access/api-token.ts';
import { missingRight } from '../../src/config/access/grants.ts';
import { session } from '../api/session.ts';
import { Button } from '../components/button.tsx';
import { CheckField, SelectField, TextField } from '../components/fields.tsx';
import { type Kind, kind_labels, parseRight, roleOf, roles, type Verb, verb_labels } from './rights-text.ts';
import './settings.css';

interface Rule {
  readonly kind: Signal<string>;
  readonly verbs: ReadonlyMap<Verb, Signal<boolean>>;
  readonly name: Signal<string>;
}

const all_verbs = Object.keys(verb_labels) as Verb[];

/** Whether the user has all these rights, and may therefore grant them or manage their holder. */
export function mayGrant(rights: readonly string[]): boolean {
  const own = { rights: session.value?.rights ?? [], is_token: false };
  return missingRight(own, { rights: expandPresets(rights), is_token: false }) === null;
}

function newRule(right = 'instance:read'): Rule {
  const { kind, verbs, name } = parseRight(right);
  return {
    kind: signal(kind),
    verbs: new Map(all_verbs.map((verb) => [verb, signal(verbs.includes(verb))])),
    name: signal(name),
  };
}

const hasNames = ({ kind }: Rule): boolean => !['*', 'cluster', 'job'].includes(kind.value);
const nameOf = (rule: Rule): string => (hasNames(rule) ? rule.name.value.trim() : '');
const hasValidName = (rule: Rule): boolean => /^[\w.-]*(\*[\w.-]*)?$/.test(nameOf(rule));

function offeredVerbs(rule: Rule): readonly Verb[] {
  const kind = rule.kind.value as Kind;
  if (rule.verbs.get('*')!.value) return ['*'];
  return kind === '*' ? all_verbs : ['*', ...verbs_of[kind]];
}

const chosenVerbs = (rule: Rule): readonly Verb[] =>
  offeredVerbs(rule).filter((verb) => rule.verbs.get(verb)!.value);
const rightOf = (rule: Rule): string =>
  [rule.kind.value, chosenVerbs(rule).join(','), nameOf(rule)].filter(Boolean).join(':');

function problemOf(rule: Rule): string | null {
  if (chosenVerbs(rule).length === 0) return 'Choose at least one action.';
  return mayGrant([rightOf(rule)]) ? null : 'You cannot grant a right that you do not have.';
}

function RuleFields({
  rule,
  number,
  onRemove,
}: {
  readonly rule: Rule;
  readonly number: number;
  onRemove(): void;
}) {
  const problem = problemOf(rule);
  const is_root =
    ['*', 'cluster'].includes(rule.kind.value) &&
    chosenVerbs(rule).some((verb) => verb === '*' || verb === 'modify');
  return (
    <fieldset class="stack rule" aria-label={`Rule ${number}`}>
      <div class="rule-head">
        <SelectField label="Objects" value={rule.kind} options={Object.entries(kind_labels)} />
        {hasNames(rule) && (
          <TextField
            label="Name pattern"
            value={rule.name}
            placeholder="All (example: *.shop)"
            error={!hasValidName(rule) && 'Enter one name. It may contain one *.'}
          />
        )}
        <Button kind="quiet" small icon="close" label={`Remove rule ${number}`} onClick={onRemove} />
      </div>
      <div class="rule-verbs">
        {offeredVerbs(rule).map((verb) => (
          <CheckField key={verb} label={verb_labels[verb]} value={rule.verbs.get(verb)!} />
        ))}
      </div>
      {is_root && <div class="hint">This rule is as powerful as root on the hosts.</div>}
      {problem && <div class="hint invalid">{problem}</div>}
    </fieldset>
  );
}

function Rules({ rules }: { readonly rules: Signal<readonly Rule[]> }) {
  return (
    <>
      {rules.value.map((rule, at) => (
        <RuleFields
          key={rule}
          rule={rule}
          number={at + 1}
          onRemove={() => (rules.value = rules.value.toSpliced(at, 1))}
        />
      ))}
      <div class="row">
        <Button small icon="plus" onClick={() => (rules.value = [...rules.value, newRule()])}>
          Add a rule
        </Button>
      </div>
    </>
  );
}

const no_rights = {
  id: 'none',
  label: 'Only roles in projects',
  hint: 'This gives no rights in the cluster. Grant roles on the page of a project.',
};

/** @param allows_none also offers no rights at all */
export function useRights(
  initial?: readonly string[],
  allows_none = false,
): {
  complete: boolean;
  rights: readonly string[];
  field: ComponentChildren;
} {
  const offered = [...roles.filter(({ id }) => mayGrant([id])), ...(allows_none ? [no_rights] : [])];
  const present = initial?.length ? roleOf(initial) : no_rights;
  const choice = useSignal<string>(
    (initial ? present : offered.find((each) => each !== no_rights))?.id ?? 'custom',
  );
  const rules = useSignal<readonly Rule[]>(initial?.map(newRule) ?? [newRule()]);
  const role = offered.find(({ id }) => id === choice.value);
  const options = [...offered, { id: 'custom', label: 'Custom' }].map(
    ({ id, label }) => [id, label] as const,
  );
  const field = (
    <>
      <SelectField
        label="Role"
        value={choice}
        options={options}
        hint={role?.hint}
        param={['right', 'rights']}
      />
      {!role && <Rules rules={rules} />}
    </>
  );
  if (role) return { rights: role === no_rights ? [] : [role.id], field, complete: true };
  const valid = rules.value.every((rule) => hasValidName(rule) && problemOf(rule) === null);
  return { rights: valid ? rules.value.map(rightOf) : [], field, complete: valid && rules.value.length > 0 };
}
