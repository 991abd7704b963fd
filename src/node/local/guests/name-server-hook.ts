/**
 * The boot hook that gives an Alpine guest with a static address its name servers.
 *
 * cloud-init writes them only to /etc/network/interfaces, where no program of Alpine looks for them. The hook
 * copies them to /etc/resolv.conf, unless the user or a DHCP client has put name servers there. It keeps a
 * copy of its own file, so that a later boot can tell whether anybody has changed it.
 *
 * cloud-init's module `resolv_conf` would run on other systems too, and only at the first boot. The hook runs
 * before all modules, so the user data can still replace the file, and can already resolve names.
 */
export const name_server_hook = `#!/bin/sh
# Added by Skein. Copies the name servers of static addresses to /etc/resolv.conf on Alpine.
[ -e /etc/alpine-release ] || exit 0
file=/etc/resolv.conf
written=/var/lib/cloud/data/skein-resolv.conf

if grep -qs '^nameserver' $file && ! cmp -s $file $written; then exit 0; fi
settings=$(awk '
  $1 == "dns-nameservers" { for (i = 2; i <= NF; i++) if (!servers[$i]++) print "nameserver " $i }
  $1 == "dns-search" { for (i = 2; i <= NF; i++) if (!domains[$i]++) search = search " " $i }
  END { if (search != "") print "search" search }
' /etc/network/interfaces)
[ -n "$settings" ] || exit 0
if [ -s $file ] && ! cmp -s $file $written; then
  # The file has only other settings, such as options. They stay, and the file remains the user's.
  printf '\\n%s\\n' "$settings" >>$file
else
  printf '%s\\n' "$settings" | tee $written >$file
fi
chmod a+r $file
`;
