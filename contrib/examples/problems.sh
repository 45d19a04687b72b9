#!/bin/sh
# Prints the cluster's problems, and exits with 1 if one of them is an error. Run it as root on a node,
# for example from cron, which sends what a program prints by mail.
#
# It needs curl and jq. SOCKET is the path of clusterd's socket.
set -eu
status=$(curl --silent --show-error --fail-with-body --max-time 30 --unix-socket "${SOCKET:-/run/quorate/clusterd.sock}" \
	--header 'Content-Type: application/json' --data '{}' http://clusterd/quorate.api.v1.ClusterService/Status)
printf '%s\n' "$status" | jq --raw-output '.problems // [] | .[] | "\(.severity): \(.text)\n  \(.remedy)"'
printf '%s\n' "$status" | jq --exit-status '.problems // [] | all(.severity != "error")' >/dev/null
