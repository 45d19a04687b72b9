package agent

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"quorate/cluster/api/apipb"
)

// MachineIDPath is the file in which systemd stores a server's ID.
const MachineIDPath = "/etc/machine-id"

// HashedMachineID returns an ID for a server that does not reveal its confidential machine-id. machine-id(5)
// recommends hashing it with an application-specific key.
func HashedMachineID(path string) string {
	id, err := os.ReadFile(path)
	text := strings.TrimSpace(string(id))
	if err != nil || text == "" || text == "uninitialized" {
		return ""
	}
	mac := hmac.New(sha256.New, []byte(text))
	mac.Write([]byte("quorate"))
	return hex.EncodeToString(mac.Sum(nil)[:16])
}

// FuseLimits reads the kernel's time limits for FUSE servers below dir, which is
// /proc/sys/fs/fuse. It returns nil for a kernel without them (before 6.15).
func FuseLimits(dir string) *apipb.FuseLimits {
	read := func(name string) (uint32, bool) {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return 0, false
		}
		n, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 32)
		return uint32(n), err == nil
	}
	byDefault, ok := read("default_request_timeout")
	most, ok2 := read("max_request_timeout")
	if !ok && !ok2 {
		return nil
	}
	return &apipb.FuseLimits{DefaultRequestTimeout: byDefault, MaxRequestTimeout: most}
}
