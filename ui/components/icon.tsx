/** Line icons on a 24 by 24 grid. They are decoration, so the control around them supplies the label. */

const circle = 'M3 12a9 9 0 1 0 18 0 9 9 0 1 0-18 0';
const paths = {
  overview: 'M4 4h7v9H4zM15 4h5v5h-5zM15 13h5v7h-5zM4 17h7v3H4z',
  instance: 'M12 3l8 4.5v9L12 21l-8-4.5v-9zM4 7.5l8 4.5 8-4.5M12 12v9',
  project: 'M3 5h6l2 3h10v11H3z',
  node: 'M4 4h16v6H4zM4 14h16v6H4zM8 7h.01M8 17h.01',
  storage: 'M5 6a7 3 0 1 0 14 0A7 3 0 1 0 5 6v12a7 3 0 0 0 14 0V6M5 12a7 3 0 0 0 14 0',
  device: 'M3 4v16M3 7h18v9H3M8 16v3h8v-3M14 11.5a2 2 0 1 0 4 0 2 2 0 1 0-4 0',
  network: 'M9 3h6v5H9zM3 16h6v5H3zM15 16h6v5h-6zM12 8v4M6 16v-4h12v4',
  shield: 'M12 3l8 3v6c0 4-3 7.5-8 9-5-1.5-8-5-8-9V6z',
  image: `${circle}M10 12a2 2 0 1 0 4 0 2 2 0 1 0-4 0`,
  site: 'M2 20V8l3.5-3L9 8v12zM15 20V8l3.5-3L22 8v12zM9 14h6',
  backup: 'M3 4h18v5H3zM5 9v11h14V9M10 13h4',
  job: 'M4 6l1.5 1.5L8 5M4 13l1.5 1.5L8 12M12 6h8M12 13h8M12 19h8M5 19h2',
  plan: 'M4 7h13l-3-3M20 17H7l3 3M17 7l-3 3M7 17l3-3',
  clock: `${circle}M12 7v5l3 2`,
  settings: 'M4 7h9M17 7h3M4 17h3M11 17h9M13 7a2 2 0 1 0 4 0 2 2 0 1 0-4 0M7 17a2 2 0 1 0 4 0 2 2 0 1 0-4 0',
  user: 'M8 8a4 4 0 1 0 8 0 4 4 0 1 0-8 0M5 21a7 6 0 0 1 14 0',
  logout: 'M10 4H5v16h5M10 12h10l-4-4M20 12l-4 4',
  sun: 'M8 12a4 4 0 1 0 8 0 4 4 0 1 0-8 0M12 2v2M12 20v2M2 12h2M20 12h2M5 5l1.5 1.5M19 19l-1.5-1.5M5 19l1.5-1.5M19 5l-1.5 1.5',
  moon: 'M20 14A8.5 8.5 0 1 1 10 4a7 7 0 0 0 10 10z',
  search: 'M4 11a7 7 0 1 0 14 0 7 7 0 1 0-14 0M16 16l5 5',
  menu: 'M4 6h16M4 12h16M4 18h16',
  close: 'M6 6l12 12M18 6L6 18',
  check: 'M5 13l4 4L19 7',
  copy: 'M9 9h11v11H9zM5 15H4V4h11v1',
  plus: 'M12 5v14M5 12h14',
  play: 'M7 4l13 8-13 8z',
  power: 'M12 3v8M7 6a8 8 0 1 0 10 0',
  refresh: 'M20 4v5h-5M20 9a8.5 8.5 0 1 0 .3 5',
  console: 'M3 4h18v16H3zM7 9l3 3-3 3M13 15h4',
  down: 'M6 9l6 6 6-6',
  up: 'M6 15l6-6 6 6',
  warning: 'M12 4l9.5 16h-19zM12 10v4M12 17h.01',
  info: `${circle}M12 11v5M12 8h.01`,
} as const;

export type IconName = keyof typeof paths;

export function Icon({ name }: { readonly name: IconName }) {
  return (
    <svg class="icon" viewBox="0 0 24 24" aria-hidden="true">
      <path d={paths[name]} />
    </svg>
  );
}

export function Logo() {
  return (
    <svg class="logo" viewBox="0 0 32 32" aria-hidden="true">
      <rect width="32" height="32" rx="8" />
      <path d="m7 12 5 4-5 4m12-13 6 4-6 4m0 2 6 4-6 4" />
    </svg>
  );
}
