// Command writer runs inside a guest, and writes to its disks past the guest's cache.
//
//	writer records DISK...      writes each number to all disks in turn, without a pause
//	writer random DISK MIB RATE writes RATE blocks a second to random places in the first MIB
//
// The tests of protection/capture and the benchmark of backups put it into their guests.
package main

import (
	"encoding/binary"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"strconv"
	"syscall"
	"time"
)

const (
	block = 64 << 10
	// A number is stored in the first record bytes of block number modulo slots.
	record = 4096
	slots  = 256
)

func main() {
	switch args := os.Args[1:]; {
	case len(args) > 1 && args[0] == "records":
		records(args[1:])
	case len(args) == 4 && args[0] == "random":
		random(open(args[1]), number(args[2])<<20/block, number(args[3]))
	default:
		log.Fatal("usage: writer records DISK... | writer random DISK MIB RATE")
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal("writer failed: ", err)
	}
	return v
}

func number(text string) int64 { return must(strconv.ParseInt(text, 10, 64)) }

func open(disk string) *os.File { return must(os.OpenFile(disk, os.O_RDWR|syscall.O_DIRECT, 0)) }

// aligned is memory for direct I/O.
func aligned(size int) []byte {
	return must(syscall.Mmap(-1, 0, size, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_PRIVATE|syscall.MAP_ANON))
}

func records(names []string) {
	var disks []*os.File
	for _, name := range names {
		disks = append(disks, open(name))
	}
	b := aligned(record)
	for n := int64(1); ; n++ {
		binary.BigEndian.PutUint64(b, uint64(n))
		for _, d := range disks {
			must(d.WriteAt(b, n%slots*block))
		}
		if n%10 == 0 {
			fmt.Println("wrote", n)
		}
	}
}

// random prints how long each write took, in microseconds, five times a second.
func random(disk *os.File, blocks, rate int64) {
	b := aligned(block)
	line, printed := "took", time.Now()
	for range time.Tick(time.Second / time.Duration(rate)) {
		for at := 0; at < block/2; at += 8 { // the data compresses by 50%
			binary.BigEndian.PutUint64(b[at:], rand.Uint64())
		}
		began := time.Now()
		must(disk.WriteAt(b, rand.Int64N(blocks)*block))
		line += fmt.Sprint(" ", time.Since(began).Microseconds())
		if time.Since(printed) >= 200*time.Millisecond {
			fmt.Println(line)
			line, printed = "took", time.Now()
		}
	}
}
