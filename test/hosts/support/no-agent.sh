#!/bin/sh
# Runs in place of the agent on a host that only tests a driver. The host counts as booted once this socket exists.
mkdir -p /run/skein
exec socat UNIX-LISTEN:/run/skein/api.sock,fork /dev/null
