/** The fields that choose a project or a role in other forms. */
import { type Signal, useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import type { Role } from '../../src/config/projects/project-schemas.ts';
import { may, projectsWith } from '../api/session.ts';
import { type Option, SelectField } from '../components/fields.tsx';
import { search_params } from '../shell/router.ts';
import { useProjectNames } from './data.ts';

export const role_labels: Readonly<Record<Role, string>> = {
  viewer: 'Viewer',
  operator: 'Operator',
  admin: 'Project administrator',
};

const role_hints: Readonly<Record<string, string>> = {
  viewer: 'This role sees the project, and can change nothing.',
  operator: 'This role manages the instances of the project, with their consoles, snapshots and backups.',
  admin:
    'This role manages the instances, images, security groups, backup schedules, tokens and members of the project.',
};

export const RoleField = ({
  value,
  with_admin = true,
}: {
  readonly value: Signal<string>;
  readonly with_admin?: boolean;
}) => (
  <SelectField
    label="Role"
    value={value}
    options={Object.entries(role_labels).filter(([role]) => with_admin || role !== 'admin')}
    hint={role_hints[value.value]}
  />
);

export const no_project: Option = ['', 'No project'];

export interface ProjectChoice {
  /** Empty for no project. */
  readonly project: string;
  /** It shows nothing if there is no project to choose. */
  readonly field: ComponentChildren;
}

/**
 * Chooses the project of a new object.
 * @param needed the role with which a member can create it
 * @param is_optional whether the user can also create it outside of projects
 */
export function useProjectChoice(needed: Role, is_optional = may('cluster', 'modify')): ProjectChoice {
  const [all, own, is_admin] = [useProjectNames(), projectsWith(needed), may('cluster', 'modify')];
  const linked = search_params.value.get('project') ?? '';
  const fallback = is_optional ? '' : (own[0] ?? '');
  const value = useSignal(is_admin || own.includes(linked) ? linked : fallback);
  const names = is_admin ? all : own;
  const field = names.length > 0 && (
    <SelectField label="Project" value={value} options={is_optional ? [no_project, ...names] : names} />
  );
  return { project: value.value, field };
}
