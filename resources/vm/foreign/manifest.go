package foreign

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"regexp"
	"strings"

	"quorate/internal/input/edited"
)

// A manifest has lines such as "SHA256(disk.vmdk)= 0a1b" (mkova.sh of open-vmdk). Those that people make with OpenSSL 3 have SHA2-256,
// and those made with sha256sum have the digest first.
var (
	manifestLine = regexp.MustCompile(`^(?i:SHA[0-9-]*|MD5)\s*\((.+)\)\s*=\s*([0-9a-fA-F]+)$`)
	checksumLine = regexp.MustCompile(`^([0-9a-fA-F]+) [ *]?(.+)$`)
)

// ParseManifest returns the digests in the manifest of an appliance, by file name. The length of a digest tells its algorithm.
func ParseManifest(text []byte) (map[string][]byte, error) {
	digests, n := map[string][]byte{}, 0
	for line := range linesOf(bytes.TrimRight(edited.Text(text), "\x00")) {
		n++
		var name, digits string
		if line = strings.TrimSpace(line); line == "" {
			continue
		} else if part := manifestLine.FindStringSubmatch(line); part != nil {
			name, digits = part[1], part[2]
		} else if part := checksumLine.FindStringSubmatch(line); part != nil {
			name, digits = part[2], part[1]
		}
		digest, err := hex.DecodeString(digits)
		if err != nil || name == "" {
			return nil, fmt.Errorf("its line %d is not a checksum: %.60q", n, line)
		}
		digests[strings.TrimPrefix(name, "./")] = digest
	}
	return digests, nil
}
