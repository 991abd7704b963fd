/** Errors advise options of the command line. Where a form has a control for one, it names that instead. */

/** The labels of the controls. The forms take them from here, so that an error always names what is shown. */
export const control_names = {
  '--allow-restart': 'Restart guests that cannot be migrated',
  '--as': 'A new, stopped instance',
  '--disk-map': 'Disk map',
  '--encryption-key-file': 'Encryption key',
  '--new-addresses': 'Use a free address',
  '--no-nics': 'Leave out the network interfaces',
  '--reboot-by manual': 'Manually',
} as const;

// The first alternative skips the options of a whole command, which the user may want to copy.
const pattern = new RegExp(`\\bskein [^;,]*|(${Object.keys(control_names).join('|')})(?![\\w-])`, 'g');

export const withControlNames = (advice: string): string =>
  advice.replace(pattern, (whole, option?: keyof typeof control_names) =>
    option ? `“${control_names[option]}”` : whole,
  );
