package san

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"quorate/host/disk/iscsi"
	"quorate/internal/bounded"
	"quorate/internal/input/edited"
)

const nameFile = "initiatorname"

// initiatorName returns the node's name on the SAN: the configured name, or else one generated on first use.
// The name must never change by itself, since targets use it for access control and registrations.
func initiatorName(o Options) (string, error) {
	if o.EtcDir != "" {
		if name, err := readName(filepath.Join(o.EtcDir, nameFile)); !errors.Is(err, os.ErrNotExist) {
			return name, err
		}
	}
	if o.InitiatorName != "" {
		return iscsi.ReadName(o.InitiatorName)
	}
	path := filepath.Join(o.StateDir, nameFile)
	if name, err := readName(path); !errors.Is(err, os.ErrNotExist) {
		return name, err
	}
	host, err := os.Hostname()
	if err != nil {
		return "", fmt.Errorf("make an initiator name: %w", err)
	}
	random := make([]byte, 4)
	if _, err := rand.Read(random); err != nil {
		return "", fmt.Errorf("make an initiator name: %w", err)
	}
	name := "iqn.2026-11.quorate:" + sanitizeHost(host) + "-" + hex.EncodeToString(random)
	return name, writeFile(path, []byte(name+"\n"), 0o644)
}

// initiatorLine is a name as open-iscsi's file has it, or the name alone.
var initiatorLine = regexp.MustCompile(`(?i)^(?:initiatorname\s*=)?\s*["']?([^"']*)["']?$`)

// readName reads the first line that is not a comment. It also accepts open-iscsi's "InitiatorName=" form.
func readName(path string) (string, error) {
	text, err := bounded.ReadFile(path, bounded.Settings)
	if err != nil {
		return "", fmt.Errorf("read the initiator name: %w", err)
	}
	name := ""
	for line := range strings.Lines(string(edited.Text(text))) {
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "#") {
			if m := initiatorLine.FindStringSubmatch(line); m != nil {
				line = m[1]
			}
			name = line
			break
		}
	}
	if name, err = iscsi.ReadName(name); err != nil {
		return "", fmt.Errorf("read the initiator name from %s: %w", path, err)
	}
	return name, nil
}
