package osimage

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"

	"quorate/internal/input/edited"
)

// ReadPublicKey reads a key as `openssl pkey -pubout` writes it (RFC 8410, section 4).
func ReadPublicKey(path string) (ed25519.PublicKey, error) {
	return readKey[ed25519.PublicKey](path, x509.ParsePKIXPublicKey, "openssl pkey -pubout")
}

// ReadPrivateKey reads a key as `openssl genpkey` writes it (RFC 8410, section 7).
func ReadPrivateKey(path string) (ed25519.PrivateKey, error) {
	return readKey[ed25519.PrivateKey](path, x509.ParsePKCS8PrivateKey, "openssl genpkey -algorithm ed25519")
}

func readKey[Key ~[]byte](path string, parse func([]byte) (any, error), maker string) (Key, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if block, _ := pem.Decode(edited.Text(text)); block != nil {
		parsed, _ := parse(block.Bytes)
		if key, ok := parsed.(Key); ok {
			return key, nil
		}
	}
	return nil, fmt.Errorf("%s is not an unencrypted Ed25519 key in PEM: make it with `%s`", path, maker)
}
