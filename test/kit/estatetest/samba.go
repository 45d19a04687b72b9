package estatetest

import "strings"

// sambaScript keeps Samba's state in a private /run. The share is writable, so that only its clients keep it unchanged.
const sambaScript = `set -e
mount -t tmpfs none /run
mkdir /run/samba
cat >/run/smb.conf <<END
[global]
server role = standalone server
load printers = no
private dir = /run/samba
state directory = /run/samba
cache directory = /run/samba
log file = $1/samba.log
$3
[VMs]
path = $1/vms
read only = no
END
printf '%s\n' "$2" "$2" | smbpasswd -c /run/smb.conf -s -a root
exec smbd --foreground --no-process-group -s /run/smb.conf`

// SambaCommand returns the command line of a Samba that serves the subdirectory vms of dir as the share VMs, for root with a password.
// settings are further lines of the section global in smb.conf.
func SambaCommand(dir, password string, settings ...string) []string {
	return []string{"unshare", "--mount", "--propagation=private", "sh", "-c", sambaScript, "sh", dir, password, strings.Join(settings, "\n")}
}
