package packages

import (
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// rebootPackages matches the Debian and RHEL packages whose new version takes full effect only after a reboot.
// apt appends the architecture to the name of a foreign package.
var rebootPackages = regexp.MustCompile(`^(` + strings.Join([]string{
	`linux-image-.+`, `kernel(-rt|-64k|-debug|-uek)?(-core|-modules.*)?`,
	`(intel|amd64)-microcode`, `microcode_ctl`,
	`firmware-.+`, `.+-firmware`,
	`libc6`, `glibc`,
	`systemd(-libs|-udev)?`, `libsystemd(0|-shared)`, `udev`,
}, "|") + `)(:.+)?$`)

var (
	// kernelVersion matches a release without its flavor and architecture: the beginning of 6.1.0-18-amd64, 6.12.74+deb13+1-amd64
	// or 5.14.0-427.13.1.el9_4.x86_64.
	kernelVersion = regexp.MustCompile(`^\d+([.-]\d+)*(\+deb\d+(\+\d+)?)?`)
	digits        = regexp.MustCompile(`\d+`)
)

func (v Server) isRebootPending() bool {
	if _, err := os.Stat(v.path("/run/reboot-required")); err == nil {
		return true
	}
	release, _ := os.ReadFile(v.path("/proc/sys/kernel/osrelease"))
	running := kernelNumbers(string(release))
	if len(running) == 0 {
		return false
	}
	// A container has no /boot, and no kernel of its own.
	entries, _ := os.ReadDir(v.path("/boot"))
	return slices.ContainsFunc(entries, func(entry os.DirEntry) bool {
		installed, isKernel := strings.CutPrefix(entry.Name(), "vmlinuz-")
		return isKernel && slices.Compare(kernelNumbers(installed), running) > 0
	})
}

func kernelNumbers(release string) []uint64 {
	var numbers []uint64
	for _, text := range digits.FindAllString(kernelVersion.FindString(release), -1) {
		number, _ := strconv.ParseUint(text, 10, 64) // saturates on overflow
		numbers = append(numbers, number)
	}
	return numbers
}
