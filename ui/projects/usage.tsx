/** What a project uses of its quota. */
import { Meter } from '../components/meter.tsx';
import { Facts } from '../components/page.tsx';
import { mib } from '../format.ts';
import { quota_resources } from './actions.ts';
import { type Project, useProjects } from './data.ts';

export function usageOf(
  { usage, quota }: Project,
  { key, label, is_size }: (typeof quota_resources)[number],
) {
  const format = is_size ? mib : String;
  const [used, limit] = [usage[key], quota[key]];
  if (limit === undefined)
    return (
      <span>
        {format(used)} <span class="muted">(no limit)</span>
      </span>
    );
  return <Meter label={label} value={used} max={limit} text={`${format(used)} of ${format(limit)}`} />;
}

export const UsageFacts = ({ project }: { readonly project: Project }) => (
  <Facts items={quota_resources.map((resource) => [resource.label, usageOf(project, resource)])} />
);

/** Shows a project's usage in the form that creates an instance. */
export function PresentUsage({ name }: { readonly name: string }) {
  const project = useProjects().data?.find((each) => each.name === name);
  if (!project) return null;
  return (
    <>
      <strong>Present usage of {name}</strong>
      <UsageFacts project={project} />
    </>
  );
}
