package scsi

import (
	"context"
	"encoding/binary"
	"fmt"
)

// Address is how a command names a unit of its target: the first two bytes of the LUN field,
// of which the upper two bits are the addressing method (SAM-5 4.7).
type Address uint16

// Addressing methods.
const (
	peripheral = 0 // a number below 256
	flat       = 1 // a number of 14 bits
)

// AddressOf is the address of the unit with a number from 0 to 16383.
func AddressOf(number int) Address {
	if number < 256 {
		return Address(number)
	}
	return flat<<14 | Address(number)
}

// Number returns the unit's number, and false for addressing methods other than peripheral and flat. Linux's
// own target reports numbers from 256 on without their method.
func (a Address) Number() (int, bool) {
	method := a >> 14
	return int(a & 0x3fff), method == peripheral || method == flat
}

const (
	firstUnits = 512       // number of units that the first REPORT LUNS buffer holds
	maxUnits   = 16384 + 1 // all numbered LUNs, and a well-known LUN
)

// Addresses lists the logical units of a target (REPORT LUNS, SPC-4 6.33). t may be any unit of the target.
// Units without a number are omitted.
func Addresses(ctx context.Context, t Transport) ([]Address, error) {
	for room := firstUnits; ; room = maxUnits {
		buf := make([]byte, 8+8*room)
		cdb := make([]byte, 12)
		cdb[0] = 0xa0
		binary.BigEndian.PutUint32(cdb[6:], uint32(len(buf)))
		n, err := Run(ctx, t, "REPORT LUNS", Command{CDB: cdb, Direction: In, Data: buf})
		if err != nil {
			return nil, err
		}
		if n < 8 {
			return nil, fmt.Errorf("REPORT LUNS: the response has %d bytes instead of at least 8", n)
		}
		length := int(binary.BigEndian.Uint32(buf))
		if length > 8*room && room < maxUnits {
			continue
		}
		var units []Address
		for b := buf[8:min(n, 8+min(length, 8*room))]; len(b) >= 8; b = b[8:] {
			a := Address(binary.BigEndian.Uint16(b))
			if _, ok := a.Number(); ok {
				units = append(units, a)
			}
		}
		return units, nil
	}
}

// ReportLUNs lists the numbers of a target's units; t may be any unit of it.
func ReportLUNs(ctx context.Context, t Transport) ([]int, error) {
	units, err := Addresses(ctx, t)
	var numbers []int
	for _, a := range units {
		n, _ := a.Number()
		numbers = append(numbers, n)
	}
	return numbers, err
}
