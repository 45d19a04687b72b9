package record

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"

	"google.golang.org/protobuf/proto"

	"quorate/cluster/api/apipb"
)

// A segment is a sequence of frames. Numbers are little-endian.
//
//	4 bytes  frameMagic
//	4 bytes  CRC-32C of the rest of the frame
//	4 bytes  length of the entry
//	8 bytes  the store's running time at which the entry was new, in seconds; negative for an entry that is older than the store
//	the entry, an apipb.RecordEntry
const frameHeader = 20

// frameMagic is not UTF-8, so that no text of a user can pass for a frame when the start of its own frame is damaged.
var frameMagic = []byte{0xff, 'Q', 'R', 0xfe}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func encodeFrame(e *apipb.RecordEntry, born int64) ([]byte, error) {
	frame, err := proto.MarshalOptions{}.MarshalAppend(make([]byte, frameHeader, frameHeader+proto.Size(e)), e)
	if err != nil {
		return nil, err
	}
	copy(frame, frameMagic)
	binary.LittleEndian.PutUint32(frame[8:], uint32(len(frame)-frameHeader))
	binary.LittleEndian.PutUint64(frame[12:], uint64(born))
	binary.LittleEndian.PutUint32(frame[4:], crc32.Checksum(frame[8:], castagnoli))
	return frame, nil
}

// decodeFrame reads the frame with which data begins. The entry is nil if the frame is incomplete or damaged.
func decodeFrame(data []byte) (e *apipb.RecordEntry, born int64, size int) {
	if len(data) < frameHeader || !bytes.HasPrefix(data, frameMagic) {
		return nil, 0, 0
	}
	length := binary.LittleEndian.Uint32(data[8:])
	if uint64(length) > uint64(len(data)-frameHeader) {
		return nil, 0, 0
	}
	size = frameHeader + int(length)
	e = &apipb.RecordEntry{}
	if binary.LittleEndian.Uint32(data[4:]) != crc32.Checksum(data[8:size], castagnoli) || proto.Unmarshal(data[frameHeader:size], e) != nil {
		return nil, 0, 0
	}
	return e, int64(binary.LittleEndian.Uint64(data[12:])), size
}

// eachFrame visits the intact frames of a segment, and skips what is between them.
func eachFrame(data []byte, visit func(e *apipb.RecordEntry, born int64, offset, size int)) {
	for offset := 0; offset < len(data); {
		e, born, size := decodeFrame(data[offset:])
		if e != nil {
			visit(e, born, offset, size)
			offset += size
			continue
		}
		next := bytes.Index(data[offset+1:], frameMagic)
		if next < 0 {
			return
		}
		offset += 1 + next
	}
}
