package minivm

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// signedPackages are the programs of a disk that starts under Secure Boot: shim, which Microsoft
// signed, and GRUB, which Debian signed as it did the kernel.
var signedPackages = []string{"shim-signed", "grub-efi-amd64-signed", "mtools"}

// FetchUsual is like Fetch for Debian's standard kernel, which also has the drivers for hardware older than
// virtio.
func FetchUsual(ctx context.Context, cache string) (Kernel, error) {
	root := filepath.Join(cache, "kernel-usual")
	if k, err := locate(root); err == nil {
		return k, nil
	}
	out, err := run(ctx, "", "apt-cache", "depends", "linux-image-amd64")
	if err != nil {
		return Kernel{}, err
	}
	for line := range strings.Lines(out) {
		if name, ok := strings.CutPrefix(strings.TrimSpace(line), "Depends: linux-image-"); ok {
			if err := Unpack(ctx, root, "linux-image-"+name); err != nil {
				return Kernel{}, err
			}
			return locate(root)
		}
	}
	return Kernel{}, fmt.Errorf("apt does not know linux-image-amd64: run apt-get update")
}

// SignedDisk writes an image of a disk that boots this kernel with a RAM disk under Secure Boot.
func (k Kernel) SignedDisk(ctx context.Context, cache, path, initrd string) error {
	root := filepath.Join(cache, "signed")
	if err := Unpack(ctx, root, signedPackages...); err != nil {
		return err
	}
	const size = 64 << 20
	config := path + ".cfg"
	text := "set timeout=0\nmenuentry linux {\n linux /vmlinuz " + BootParameters + "\n initrd /initrd\n}\n"
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		return err
	}
	defer func() { _ = os.Remove(config) }()
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		return err
	}
	if err := os.Truncate(path, size); err != nil {
		return err
	}
	// The firmware starts EFI/BOOT/BOOTX64.EFI of a disk without entries of its own (UEFI
	// Specification 2.10, 3.5.1.1), and GRUB of Debian reads EFI/debian/grub.cfg.
	for _, c := range [][]string{
		{"mformat", "-i", path, "-F", "::"},
		{"mmd", "-i", path, "::EFI", "::EFI/BOOT", "::EFI/debian"},
		{"mcopy", "-i", path, filepath.Join(root, "usr/lib/shim/shimx64.efi.signed"), "::EFI/BOOT/BOOTX64.EFI"},
		{"mcopy", "-i", path, filepath.Join(root, "usr/lib/grub/x86_64-efi-signed/grubx64.efi.signed"), "::EFI/BOOT/grubx64.efi"},
		{"mcopy", "-i", path, config, "::EFI/debian/grub.cfg"},
		{"mcopy", "-i", path, k.Image, "::vmlinuz"},
		{"mcopy", "-i", path, initrd, "::initrd"},
	} {
		cmd := exec.CommandContext(ctx, filepath.Join(root, "usr/bin", c[0]), c[1:]...)
		cmd.Env = []string{"MTOOLS_SKIP_CHECK=1", "MTOOLSRC=/dev/null"}
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", c[0], err, out)
		}
	}
	return nil
}
