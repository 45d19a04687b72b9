package firmware

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"unicode/utf16"
	"uuid"
)

// The layout of OVMF's file of UEFI variables: a firmware volume header (PI specification, volume 3,
// EFI_FIRMWARE_VOLUME_HEADER), a store header, and the variables (MdeModulePkg/Include/Guid/VariableFormat.h of edk2).
const (
	volumeSignatureAt = 40
	volumeLengthAt    = 48
	storeSizeAt       = 16
	storeHeaderSize   = 28

	// The fields of an AUTHENTICATED_VARIABLE_HEADER. The name and the data follow it.
	stateAt            = 2
	attributesAt       = 4
	nameSizeAt         = 36
	dataSizeAt         = 40
	vendorAt           = 44
	variableHeaderSize = 60

	variableStart = 0x55aa
	stateAdded    = 0x3f
	// stateReplacing marks a variable whose successor is being written. It is valid until the successor is added.
	stateReplacing = 0x3e
	erased         = 0xff
)

var (
	authenticatedStore = guid("aaf32c78-947b-439a-a180-2e144ec37792")
	le                 = binary.LittleEndian
)

// guid returns a GUID as UEFI stores it, with the first three fields in little-endian order.
func guid(text string) [16]byte {
	g := uuid.MustParse(text)
	slices.Reverse(g[:4])
	slices.Reverse(g[4:6])
	slices.Reverse(g[6:8])
	return g
}

// variableID identifies a variable. Its name is in UTF-16, with the terminating zero.
type variableID struct {
	vendor [16]byte
	name   string
}

func idOf(vendor, name string) variableID {
	var encoded []byte
	for _, unit := range utf16.Encode([]rune(name + "\x00")) {
		encoded = le.AppendUint16(encoded, unit)
	}
	return variableID{guid(vendor), string(encoded)}
}

type variable struct {
	variableID
	// header preserves the attributes, and the timestamp against which the firmware checks signed updates.
	header [variableHeaderSize]byte
	data   []byte
}

// store is a parsed file of UEFI variables.
type store struct {
	file       []byte
	start, end int // of the variables in file
	variables  []variable
}

func align(offset int) int { return (offset + 3) &^ 3 }

// parseStore reads the valid variables of a file, which a guest may have written.
func parseStore(file []byte) (*store, error) {
	if len(file) < volumeLengthAt+2 || string(file[volumeSignatureAt:][:4]) != "_FVH" {
		return nil, errors.New("the file is not a store of UEFI variables")
	}
	at := int(le.Uint16(file[volumeLengthAt:]))
	if at < volumeLengthAt+2 || at+storeHeaderSize > len(file) || [16]byte(file[at:]) != authenticatedStore {
		return nil, errors.New("the file has no store of authenticated UEFI variables")
	}
	s := &store{file: file, start: align(at + storeHeaderSize), end: at + int(le.Uint32(file[at+storeSizeAt:]))}
	if s.end < s.start || s.end > len(file) {
		return nil, errors.New("the store of UEFI variables does not fit its file")
	}
	index := map[variableID]int{}
	for at = s.start; at+variableHeaderSize <= s.end && le.Uint16(file[at:]) == variableStart; {
		v := variable{header: [variableHeaderSize]byte(file[at:])}
		state, nameAt := v.header[stateAt], at+variableHeaderSize
		if state == erased { // the power was cut while the header was written (NameSizeOfVariable in edk2)
			at = nameAt
			continue
		}
		dataAt := nameAt + int(le.Uint32(v.header[nameSizeAt:]))
		end := dataAt + int(le.Uint32(v.header[dataSizeAt:]))
		if end > s.end {
			return nil, fmt.Errorf("the UEFI variable at offset %d does not fit its store", at)
		}
		v.variableID = variableID{[16]byte(v.header[vendorAt:]), string(file[nameAt:dataAt])}
		v.data = file[dataAt:end:end]
		at = align(end)
		switch i, seen := index[v.variableID]; {
		case seen && state == stateAdded:
			s.variables[i] = v
		case !seen && (state == stateAdded || state == stateReplacing):
			index[v.variableID], s.variables = len(s.variables), append(s.variables, v)
		}
	}
	return s, nil
}

func (s *store) get(id variableID) (variable, bool) {
	if i := slices.IndexFunc(s.variables, func(v variable) bool { return v.variableID == id }); i >= 0 {
		return s.variables[i], true
	}
	return variable{}, false
}

func (s *store) set(v variable) {
	s.variables = append(slices.DeleteFunc(s.variables, func(old variable) bool { return old.variableID == v.variableID }), v)
}

// encode returns the file with the store's current variables.
func (s *store) encode() ([]byte, error) {
	out := bytes.Clone(s.file[:s.start])
	pad := func(to int) { out = append(out, bytes.Repeat([]byte{erased}, to-len(out))...) }
	for _, v := range s.variables {
		le.PutUint16(v.header[:], variableStart)
		v.header[stateAt] = stateAdded
		le.PutUint32(v.header[nameSizeAt:], uint32(len(v.name)))
		le.PutUint32(v.header[dataSizeAt:], uint32(len(v.data)))
		copy(v.header[vendorAt:], v.vendor[:])
		pad(align(len(out)))
		out = append(append(append(out, v.header[:]...), v.name...), v.data...)
	}
	if len(out) > s.end {
		return nil, fmt.Errorf("the UEFI variables would need %d bytes more than their store has", len(out)-s.end)
	}
	pad(s.end)
	return append(out, s.file[s.end:]...), nil
}
