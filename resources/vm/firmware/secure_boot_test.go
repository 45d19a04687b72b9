package firmware

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"os"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"quorate/test/kit/skip"
)

const testHeader = 72

// storeWith returns a file of 16 KiB whose first half is a store with these variables.
func storeWith(t interface{ Fatal(...any) }, variables ...variable) []byte {
	file := bytes.Repeat([]byte{erased}, 16<<10)
	copy(file[volumeSignatureAt:], "_FVH")
	le.PutUint16(file[volumeLengthAt:], testHeader)
	copy(file[testHeader:], authenticatedStore[:])
	le.PutUint32(file[testHeader+storeSizeAt:], 8<<10-testHeader)
	copy(file[8<<10:], "the fault-tolerant write area")
	s, err := parseStore(file)
	if err == nil {
		s.variables = variables
		file, err = s.encode()
	}
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// keys returns a variable with a certificate for each name.
func keys(t testing.TB, id variableID, names ...string) variable {
	v, key := variable{variableID: id}, ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	for _, name := range names {
		cert := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}}
		der, err := x509.CreateCertificate(nil, cert, cert, key.Public(), key)
		if err != nil {
			t.Fatal(err)
		}
		v.data = append(v.data, signatureList(append(make([]byte, ownerSize), der...))...)
	}
	return v
}

var bootEntry = variable{variableID: idOf("8be4df61-93ca-11d2-aa0d-00e098032b8c", "Boot0007"), data: []byte("debian")}

func valueIn(t *testing.T, file []byte, id variableID) string {
	t.Helper()
	s, err := parseStore(file)
	if err != nil {
		t.Fatal(err)
	}
	v, _ := s.get(id)
	return string(v.data)
}

func TestInstalledTemplateHasMicrosoftsCertificates(t *testing.T) {
	skip.IfShort(t)
	f, err := Find(Dirs, "pc-q35-7.2", true)
	if err != nil {
		t.Skip(err)
	}
	file, err := os.ReadFile(f.Mapping.Template.Filename)
	if err != nil {
		t.Fatal(err)
	}
	c, err := CertificatesIn(file)
	if err != nil || !strings.Contains(strings.Join(c.DB, ""), "Windows") || !strings.Contains(strings.Join(c.KEK, ""), "Microsoft") {
		t.Fatalf("CertificatesIn = %+v, %v; want a certificate for Windows in db, and one of Microsoft in KEK", c, err)
	}
	if name := "Windows UEFI CA 2023"; slices.Contains(c.Missing, name) == bytes.Contains(file, []byte(name)) {
		t.Errorf("CertificatesIn = %+v, but the file has %q = %v", c, name, bytes.Contains(file, []byte(name)))
	}
}

func TestSwitchingSecureBootKeepsBootEntriesAndKeys(t *testing.T) {
	template := storeWith(t, keys(t, platformKey, "vendor"), keys(t, allowed, "old"))
	other := storeWith(t, keys(t, platformKey, "other"), keys(t, allowed, "other"))
	file, err := SetSecureBoot(storeWith(t, bootEntry), template, true)
	for _, on := range []bool{false, true} {
		if err == nil {
			file, err = SetSecureBoot(file, other, on)
		}
		if err != nil {
			t.Fatal(err)
		}
		c, _ := CertificatesIn(file)
		if !slices.Equal(c.DB, []string{"old"}) || valueIn(t, file, bootEntry.variableID) != "debian" ||
			(valueIn(t, file, enabled) == "\x01") != on {
			t.Errorf("with Secure Boot %v: db %v, boot entry %q, switch %q; want the first template's db, and the boot entry",
				on, c.DB, valueIn(t, file, bootEntry.variableID), valueIn(t, file, enabled))
		}
	}
	if _, err := SetSecureBoot(storeWith(t), storeWith(t), true); err == nil {
		t.Error("Secure Boot was switched on without a platform key")
	}
}

func TestCertificatesAreAddedAndNoneIsRemoved(t *testing.T) {
	file := storeWith(t, keys(t, allowed, "own", "2011"))
	template := storeWith(t, keys(t, allowed, "2011", "Windows UEFI CA 2023", "Microsoft UEFI CA 2023"),
		keys(t, exchangeKeys, "Microsoft Corporation KEK 2K CA 2023"))
	if c, err := CertificatesIn(file); err != nil || len(c.Missing) != 3 {
		t.Errorf("CertificatesIn = %+v, %v; want three missing", c, err)
	}
	for _, want := range []int{3, 0} {
		next, added, err := AddCertificates(file, template)
		c, _ := CertificatesIn(next)
		file = next
		if err != nil || added != want || len(c.Missing) != 0 || len(c.DB) != 4 || !slices.Contains(c.DB, "own") {
			t.Errorf("AddCertificates added %d, error %v, and left %+v; want %d added, none missing, and the VM's own", added, err, c, want)
		}
	}
	full := storeWith(t, variable{variableID: bootEntry.variableID, data: make([]byte, 7900)})
	if _, _, err := AddCertificates(full, template); err == nil {
		t.Error("AddCertificates succeeded for a full store")
	}
}

// TestStoreHasTheValuesThatTheFirmwareWouldRead writes versions of one variable in every state.
func TestStoreHasTheValuesThatTheFirmwareWouldRead(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const deleted, incomplete = 0x3c, 0x7f
		states := rapid.SliceOfN(rapid.SampledFrom([]byte{stateAdded, stateReplacing, deleted, incomplete}), 0, 6).Draw(t, "states")
		var versions []variable
		for i := range states {
			versions = append(versions, variable{variableID: allowed, data: bytes.Repeat([]byte{byte(i)}, rapid.IntRange(1, 9).Draw(t, "size"))})
		}
		file, at := storeWith(t, versions...), testHeader+storeHeaderSize
		var want []byte
		for i, v := range versions {
			file[at+stateAt] = states[i]
			if states[i] == stateAdded || states[i] == stateReplacing && want == nil {
				want = v.data
			}
			at = align(at + variableHeaderSize + len(v.name) + len(v.data))
		}
		s, err := parseStore(file)
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := s.get(allowed); !bytes.Equal(got.data, want) {
			t.Fatalf("the variable has %v, want %v", got.data, want)
		}
	})
}

// FuzzStore checks that any file is refused, or can be rewritten without a change of its size or its variables.
func FuzzStore(f *testing.F) {
	template := storeWith(f, keys(f, platformKey, "vendor"), keys(f, allowed, "a", "b"), bootEntry)
	f.Add(template)
	f.Add(template[:200])
	f.Fuzz(func(t *testing.T, file []byte) {
		s, err := parseStore(file)
		if _, unread := CertificatesIn(file); (unread == nil) != (err == nil) {
			t.Fatalf("parseStore: %v, but CertificatesIn: %v", err, unread)
		} else if err != nil {
			return
		}
		_, _, _ = AddCertificates(file, template)
		out, err := s.encode()
		if err != nil || len(out) != len(file) {
			t.Fatalf("encode = %d bytes, %v; want %d", len(out), err, len(file))
		}
		same := func(a, b variable) bool { return a.variableID == b.variableID && bytes.Equal(a.data, b.data) }
		if again, err := parseStore(out); err != nil || !slices.EqualFunc(again.variables, s.variables, same) {
			t.Fatalf("the rewritten store has other variables, error %v", err)
		}
	})
}
