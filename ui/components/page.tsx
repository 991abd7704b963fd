/** The building blocks of a page's layout. */
import type { ComponentChildren } from 'preact';
import { useEffect } from 'preact/hooks';

interface Children {
  readonly children?: ComponentChildren;
}

interface PageProps extends Children {
  readonly title: string;
  readonly parent?: { readonly label: string; readonly href: string };
  readonly badge?: ComponentChildren;
  readonly actions?: ComponentChildren;
}

export function Page({ title, parent, badge, actions, children }: PageProps) {
  useEffect(() => {
    document.title = `${title} · Skein`;
  }, [title]);
  return (
    <div class="page">
      <div class="page-head">
        <div class="page-title">
          {parent && (
            <a class="parent" href={parent.href}>
              {parent.label}
            </a>
          )}
          <h1>{title}</h1>
          {badge}
        </div>
        {actions && <div class="row">{actions}</div>}
      </div>
      {children}
    </div>
  );
}

interface CardProps extends Children {
  readonly title?: string;
  readonly actions?: ComponentChildren;
  /** Removes the padding, for a table. */
  readonly flush?: boolean;
}

export function Card({ title, actions, flush, children }: CardProps) {
  return (
    <section class="card">
      {(title || actions) && (
        <div class="card-head">
          {title && <h2>{title}</h2>}
          {actions && <div class="row">{actions}</div>}
        </div>
      )}
      <div class={flush ? 'card-body flush' : 'card-body'}>{children}</div>
    </section>
  );
}

/** Two columns, or one on a narrow screen. `narrow` fits as many small columns as there is room for. */
export function Grid({ narrow, children }: Children & { readonly narrow?: boolean }) {
  return <div class={narrow ? 'grid narrow' : 'grid'}>{children}</div>;
}

export type Fact = readonly [label: string, value: ComponentChildren];

/** A list of labels and values. Facts whose value is null, undefined or false are left out. */
export function Facts({ items }: { readonly items: readonly Fact[] }) {
  return (
    <dl class="facts">
      {items
        .filter(([, value]) => value != null && value !== false)
        .map(([label, value]) => (
          <div key={label}>
            <dt>{label}</dt>
            <dd>{value}</dd>
          </div>
        ))}
    </dl>
  );
}

interface StatProps extends Children {
  readonly label: string;
  readonly value: ComponentChildren;
  readonly hint?: ComponentChildren;
}

/** One prominent figure in a card of its own. */
export function Stat({ label, value, hint, children }: StatProps) {
  return (
    <div class="card stat">
      <div class="muted">{label}</div>
      <div class="stat-value">{value}</div>
      {hint && <div class="muted">{hint}</div>}
      {children}
    </div>
  );
}
