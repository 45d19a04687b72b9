// Command quorate-appliance is what the appliance has besides the cluster's programs: the installer, the server's screen, and the care of
// the boot disks at each boot. Only the image's systemd units run it.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"quorate/host/boot"
	"quorate/ui/appliance/installer"
	"quorate/ui/appliance/screen"
)

func main() {
	if err := run(strings.Join(os.Args[1:], " ")); err != nil {
		fmt.Fprintln(os.Stderr, "quorate-appliance:", err)
		os.Exit(1)
	}
}

func run(task string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	onMedium := slices.Contains(boot.System{}.KernelArguments(), "quorate.install")
	installed := boot.System{}.IsAppliance()
	switch {
	case task == "terminal" && onMedium:
		return installer.Run(ctx)
	case task == "unattended" && onMedium:
		return installer.RunUnattended(ctx)
	case task == "terminal" && installed:
		return screen.Run(ctx)
	case task == "boot" && installed:
		return errors.Join(screen.LoadKeyboard(ctx), updateBootDisks(ctx))
	}
	return fmt.Errorf("%q cannot be done here: boot the ISO image of `make iso`, which starts this program itself", task)
}

func updateBootDisks(ctx context.Context) error {
	mustReboot, err := boot.System{}.Start(ctx)
	if !mustReboot {
		return err
	}
	// This does not return, so the cluster's daemons of the wrong version never start.
	fmt.Println("An outdated boot disk has started another version than the kept one. The server restarts.")
	syscall.Sync()
	return syscall.Reboot(syscall.LINUX_REBOOT_CMD_RESTART)
}
