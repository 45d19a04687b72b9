package consensus

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hpke"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"quorate/cluster/consensus/consensuspb"
	"quorate/host/disk/journal"
)

// An encrypted log has a random key, which each compaction replaces. The snapshot at its beginning has that key once for each
// reader, encrypted to the reader's public key (RFC 9180, base mode). So every reader can open the log with nothing but its own
// key, however long it was away, and no key has to be distributed.

// Sealing says for whom a log is encrypted.
type Sealing struct {
	// Own is this node's key.
	Own hpke.PrivateKey
	// Readers returns the public keys of the nodes that must be able to open the log, for the current state of the
	// Machine. While it returns none, the log is not encrypted.
	Readers func() [][]byte
	// ReadersOf is like Readers for the state in a snapshot.
	ReadersOf func(snapshot []byte) ([][]byte, error)
	// Notice is the state that a version without encryption finds in the log. It should make that version ask for an upgrade.
	Notice []byte
}

// ErrNotReader means that a log is encrypted only for other nodes.
var ErrNotReader = errors.New("the log is not encrypted for the key of this node")

// keyPurpose binds an encrypted key to its use (RFC 9180, section 5.1, "info").
var keyPurpose = []byte("quorate raft log")

// logKeySize is the size in bytes of a key of AES-256.
const logKeySize = 32

// seal is the encryption of a log between two compactions. A nil seal leaves the data unchanged.
type seal struct {
	aead    cipher.AEAD
	readers [][]byte
	// unerased is the number of journal areas that may have remains of an unencrypted log; see erase.go.
	unerased uint32
}

// newAEAD uses random nonces, of which a key may have 2^32 (NIST SP 800-38D, section 8.3). An area of a journal has fewer records.
func newAEAD(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// sealSnapshot encrypts an encoded snapshot with a new key, for the readers and for this node.
func (s *Sealing) sealSnapshot(snapshot []byte, readers [][]byte, unerased uint32) ([]byte, *seal, error) {
	key := make([]byte, logKeySize)
	_, _ = rand.Read(key) // never fails
	aead, err := newAEAD(key)
	if err != nil {
		return nil, nil, err
	}
	sealed := &consensuspb.SealedSnapshot{
		Notice: s.Notice, Snapshot: aead.Seal(nil, nil, snapshot, nil), UnerasedAreas: unerased,
	}
	for _, reader := range s.withOwn(readers) {
		wrapped, err := s.wrapKey(key, reader)
		if err != nil {
			// One node that reports a damaged key must not stop the logs of all others.
			wrapped = nil
		}
		sealed.Keys = append(sealed.Keys, &consensuspb.SealedKey{Reader: reader, Key: wrapped})
	}
	data, err := proto.Marshal(sealed)
	return data, &seal{aead: aead, readers: s.withOwn(readers), unerased: unerased}, err
}

func (s *Sealing) wrapKey(key, reader []byte) ([]byte, error) {
	public, err := s.Own.KEM().NewPublicKey(reader)
	if err != nil {
		return nil, err
	}
	return hpke.Seal(public, hpke.HKDFSHA256(), hpke.AES256GCM(), keyPurpose, key)
}

// withOwn adds this node's public key to a list of readers.
func (s *Sealing) withOwn(readers [][]byte) [][]byte {
	all := append(slices.Clone(readers), s.Own.PublicKey().Bytes())
	slices.SortFunc(all, bytes.Compare)
	return slices.CompactFunc(all, bytes.Equal)
}

// openSnapshot returns the encoded snapshot at the beginning of a log, and the log's seal if it is encrypted. s may be nil.
func (s *Sealing) openSnapshot(data []byte) ([]byte, *seal, error) {
	sealed := &consensuspb.SealedSnapshot{}
	if err := proto.Unmarshal(data, sealed); err != nil {
		return nil, nil, fmt.Errorf("%w: the snapshot: %w", journal.ErrCorrupt, err)
	}
	if len(sealed.Keys) == 0 {
		return data, nil, nil
	}
	opened := &seal{unerased: sealed.UnerasedAreas}
	var wrapped []byte
	for _, k := range sealed.Keys {
		opened.readers = append(opened.readers, k.Reader)
		if s != nil && bytes.Equal(k.Reader, s.Own.PublicKey().Bytes()) {
			wrapped = k.Key
		}
	}
	if wrapped == nil {
		return nil, nil, ErrNotReader
	}
	key, err := hpke.Open(s.Own, hpke.HKDFSHA256(), hpke.AES256GCM(), keyPurpose, wrapped)
	if err == nil {
		opened.aead, err = newAEAD(key)
	}
	if err == nil {
		data, err = opened.aead.Open(nil, nil, sealed.Snapshot, nil)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("%w: decrypt the snapshot: %w", journal.ErrCorrupt, err)
	}
	return data, opened, nil
}

func (s *seal) sealRecord(record []byte) ([]byte, error) {
	if s == nil {
		return record, nil
	}
	return proto.Marshal(&consensuspb.SealedRecord{Record: s.aead.Seal(nil, nil, record, nil)})
}

func (s *seal) openRecord(data []byte) ([]byte, error) {
	if s == nil {
		return data, nil
	}
	sealed := &consensuspb.SealedRecord{}
	if err := proto.Unmarshal(data, sealed); err != nil {
		return nil, err
	}
	return s.aead.Open(nil, nil, sealed.Record, nil)
}

// needsNewSeal reports whether the log is not encrypted for exactly the nodes that should read it now.
func (l *Log) needsNewSeal() bool {
	if l.sealing == nil {
		return false
	}
	readers := l.sealing.Readers()
	if len(readers) == 0 {
		return false
	}
	return l.seal == nil || !slices.EqualFunc(l.sealing.withOwn(readers), l.seal.readers, bytes.Equal)
}
