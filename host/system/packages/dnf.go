package packages

import (
	"cmp"
	"context"
	"fmt"
	"strings"
)

const (
	dnfListFiles = "/var/cache/dnf/*/repodata/*"
	// dnfRecordTag distinguishes records from the notices that plugins such as subscription-manager print among them.
	dnfRecordTag = "quorate-package"
)

type rpm struct{ name, arch, version string }

// dnfUpdates uses repoquery, whose format the caller defines (dnf(8), "Repoquery Command"). check-update wraps long lines,
// and omits the installed version.
func (v Server) dnfUpdates(ctx context.Context, refresh bool) ([]Update, error) {
	if refresh {
		// A repository with skip_if_unavailable would fail silently (dnf.conf(5), "skip_if_unavailable").
		if _, err := v.tools().Run(ctx, "dnf", "-q", "-y", "--refresh", "--setopt=*.skip_if_unavailable=False", "makecache"); err != nil {
			return nil, fmt.Errorf("%w; check the server's DNS, proxy, subscription and repositories, and retry", err)
		}
	}
	upgrades, err := v.repoquery(ctx, "--upgrades", "--latest-limit=1")
	if err != nil || len(upgrades) == 0 {
		return nil, err
	}
	installed, err := v.repoquery(ctx, "--installed", "--latest-limit=1")
	if err != nil {
		return nil, err
	}
	// The latest version includes the fixes of earlier ones, so an advisory for any newer version makes it a security update.
	fixes, err := v.repoquery(ctx, "--upgrades", "--security")
	if err != nil {
		return nil, err
	}
	return joinRPMs(upgrades, installed, fixes), nil
}

func (v Server) repoquery(ctx context.Context, filters ...string) ([]rpm, error) {
	args := []string{"-q", "--cacheonly", "repoquery", "--queryformat", dnfRecordTag + " %{name} %{arch} %{evr}\n"}
	output, err := v.tools().Run(ctx, "dnf", append(args, filters...)...)
	if err != nil {
		return nil, fmt.Errorf("%w; refresh the package lists", err)
	}
	return parseRPMs(output), nil
}

func parseRPMs(output string) []rpm {
	var rpms []rpm
	for line := range strings.Lines(output) {
		fields := strings.Fields(line)
		if len(fields) == 4 && fields[0] == dnfRecordTag && fields[2] != "src" {
			rpms = append(rpms, rpm{name: fields[1], arch: fields[2], version: fields[3]})
		}
	}
	return rpms
}

func joinRPMs(upgrades, installed, fixes []rpm) []Update {
	byArch := map[[2]string]string{}
	byName := map[string]string{} // for a package that changes to or from noarch
	for _, p := range installed {
		byArch[[2]string{p.name, p.arch}] = p.version
		byName[p.name] = p.version
	}
	hasFix := map[string]bool{}
	for _, p := range fixes {
		hasFix[p.name] = true
	}
	var updates []Update
	for _, p := range upgrades {
		updates = append(updates, Update{
			Name:        p.name,
			From:        cmp.Or(byArch[[2]string{p.name, p.arch}], byName[p.name]),
			To:          p.version,
			Security:    hasFix[p.name],
			NeedsReboot: rebootPackages.MatchString(p.name),
		})
	}
	return updates
}
