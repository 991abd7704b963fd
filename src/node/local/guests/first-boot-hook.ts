/**
 * The boot hook that lets a guest resume a first boot that a power cut has interrupted.
 *
 * cloud-init records a step as done before it performs the step, and syncs nothing. After a power cut, these
 * records survive while the network settings, host keys and authorized keys are empty files, and cloud-init
 * does not write them again. The hook keeps the file `skein-unfinished` in the instance's directory, which
 * lists the steps whose results are on the disk. The file is removed before the final stage, so the user's
 * scripts never run twice, even if they reboot the guest. A guest that has records but no such file is left
 * alone.
 *
 * A boot hook runs at every boot, before cloud-init's modules. Unlike `bootcmd`, it is not replaced by a key
 * in the user data.
 */
export const first_boot_hook = `#!/bin/sh
# Added by Skein. Resumes a first boot that was interrupted by a power cut.
dir=\${0%/*/*}
data=\${dir%/*/*}/data
unfinished=$dir/skein-unfinished

case $1 in
  checkpoint)
    ls "$dir/sem" >"$unfinished.new" && sync && mv "$unfinished.new" "$unfinished" && sync
    exit ;;
  finish)
    sync; rm -f "$unfinished"; sync
    exit ;;
esac

if [ -e "$unfinished" ]; then
  for step in "$dir"/sem/config_*; do
    grep -qxF "\${step##*/}" "$unfinished" || rm -f "$step"
  done
  for key in /etc/ssh/ssh_host_*key; do
    [ -s "$key" ] || rm -f "$key" "$key.pub"
  done
elif ls "$dir"/sem/config_* >/dev/null 2>&1; then
  exit 0
else
  # If an earlier boot saved the instance ID but did not get here, this boot has skipped the network settings.
  # cloud-init applies them only before the network starts, so the guest reboots once as a new instance.
  run=/run/cloud-init/sem
  if [ ! -e $run/apply_network_config.once ] && [ "$dir/handlers" -ot $run ] && mkdir "$dir/skein-rebooted"; then
    rm -f "$data/instance-id" "$data/set-hostname" "$dir/sem/consume_data"
    sync; reboot -f
  fi
  sync; : >"$unfinished"; sync
fi

between() {
  systemd-run --quiet --no-block --unit="skein-$1" -p Type=oneshot -p DefaultDependencies=no \\
    -p "After=$2" \${3:+-p "Before=$3"} /bin/sh "$0" "$4"
}
if [ -d /run/systemd/system ]; then
  between init 'cloud-init.service cloud-init-network.service' 'cloud-config.service sshd.service' checkpoint &&
    between config 'skein-init.service cloud-config.service' cloud-final.service finish &&
    between final 'skein-config.service cloud-final.service' '' finish ||
    rm -f "$unfinished"
else
  (while kill -0 $PPID; do sleep 1; done; sh "$0" finish) </dev/null >/dev/null 2>&1 &
fi
`;
