// Package qemucaps queries the optional features of a QEMU build. Distributions omit devices, block drivers
// and compression methods, so the version alone is not enough.
package qemucaps

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"time"

	"quorate/host/qemu/qmp"
)

// Build lists the features of a QEMU program.
type Build struct {
	// Version is the program's version.
	Version qmp.Version
	// Zstd reports whether migrations can be compressed.
	Zstd bool
	// SnapshotFilter reports whether the block driver snapshot-access is allowed.
	SnapshotFilter bool
	// Devices are the names of the device types.
	Devices []string
	// MachineTypes and DeprecatedTypes are the names of the machine types, sorted and without aliases.
	MachineTypes, DeprecatedTypes []string
}

// schemaEntry is an element of the response to query-qmp-schema (SchemaInfo in qapi/introspect.json).
type schemaEntry struct {
	Members []struct {
		Name string `json:"name"`
	} `json:"members"`
}

// hasZstd looks for zstd in the enum MultiFDCompression (qapi/migration.json). The schema hides the names
// of types, but no other type has both "none" and "zstd".
func hasZstd(schema []schemaEntry) bool {
	return slices.ContainsFunc(schema, func(e schemaEntry) bool {
		none, zstd := false, false
		for _, m := range e.Members {
			none, zstd = none || m.Name == "none", zstd || m.Name == "zstd"
		}
		return none && zstd
	})
}

// HasZstd reports whether a running QEMU can compress a migration. It may be older than the installed program.
func HasZstd(ctx context.Context, q *qmp.Monitor) (bool, error) {
	var schema []schemaEntry
	err := q.Execute(ctx, "query-qmp-schema", nil, &schema)
	return hasZstd(schema), err
}

// probeTimeout limits the run of a QEMU without a VM, which needs about 0.1 s.
const probeTimeout = 5 * time.Second

// cache maps the path of a program to its cachedBuild.
var cache sync.Map

type cachedBuild struct {
	file  os.FileInfo
	build Build
}

// Of returns the features of an installed program. It runs the program again only after it was replaced.
func Of(ctx context.Context, program string) (Build, error) {
	path, err := exec.LookPath(program)
	if err != nil {
		return Build{}, err
	}
	file, err := os.Stat(path)
	if err != nil {
		return Build{}, err
	}
	if entry, ok := cache.Load(path); ok {
		if c := entry.(cachedBuild); os.SameFile(c.file, file) && c.file.ModTime().Equal(file.ModTime()) {
			return c.build, nil
		}
	}
	build, err := probe(ctx, path)
	if err != nil {
		return Build{}, fmt.Errorf("ask %s for its features: %w", path, err)
	}
	cache.Store(path, cachedBuild{file, build})
	return build, nil
}

func probe(ctx context.Context, path string) (Build, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, path, "-machine", "none", "-nodefaults", "-no-user-config", "-display", "none", "-qmp", "stdio")
	cmd.Env = []string{"LC_ALL=C"}
	runtime.LockOSThread() // Pdeathsig is sent when the thread that started QEMU ends (prctl(2))
	defer runtime.UnlockOSThread()
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	in, err := cmd.StdinPipe()
	if err != nil {
		return Build{}, err
	}
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return Build{}, err
	}
	defer func() {
		cancel()
		_ = cmd.Wait() // it was killed
	}()
	defer context.AfterFunc(ctx, func() { _ = out.Close() })()
	return ask(in, out)
}

// commands are sent in one batch. They do not include quit, because QEMU would then discard unread responses.
const commands = `{"execute": "qmp_capabilities"}
{"execute": "query-version", "id": "version"}
{"execute": "query-qmp-schema", "id": "schema"}
{"execute": "qom-list-types", "arguments": {"implements": "device"}, "id": "devices"}
{"execute": "query-machines", "id": "machines"}
{"execute": "blockdev-add", "arguments": {"driver": "snapshot-access", "node-name": "probe", "file": {"driver": "null-co"}}, "id": "filter"}
`

// readMachines reads the response to query-machines (MachineInfo in qapi/machine.json).
func (b *Build) readMachines(response []byte) error {
	var machines []struct {
		Name       string
		Deprecated bool
	}
	if err := json.Unmarshal(response, &machines); err != nil {
		return err
	}
	for _, m := range machines {
		if m.Deprecated {
			b.DeprecatedTypes = append(b.DeprecatedTypes, m.Name)
		} else {
			b.MachineTypes = append(b.MachineTypes, m.Name)
		}
	}
	slices.Sort(b.MachineTypes)
	slices.Sort(b.DeprecatedTypes)
	return nil
}

func ask(in io.Writer, out io.Reader) (build Build, err error) {
	if _, err := io.WriteString(in, commands); err != nil {
		return build, err
	}
	var schema []schemaEntry
	var devices []struct{ Name string }
	for responses := json.NewDecoder(out); ; {
		var r struct {
			ID     string
			Return json.RawMessage
		}
		if err := responses.Decode(&r); err != nil {
			return build, errors.Join(errors.New("no response"), err)
		}
		switch r.ID {
		case "version":
			err = json.Unmarshal(r.Return, &build.Version)
		case "schema":
			err = json.Unmarshal(r.Return, &schema)
		case "devices":
			err = json.Unmarshal(r.Return, &devices)
		case "machines":
			err = build.readMachines(r.Return)
		case "filter":
			build.Zstd, build.SnapshotFilter = hasZstd(schema), r.Return != nil
			for _, d := range devices {
				build.Devices = append(build.Devices, d.Name)
			}
			return build, nil
		}
		if err != nil {
			return build, fmt.Errorf("read the %s: %w", r.ID, err)
		}
	}
}
