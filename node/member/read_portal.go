package member

import (
	"strings"

	"quorate/host/disk/iscsi"
)

// IsLUN reports whether a word names a LUN by its ID, serial number or URL.
func IsLUN(word, id, serial, url string) bool {
	if word == "" {
		return false
	}
	if strings.EqualFold(word, id) || strings.EqualFold(word, serial) || word == url {
		return true
	}
	portal, target, lun, err := iscsi.ParseURL(word)
	if err != nil {
		return false
	}
	portal2, target2, lun2, err := iscsi.ParseURL(url)
	return err == nil && portal == portal2 && iscsi.SameName(target, target2) && lun == lun2
}
