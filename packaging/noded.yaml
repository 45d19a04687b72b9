# Settings of noded on this server, which serves the volumes and keeps the node's lease.
#
# Each commented-out setting shows the default, unless its description calls it an example.
# To change a setting, remove its #. Then run `systemctl reload noded`: VMs keep running. On Linux before
# 6.9, run `systemctl restart noded`, which drains the node first.

# The address and port on which noded listens for the other nodes. An empty address means all of this server's
# addresses. The port must be `keeper-port` in clusterd.yaml.
#listen: ":7401"

# This server's own iSCSI name, which the SAN must allow. By default, a name is generated at the first start
# and stored in /var/lib/quorate/initiatorname; this is an example.
#initiator: iqn.2026-11.io.quorate:s1

# Whether noded has real-time priority (SCHED_RR). It helps if other programs keep all CPUs busy.
#realtime: false

# The device that resets this server if noded hangs. There is none by default; this is an example.
#watchdog: /dev/watchdog

# The minimum log level: debug, info, warn or error.
#log-level: info

# Where this server keeps its identity. It must be a local disk. This setting and the next two must be the
# same in clusterd.yaml.
#state: /var/lib/quorate

# The directory for the sockets of the daemons and the VMs.
#run: /run/quorate

# Where the shared volumes are mounted.
#storage: /ClusterStorage
