import type { ComponentChildren } from 'preact';

export type Tone = 'ok' | 'warn' | 'bad' | 'info' | 'neutral';

export function Badge({
  tone = 'neutral',
  children,
}: {
  readonly tone?: Tone;
  readonly children: ComponentChildren;
}) {
  return <span class={`badge ${tone}`}>{children}</span>;
}

type Labels = Readonly<Record<string, readonly [string, Tone]>>;

const job_labels: Labels = {
  queued: ['Queued', 'neutral'],
  waiting: ['Waiting', 'neutral'],
  running: ['Running', 'info'],
  canceling: ['Canceling', 'warn'],
  canceled: ['Canceled', 'neutral'],
  success: ['Succeeded', 'ok'],
  error: ['Failed', 'bad'],
};

const instance_labels: Labels = {
  running: ['Running', 'ok'],
  ADMIN_down: ['Stopped', 'neutral'],
  ADMIN_offline: ['Offline', 'neutral'],
  USER_down: ['Stopped by guest', 'neutral'],
  ERROR_down: ['Down', 'bad'],
  ERROR_up: ['Still running', 'warn'],
  ERROR_wrongnode: ['On wrong node', 'bad'],
  ERROR_nodedown: ['Node down', 'bad'],
  ERROR_nodeoffline: ['Node offline', 'bad'],
};

export const instanceStatusLabel = (status: string): string => instance_labels[status]?.[0] ?? status;

export function JobBadge({ status }: { readonly status: string }) {
  const [label, tone] = job_labels[status] ?? [status, 'neutral'];
  return <Badge tone={tone}>{label}</Badge>;
}

const site_role_labels: Labels = {
  primary: ['Primary', 'ok'],
  standby: ['Standby', 'info'],
  diverged: ['Diverged', 'warn'],
};

export function SiteRoleBadge({ site_role }: { readonly site_role: string }) {
  const [label, tone] = site_role_labels[site_role] ?? [site_role, 'neutral'];
  return <Badge tone={tone}>{label}</Badge>;
}

export function InstanceBadge({
  status,
  site_role,
}: {
  readonly status: string;
  readonly site_role?: string | null | undefined;
}) {
  if (status === 'ADMIN_down' && site_role && site_role !== 'primary')
    return <SiteRoleBadge site_role={site_role} />;
  return <Badge tone={instance_labels[status]?.[1] ?? 'warn'}>{instanceStatusLabel(status)}</Badge>;
}

export function Tags({ tags }: { readonly tags: readonly string[] }) {
  return (
    <span class="tags">
      {tags.map((tag) => (
        <span class="tag" key={tag}>
          {tag}
        </span>
      ))}
    </span>
  );
}
