package survey

import (
	"errors"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/resources/vm"
	"quorate/resources/vm/firmware"
)

// templateCertificates returns the Secure Boot certificates of new VMs, or nil if this node has no such firmware.
func templateCertificates() *apipb.SecureBootCertificates {
	found, err := vm.TemplateCertificates()
	if errors.Is(err, vm.ErrNoFirmware) {
		return nil
	}
	return DescribeCertificates(found, err)
}

// DescribeCertificates converts Secure Boot certificates, or the error of reading them, for the API.
func DescribeCertificates(c firmware.Certificates, err error) *apipb.SecureBootCertificates {
	if err != nil {
		return &apipb.SecureBootCertificates{Fault: strings.ToValidUTF8(err.Error(), "?")}
	}
	return &apipb.SecureBootCertificates{Db: c.DB, Kek: c.KEK, Missing: c.Missing}
}
