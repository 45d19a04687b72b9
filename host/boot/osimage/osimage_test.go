package osimage

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

var (
	builder  = ed25519.NewKeyFromSeed(bytes.Repeat([]byte{1}, ed25519.SeedSize))
	stranger = ed25519.NewKeyFromSeed(bytes.Repeat([]byte{2}, ed25519.SeedSize))
	trusted  = []ed25519.PublicKey{builder.Public().(ed25519.PublicKey)}
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func signed(t testing.TB, body []byte, key ed25519.PrivateKey) []byte {
	f, err := os.Create(t.TempDir() + "/image")
	must(t, err)
	defer f.Close()
	_, err = f.WriteAt(body, HeaderSize)
	must(t, err)
	must(t, Sign(f, Manifest{ID: "01", Version: "1.0", Format: 17}, key))
	file, err := io.ReadAll(f)
	must(t, err)
	return file
}

func TestRefusals(t *testing.T) {
	body := []byte(volumeDescriptor + strings.Repeat(" ", volumeNameOffset-len(volumeDescriptor)) + volumeName)
	good, blank := signed(t, body, builder), make([]byte, HeaderSize)
	for name, c := range map[string]struct {
		file []byte
		want error
	}{
		"good":          {good, nil},
		"empty":         {nil, ErrNotImage},
		"web page":      {[]byte("<html>Sign in</html>"), ErrNotImage},
		"the installer": {slices.Concat(blank, bytes.ReplaceAll(body, []byte("_IMAGE"), []byte("      "))), ErrNotImage},
		"unsigned":      {slices.Concat(blank, body), ErrUnsigned},
		"foreign":       {signed(t, body, stranger), ErrForeign},
		"other version": {bytes.Replace(good, []byte("1.0"), []byte("2.0"), 1), ErrForeign},
		"short":         {good[:len(good)-1], ErrDamaged},
		"half a header": {good[:1000], ErrDamaged},
		"long":          {slices.Concat(good, []byte{0}), ErrDamaged},
	} {
		if _, err := Verify(bytes.NewReader(c.file), trusted); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestForeignFileIsRefusedByItsHeader(t *testing.T) {
	header := signed(t, []byte("body"), stranger)[:HeaderSize]
	if _, err := Verify(io.MultiReader(bytes.NewReader(header), iotest.ErrReader(io.ErrClosedPipe)), trusted); !errors.Is(err, ErrForeign) {
		t.Errorf("got %v, want ErrForeign", err)
	}
}

func TestEveryChangedBitIsDetected(t *testing.T) {
	source := rand.NewChaCha8([32]byte{60})
	random := rand.New(source)
	for range 20 {
		body := make([]byte, 1+random.IntN(50_000))
		source.Read(body)
		file := signed(t, body, builder)
		m, err := Verify(iotest.HalfReader(bytes.NewReader(file)), trusted)
		must(t, err)
		must(t, CheckCopy(bytes.NewReader(slices.Concat(file, body)), m))
		for i := range 40 {
			changed := slices.Clone(file)
			at := random.IntN([]int{300, len(file)}[i%2])
			changed[at] ^= 1 << random.IntN(8)
			if _, err := Verify(bytes.NewReader(changed), trusted); err == nil {
				t.Fatalf("Verify accepts a change of byte %d", at)
			}
			if at >= HeaderSize && CheckCopy(bytes.NewReader(changed), m) == nil {
				t.Fatalf("CheckCopy accepts a change of byte %d", at)
			}
		}
	}
}

func FuzzVerify(f *testing.F) {
	good := signed(f, []byte("body"), builder)
	want, err := Describe(bytes.NewReader(good))
	must(f, err)
	f.Add(bytes.TrimRight(good[:HeaderSize], "\x00"), []byte("body"))
	f.Fuzz(func(t *testing.T, text, body []byte) {
		header := make([]byte, HeaderSize)
		copy(header, text)
		if got, err := Verify(bytes.NewReader(slices.Concat(header, body)), trusted); err == nil && (got != want || string(body) != "body") {
			t.Errorf("accepted %+v with the body %q", got, body)
		}
	})
}

func TestPublicKeyAsNotepadSavesIt(t *testing.T) {
	der, err := x509.MarshalPKIXPublicKey(trusted[0])
	must(t, err)
	text := string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
	path := t.TempDir() + "/key.pem"
	must(t, os.WriteFile(path, []byte("\ufeff"+strings.ReplaceAll(text, "\n", "\r\n")), 0o600))
	if key, err := ReadPublicKey(path); err != nil || !key.Equal(trusted[0]) {
		t.Errorf("ReadPublicKey = %x, %v", key, err)
	}
	if _, err := ReadPrivateKey(path); err == nil || !strings.Contains(err.Error(), path) {
		t.Errorf("ReadPrivateKey of a public key: got %v, want an error with the path", err)
	}
}
