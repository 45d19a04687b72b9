package minivm

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// recentSource has newer kernels than Debian 12 itself.
const recentSource = "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] http://deb.debian.org/debian trixie-backports main\n"

// FetchRecent is like Fetch for the cloud kernel from the Debian 13 backports. Their package list stays in
// the cache, so the host's apt is unaffected.
func FetchRecent(ctx context.Context, cache string) (Kernel, error) {
	root := filepath.Join(cache, "kernel-recent")
	if _, err := os.Stat(root); err != nil {
		if err := unpackRecent(ctx, root); err != nil {
			return Kernel{}, err
		}
	}
	images, _ := filepath.Glob(filepath.Join(root, "usr/lib/modules/*/vmlinuz"))
	if len(images) != 1 {
		return Kernel{}, fmt.Errorf("%s holds %d kernels", root, len(images))
	}
	return Kernel{Image: images[0], Modules: filepath.Dir(images[0])}, nil
}

func unpackRecent(ctx context.Context, root string) error {
	apt := root + ".apt"
	sources := filepath.Join(apt, "sources.list")
	if err := errors.Join(os.MkdirAll(filepath.Join(apt, "lists", "partial"), 0o755),
		os.WriteFile(sources, []byte(recentSource), 0o644)); err != nil {
		return err
	}
	with := func(args ...string) []string {
		return append([]string{
			"-o", "Dir::Etc::SourceList=" + sources,
			"-o", "Dir::Etc::SourceParts=/dev/null", "-o", "Dir::State::Lists=" + filepath.Join(apt, "lists"), "-o", "Dir::Cache=" + apt,
		}, args...)
	}
	if _, err := run(ctx, "", "apt-get", with("-q", "update")...); err != nil {
		return err
	}
	out, err := run(ctx, "", "apt-cache", with("depends", "linux-image-cloud-amd64")...)
	_, version, found := strings.Cut(out, "Depends: linux-image-")
	if err != nil || !found {
		return errors.Join(errors.New("the backports have no linux-image-cloud-amd64"), err)
	}
	version, _, _ = strings.Cut(version, "\n")
	packed := root + ".packed"
	if err := Unpack(ctx, packed, with("linux-binary-"+version, "linux-modules-"+version)...); err != nil {
		return err
	}
	// The modules are compressed, but busybox loads only uncompressed modules.
	var modules []string
	err = filepath.WalkDir(packed, func(path string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(path, ".ko.xz") {
			modules = append(modules, path)
		}
		return err
	})
	if err == nil && len(modules) > 0 {
		_, err = run(ctx, "", "busybox", append([]string{"unxz", "-f"}, modules...)...)
	}
	if err != nil {
		return err
	}
	return os.Rename(packed, root)
}
