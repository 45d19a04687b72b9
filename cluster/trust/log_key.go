package trust

import (
	"crypto/ecdh"
	"crypto/hkdf"
	"crypto/hpke"
	"crypto/sha256"
)

// LogKey returns the key with which this node decrypts raft's logs. It is derived from the node's own key, so it needs no file and
// stays the same for the life of the node, but is never used for signatures.
func (s *Self) LogKey() (hpke.PrivateKey, error) {
	own, err := s.key.Bytes()
	if err != nil {
		return nil, err
	}
	seed, err := hkdf.Key(sha256.New, own, nil, "quorate raft log", sha256.Size)
	if err != nil {
		return nil, err
	}
	return hpke.DHKEM(ecdh.X25519()).DeriveKeyPair(seed)
}
