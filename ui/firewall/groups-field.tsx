import type { Signal } from '@preact/signals';
import { query } from '../api/client.ts';
import { jobSucceeded } from '../api/events.ts';
import { useResource } from '../api/resource.ts';
import type { Owned } from '../api/session.ts';
import { NamesField } from '../components/names-field.tsx';

interface Props {
  readonly value: Signal<readonly string[]>;
  readonly hint: string;
  readonly project?: string | null;
}

/** Chooses among the shared security groups and those of the project. */
export function GroupsField({ value, hint, project = null }: Props) {
  const all = useResource('security group names', () => query<Owned>('firewall', ['name', 'project']), {
    on: (event) => jobSucceeded(event, /^OP_FIREWALL_/),
  });
  const data = all.data?.filter((group) => !group.project || group.project === project);
  return <NamesField label="Security groups" value={value} offered={{ ...all, data }} hint={hint} />;
}
