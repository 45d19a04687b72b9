package packages

const (
	// DPkg::Lock::Timeout does not cover the lock of the package lists, so their download is retried for five minutes.
	aptRefresh = `n=0; until apt-get -eany update; do [ $((n+=1)) -le 20 ] || exit 1; sleep 15; done`
	// --with-new-pkgs installs new kernels and never removes a package (apt-get(8), "--with-new-pkgs").
	// --force-confold keeps a changed configuration file without asking (dpkg(1), "--force-things").
	aptUpgrade = `DEBIAN_FRONTEND=noninteractive apt-get -y -o DPkg::Lock::Timeout=600 -o DPkg::Options::=--force-confold ` +
		`--with-new-pkgs upgrade`
	// dnf waits for its locks by default (dnf.conf(5), "exit_on_lock"), and rpm keeps changed %config(noreplace) files.
	dnfUpgrade = `dnf -y --refresh upgrade`
)

// UpgradeCommand returns one line of POSIX shell that installs all updates with apt or dnf. It asks nothing, keeps changed
// configuration files and waits for locks. It removes no packages, except that dnf replaces obsoleted packages and the oldest kernel.
// With reboot, the server restarts if the upgrade succeeds.
func UpgradeCommand(reboot bool) string {
	command := "if command -v apt-get >/dev/null; then " + aptRefresh + "; " + aptUpgrade + "; else " + dnfUpgrade + "; fi"
	if reboot {
		command += " && systemctl reboot"
	}
	return command
}
