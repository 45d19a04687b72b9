package firmware

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
)

// The variables of Secure Boot (UEFI 2.10, 3.3 and 32.6.1), and the switch of the firmware's own menu
// (AuthenticatedVariableFormat.h of edk2).
var (
	platformKey  = idOf("8be4df61-93ca-11d2-aa0d-00e098032b8c", "PK")
	exchangeKeys = idOf("8be4df61-93ca-11d2-aa0d-00e098032b8c", "KEK")
	allowed      = idOf("d719b2cb-3d3a-4596-a3bc-dad00e67656f", "db")
	forbidden    = idOf("d719b2cb-3d3a-4596-a3bc-dad00e67656f", "dbx")
	enabled      = idOf("f0a30bc7-af08-4556-99c4-001009c93a44", "SecureBootEnable")
)

// nonVolatileBootService are the attributes of SecureBootEnable.
const nonVolatileBootService = 0x3

// The layout of an EFI_SIGNATURE_LIST (UEFI 2.10, 32.4.1). Each signature begins with the GUID of its owner.
const (
	listSizeAt       = 16
	listHeaderSizeAt = 20
	signatureSizeAt  = 24
	listHeaderSize   = 28
	ownerSize        = 16
)

var x509Signature = guid("a5c059a1-94e4-4aa7-87b5-ab155c2bf072")

// maxNames limits the certificates that are reported for a variable.
const maxNames = 32

// Certificates lists the common names of the certificates for Secure Boot. A guest may have chosen the names.
type Certificates struct {
	// DB may sign boot loaders, and KEK may sign updates of DB.
	DB, KEK []string
	// Missing are Microsoft's certificates of 2023 that the lists lack. They replace those of 2011, which expire in 2026.
	Missing []string
}

// CertificatesIn returns the certificates in a file of UEFI variables.
func CertificatesIn(file []byte) (c Certificates, err error) {
	s, err := parseStore(file)
	if err != nil {
		return c, err
	}
	names := func(id variableID, wanted ...string) (out []string) {
		v, _ := s.get(id)
		for _, signature := range x509Signatures(v.data) {
			name := "an unreadable certificate"
			if cert, err := x509.ParseCertificate(signature[ownerSize:]); err == nil {
				name = fmt.Sprintf("%.80s", cert.Subject.CommonName)
			}
			out = append(out, name)
		}
		c.Missing = append(c.Missing, slices.DeleteFunc(wanted, func(name string) bool { return slices.Contains(out, name) })...)
		return out[:min(len(out), maxNames)]
	}
	c.DB = names(allowed, "Windows UEFI CA 2023", "Microsoft UEFI CA 2023")
	c.KEK = names(exchangeKeys, "Microsoft Corporation KEK 2K CA 2023")
	return c, nil
}

// x509Signatures returns the certificates in a series of signature lists, each with its owner. Like the firmware, it
// stops at a damaged list.
func x509Signatures(lists []byte) (out [][]byte) {
	for len(lists) >= listHeaderSize {
		size, each := int(le.Uint32(lists[listSizeAt:])), int(le.Uint32(lists[signatureSizeAt:]))
		first := listHeaderSize + int(le.Uint32(lists[listHeaderSizeAt:]))
		if size < first || size > len(lists) || each <= ownerSize || (size-first)%each != 0 {
			break
		}
		if [16]byte(lists) == x509Signature {
			out = slices.AppendSeq(out, slices.Chunk(lists[first:size], each))
		}
		lists = lists[size:]
	}
	return out
}

// signatureList wraps a certificate with its owner in a list.
func signatureList(signature []byte) []byte {
	list := le.AppendUint32(bytes.Clone(x509Signature[:]), uint32(listHeaderSize+len(signature)))
	list = le.AppendUint32(le.AppendUint32(list, 0), uint32(len(signature)))
	return append(list, signature...)
}

// parseBoth parses a VM's variables and a node's template.
func parseBoth(file, template []byte) (own, theirs *store, err error) {
	if theirs, err = parseStore(template); err != nil {
		return nil, nil, fmt.Errorf("the firmware's template: %w", err)
	}
	own, err = parseStore(file)
	return own, theirs, err
}

// SetSecureBoot returns a file of UEFI variables with Secure Boot switched on or off. Boot entries and keys stay. A
// file without a platform key gets the keys of the template when Secure Boot is switched on.
func SetSecureBoot(file, template []byte, on bool) ([]byte, error) {
	own, theirs, err := parseBoth(file, template)
	if err != nil {
		return nil, err
	}
	if _, has := own.get(platformKey); !has && !on {
		return file, nil
	} else if !has {
		if _, has := theirs.get(platformKey); !has {
			return nil, errors.New("the firmware's template has no platform key")
		}
		for _, id := range []variableID{platformKey, exchangeKeys, allowed, forbidden} {
			if v, has := theirs.get(id); has {
				own.set(v)
			}
		}
	}
	v := variable{variableID: enabled, data: []byte{0}}
	le.PutUint32(v.header[attributesAt:], nonVolatileBootService)
	if on {
		v.data[0] = 1
	}
	own.set(v)
	return own.encode()
}

// AddCertificates returns a file of UEFI variables whose db and KEK also have the certificates of the template, and
// the number of those that were added. It removes nothing, so whatever has booted still boots.
func AddCertificates(file, template []byte) (out []byte, added int, err error) {
	own, theirs, err := parseBoth(file, template)
	if err != nil {
		return nil, 0, err
	}
	for _, id := range []variableID{allowed, exchangeKeys} {
		offered, _ := theirs.get(id)
		v, has := own.get(id)
		if !has {
			v.variableID, v.header = id, offered.header
		}
		for _, signature := range x509Signatures(offered.data) {
			if !slices.ContainsFunc(x509Signatures(v.data), func(had []byte) bool { return bytes.Equal(had[ownerSize:], signature[ownerSize:]) }) {
				v.data = slices.Concat(signatureList(signature), v.data) // in front, where a damaged list cannot hide it
				own.set(v)
				added++
			}
		}
	}
	out, err = own.encode()
	return out, added, err
}
