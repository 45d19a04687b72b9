package scsi

import "quorate/host/disk"

// Describe identifies a unit as Identify does, but from the INQUIRY responses that the kernel has cached: the
// standard data, and pages 0x80 and 0x83. Fields without data stay empty.
func Describe(standard, serial, identities []byte) disk.Info {
	asked := func(b []byte) []byte { return b[:min(len(b), inquirySize)] }
	info := disk.Info{Serial: text(page(asked(serial), 0x80)), ID: identity(page(asked(identities), 0x83))}
	if len(standard) >= 32 {
		info.Vendor, info.Product = text(standard[8:16]), text(standard[16:32])
	}
	return info
}
