import { useSignal } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import { Icon } from './icon.tsx';

export interface MenuItem {
  readonly label: string;
  readonly danger?: boolean;
  onClick(): void;
}

/** A button that reveals more actions. Items that are false are left out, and an empty menu is not shown. */
export function Menu({
  label,
  items,
}: {
  readonly label: string;
  readonly items: readonly (MenuItem | false)[];
}) {
  const open = useSignal(false);
  const root = useRef<HTMLDivElement>(null);
  const close = () => {
    open.value = false;
    root.current?.querySelector('button')?.focus();
  };
  useEffect(() => {
    if (!open.value) return undefined;
    const closed = new AbortController();
    const leave = ({ target }: Event) => (open.value = root.current?.contains(target as Node) ?? false);
    addEventListener('pointerdown', leave, closed);
    addEventListener('focusin', leave, closed);
    addEventListener('keydown', ({ key }) => key === 'Escape' && close(), closed);
    return () => closed.abort();
  }, [open.value]);
  const shown = items.filter((item) => item !== false);
  if (shown.length === 0) return null;
  const near_left_edge = open.value && root.current!.getBoundingClientRect().right < 220;
  return (
    <div class="menu" ref={root}>
      <button
        type="button"
        class="button"
        aria-expanded={open.value}
        onClick={() => (open.value = !open.value)}
      >
        {label}
        <Icon name="down" />
      </button>
      <div class={near_left_edge ? 'menu-items from-left' : 'menu-items'} hidden={!open.value}>
        {shown.map((item) => (
          <button
            key={item.label}
            type="button"
            class={item.danger ? 'danger' : ''}
            onClick={() => {
              close();
              item.onClick();
            }}
          >
            {item.label}
          </button>
        ))}
      </div>
    </div>
  );
}
