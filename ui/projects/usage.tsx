/** What a project uses of its quota. */
import { Meter } from '../components/meter.tsx';
import { type Fact, Facts } from '../components/page.tsx';
import { mib } from '../format.ts';
import { quota_resources } from './actions.ts';
import { type Project, useProjects } from './data.ts';

export function usageOf(
  { usage, quota }: Project,
  { key, label, is_size }: (typeof quota_resources)[number],
) {
  return usageMeter(label, usage[key], quota[key], is_size ? mib : String);
}

function usageMeter(
  label: string,
  used: number,
  limit: number | undefined,
  format: (value: number) => string,
) {
  if (limit === undefined)
    return (
      <span>
        {format(used)} <span class="muted">(no limit)</span>
      </span>
    );
  return <Meter label={label} value={used} max={limit} text={`${format(used)} of ${format(limit)}`} />;
}

const poolFacts = ({ pools, pool_usage }: Project): readonly Fact[] =>
  Object.entries(pools ?? {}).map(([name, limit]) => [
    `Pool ${name}`,
    usageMeter(`Pool ${name}`, pool_usage?.[name] ?? 0, limit ?? undefined, mib),
  ]);

/** An instance keeps its devices when the grant of their pool is revoked. */
const deviceFacts = ({ device_pools, device_usage }: Project): readonly Fact[] => {
  const limits = new Map(Object.entries(device_pools ?? {}));
  const usage = new Map(Object.entries(device_usage ?? {}));
  return [...new Set([...limits.keys(), ...usage.keys()])].map((name) => {
    const [label, used] = [`Devices of ${name}`, usage.get(name) ?? 0];
    return [
      label,
      limits.has(name)
        ? usageMeter(label, used, limits.get(name) ?? undefined, String)
        : `${used} (not granted)`,
    ];
  });
};

export const UsageFacts = ({ project }: { readonly project: Project }) => (
  <Facts
    items={[
      ...quota_resources.map((resource): Fact => [resource.label, usageOf(project, resource)]),
      ...poolFacts(project),
      ...deviceFacts(project),
    ]}
  />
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
