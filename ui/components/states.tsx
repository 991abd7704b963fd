/** What is shown instead of data: the loading, empty and error states. */
import type { ComponentChildren } from 'preact';
import { hasReason } from '../../src/errors/error-info.ts';
import { ApiError } from '../api/client.ts';
import type { Resource } from '../api/resource.ts';
import type { Tone } from './badge.tsx';
import { Button } from './button.tsx';
import { Icon } from './icon.tsx';

export function Spinner({ label = 'Loading…' }: { readonly label?: string }) {
  return (
    <div class="loading" role="status">
      <span class="spinner" />
      {label}
    </div>
  );
}

export function Empty({
  title,
  children,
}: {
  readonly title: string;
  readonly children?: ComponentChildren;
}) {
  return (
    <div class="empty">
      <strong>{title}</strong>
      {children && <div>{children}</div>}
    </div>
  );
}

export function Notice({
  tone = 'info',
  children,
}: {
  readonly tone?: Tone;
  readonly children: ComponentChildren;
}) {
  const urgent = tone === 'bad' || tone === 'warn';
  return (
    <div class={`notice ${tone}`} role={tone === 'bad' ? 'alert' : 'status'}>
      <Icon name={urgent ? 'warning' : tone === 'ok' ? 'check' : 'info'} />
      <div>{children}</div>
    </div>
  );
}

/** A link to the manual. It opens in another tab, so that a form or a dialog keeps its state. */
export function ManualLink({
  page = '',
  children,
}: {
  readonly page?: string;
  readonly children: ComponentChildren;
}) {
  return (
    <a href={`/ui/manual/${page}`} target="_blank" rel="noopener">
      {children}
    </a>
  );
}

/**
 * Shows the error of a read or a login. Only the runbook for a lost quorum can apply, so the table of
 * runbooks is not needed.
 */
export function RequestError({ error }: { readonly error: Error }) {
  return (
    <>
      <div>{error.message}</div>
      {hasReason(error, 'no-quorum') && (
        <ManualLink page="runbooks/quorum-lost.html">Runbook: Quorum is lost</ManualLink>
      )}
    </>
  );
}

function LoadError({ resource: { error, data, reload } }: { readonly resource: Resource<unknown> }) {
  if (error instanceof ApiError && error.temporary)
    return (
      <Notice tone="warn">
        {data === undefined ? 'This cannot be loaded at the moment.' : 'This may be out of date.'} Trying
        again…
        <RequestError error={error} />
      </Notice>
    );
  if (error instanceof ApiError && error.status === 403)
    return <Empty title="You do not have the right to see this">{error.message}</Empty>;
  return (
    <Notice tone="bad">
      This could not be loaded: {error?.message}{' '}
      <Button small onClick={reload}>
        Try again
      </Button>
    </Notice>
  );
}

interface LoadedProps<T> {
  readonly resource: Resource<T>;
  readonly children: (data: T) => ComponentChildren;
}

/** Renders its children once the resource has data. An error appears above the last data. */
export function Loaded<T>({ resource, children }: LoadedProps<T>) {
  const { data, error } = resource;
  return (
    <>
      {error && <LoadError resource={resource} />}
      {data === undefined ? !error && <Spinner /> : children(data)}
    </>
  );
}
