package network

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"quorate/host/files/durable"
	"quorate/host/network/netplan"
)

// writeActiveFiles makes the files in /run those of a layout.
func (s *Server) writeActiveFiles(layout []netplan.Stack) error {
	files := netplan.Files(layout...)
	for _, name := range s.supersededDevices(layout) {
		// Its released file would give it an address even without NICs (systemd.network(5), ConfigureWithoutCarrier= and Unmanaged=).
		files[name+".network"] = "[Match]\nName=" + name + "\n\n[Link]\nUnmanaged=yes\n"
	}
	prefix := s.Root + activeFiles
	if err := writeFiles(prefix, files); err != nil {
		return err
	}
	present, err := filepath.Glob(prefix + "*")
	for _, path := range present {
		if files[strings.TrimPrefix(path, prefix)] == "" {
			err = errors.Join(err, os.Remove(path))
		}
	}
	return err
}

// writeReleasedFiles gives a layout to the administrator. The files of an earlier release stay for the NICs outside the layout.
func (s *Server) writeReleasedFiles(layout []netplan.Stack) error {
	prefix := s.Root + releasedFiles
	if err := writeFiles(prefix, netplan.Files(layout...)); err != nil {
		return err
	}
	for _, name := range s.supersededDevices(layout) {
		if err := errors.Join(os.RemoveAll(prefix+name+".network"), os.Remove(prefix+name+".netdev")); err != nil {
			return err
		}
	}
	return durable.SyncDir(filepath.Dir(prefix))
}

// supersededDevices returns the released bonds, bridges and VLANs that a layout lacks, and whose NICs it takes. Each has the MAC address
// of its first NIC.
func (s *Server) supersededDevices(layout []netplan.Stack) (names []string) {
	devices := slices.Concat(layout...)
	prefix := s.Root + releasedFiles
	paths, _ := filepath.Glob(prefix + "*.netdev")
	for _, path := range paths {
		name := strings.TrimSuffix(strings.TrimPrefix(path, prefix), ".netdev")
		text, _ := os.ReadFile(path) // systemd-networkd cannot use an unreadable file either
		hasItsName := func(d *netplan.Device) bool { return d.Name == name }
		hasItsNIC := func(d *netplan.Device) bool { return strings.Contains(string(text), "\nMACAddress="+d.MAC) }
		if slices.ContainsFunc(devices, hasItsNIC) && !slices.ContainsFunc(devices, hasItsName) {
			names = append(names, name)
		}
	}
	return names
}

func writeFiles(prefix string, files map[string]string) error {
	if err := os.MkdirAll(filepath.Dir(prefix), 0o755); err != nil {
		return err
	}
	for name, text := range files {
		if err := durable.Write(prefix+name, []byte("# From the network plan of Quorate.\n"+text), 0o644); err != nil {
			return err
		}
	}
	return nil
}
